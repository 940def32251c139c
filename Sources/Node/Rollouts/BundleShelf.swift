import Base
import Control
import NIOConcurrencyHelpers
import NIOPosix
import Rollouts
import Statistics

/// Caches packed bundles in transit between the operator, other members and the disk.
///
/// A node serves partial bundles, at up to 32 MiB per second. A large bundle thus spreads along the ``BundleTree``
/// without starving gossip, which shares the event loop.
final class BundleCache: Sendable {
    private static let topic = MemberRPC.Topic("bundle", isPatient: true)
    private static let partSize = 256 << 10
    /// The maximum number of cached bundles, and their lifetime after the last use.
    private static let limits = (count: 4, time: Duration.seconds(30))
    /// How long a bundle that is on disk stays in memory after a member fetched a chunk.
    private static let storedTime = Duration.seconds(2)
    /// How long to wait for progress from one member before trying the next.
    private static let sourcePatience = Duration.seconds(5)

    private struct Chunk: Packable, Sendable {
        var hash = ""
        var offset = 0
        var bytes: [UInt8] = []
        /// In a response, whether this is the final chunk.
        var isLast = false

        mutating func pack(_ packer: inout Packer) {
            packer.text(&self.hash)
            packer.number(&self.offset)
            packer.data(&self.bytes)
            packer.flag(&self.isLast)
        }
    }

    private struct CachedBundle {
        var bytes: [UInt8] = []
        var isWhole = false
        var isStored = false
        var used = ContinuousClock.now
        /// The last time a member fetched a chunk, if ever.
        var given: ContinuousClock.Instant?

        var isNeeded: Bool {
            self.isStored
                ? self.given.map { .now - $0 < BundleCache.storedTime } ?? false
                : .now - self.used < BundleCache.limits.time
        }
    }

    private struct State {
        var held: [String: CachedBundle] = [:]
        var allowance = EventRateLimiter(burst: 16, perSecond: 128)
        var isReading = false
    }

    private let store: RolloutStore?
    private let questions: MemberRPC
    private let state = NIOLockedValueBox(State())

    init(store: RolloutStore?, questions: MemberRPC) {
        (self.store, self.questions) = (store, questions)
        questions.answer(Self.topic) { (asked: Chunk) in self.part(asked) }
    }

    /// Evicts idle bundles, except those in `hashes` that are not on disk.
    func sweep(keeping hashes: Set<String>) {
        self.state.withLockedValue {
            $0.held = $0.held.filter { $0.value.isNeeded || hashes.contains($0.key) && !$0.value.isStored }
        }
    }

    /// Marks a bundle as written to disk, so it can be evicted once members stop fetching it.
    func noteStored(_ hash: String) {
        self.state.withLockedValue { state in
            state.held[hash]?.isStored = true
            if state.held[hash]?.isNeeded == false { state.held[hash] = nil }
        }
    }

    /// Appends a chunk to a bundle, ignoring bytes that were already received.
    func add(_ bytes: [UInt8], at offset: Int, of hash: String) throws(RolloutCommandError) {
        let refusal = self.state.withLockedValue { state -> String? in
            if state.held[hash] == nil, state.held.count >= Self.limits.count {
                guard let oldest = state.held.filter(\.value.isWhole).min(by: { $0.value.used < $1.value.used }) else {
                    return "too many transfers are in progress; try again in a minute"
                }
                state.held[oldest.key] = nil
            }
            var held = state.held.removeValue(forKey: hash) ?? CachedBundle()
            defer { state.held[hash] = held }
            held.used = .now
            guard offset >= 0, offset <= held.bytes.count else { return "a chunk of the upload is missing; try again" }
            guard offset + bytes.count <= ConfigurationBundle.packedSizeMax else { return "the files are too large" }
            if !held.isWhole { held.bytes += bytes.dropFirst(held.bytes.count - offset) }
            return nil
        }
        if let refusal { throw RolloutCommandError(refusal) }
    }

    /// Returns a bundle from memory or disk, discarding data that does not match the hash.
    func own(_ hash: String, isComplete: Bool = true) async -> [UInt8]? {
        let held = self.state.withLockedValue { $0.held[hash] }
        var bytes = held?.isWhole == true ? held?.bytes : nil
        if bytes == nil {
            bytes = try? await NIOThreadPool.singleton.runIfActive { [store] in
                if let held, ConfigurationBundle.hash(of: held.bytes) == hash {
                    held.bytes
                } else {
                    store?.readBundle(hash)
                }
            }
        }
        self.state.withLockedValue { [bytes] state in
            let given = state.held[hash]?.given
            if bytes != nil || isComplete {
                state.held[hash] = bytes.map { CachedBundle(bytes: $0, isWhole: true, given: given) }
            }
        }
        return bytes
    }

    /// Returns a bundle, fetching it from members if needed.
    ///
    /// Returns nil after `timeout` without progress.
    ///
    /// The members in `sources` are tried first, each for a while, because they may still be fetching it themselves.
    func find(_ hash: String, from sources: [String], patience: Duration) async -> [UInt8]? {
        if let own = await self.own(hash, isComplete: false) { return own }
        var (sources, progress, since) = (sources[...], ContinuousClock.now, ContinuousClock.now)
        var (other, pause) = (self.questions.others.randomElement(), Duration.zero)
        while .now - progress < patience, !Task.isCancelled {
            let offset = self.state.withLockedValue { $0.held[hash]?.bytes.count } ?? 0
            let (name, asked) = (sources.first ?? other ?? "", Chunk(hash: hash, offset: offset))
            let part = await self.questions.ask(Self.topic, asked, of: [name], for: Chunk.self)[name]
            if let part, !part.bytes.isEmpty || part.isLast, (try? self.add(part.bytes, at: offset, of: hash)) != nil {
                guard part.isLast else {
                    (progress, since, pause) = (.now, .now, .zero)
                    continue
                }
                if let whole = await self.own(hash) { return whole }
            }
            if .now - since >= Self.sourcePatience { (sources, since) = (sources.dropFirst(), .now) }
            other = self.questions.others.randomElement()
            pause = min(pause + .milliseconds(50), .milliseconds(400))
            try? await Task.sleep(for: pause)
        }
        return nil
    }

    /// Handles a member's chunk request.
    ///
    /// The chunk is empty if this node lacks the data or is rate-limited.
    private func part(_ asked: Chunk) -> Chunk {
        let (part, mayRead) = self.state.withLockedValue { state -> (Chunk, Bool) in
            guard let held = state.held[asked.hash] else {
                defer { state.isReading = true }
                return (Chunk(), !state.isReading)
            }
            guard held.bytes.count > asked.offset || held.isWhole, state.allowance.allow(at: StatisticsSampler.now) else {
                return (Chunk(), false)
            }
            state.held[asked.hash]?.used = .now
            state.held[asked.hash]?.given = .now
            let bytes = Array(held.bytes.dropFirst(asked.offset).prefix(Self.partSize))
            return (Chunk(bytes: bytes, isLast: held.isWhole && asked.offset >= held.bytes.count - bytes.count), false)
        }
        if mayRead {
            Task {
                _ = await self.own(asked.hash, isComplete: false)
                self.state.withLockedValue { $0.isReading = false }
            }
        }
        return part
    }
}
