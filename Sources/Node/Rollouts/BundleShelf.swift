import Base
import Control
import NIOConcurrencyHelpers
import NIOPosix
import Rollouts
import Statistics

/// Holds packed bundles while they pass between an operator, the members and the disk.
///
/// A node gives out what it has got so far, and no more than 32 MiB a second: so a large bundle spreads along the ``BundleTree``, and
/// gossip, which has the same event loop, goes on.
final class BundleShelf: Sendable {
    private static let topic = MemberQuestions.Topic("bundle", isPatient: true)
    private static let partSize = 256 << 10
    /// Bundles that are held at a time, and for how long after their last use.
    private static let limits = (count: 4, time: Duration.seconds(30))
    /// How long a bundle that is on the disk stays in memory after a member got a part of it.
    private static let storedTime = Duration.seconds(2)
    /// How long a member is asked in vain before the next one is.
    private static let sourcePatience = Duration.seconds(5)

    private struct Part: Packable, Sendable {
        var hash = ""
        var offset = 0
        var bytes: [UInt8] = []
        /// In an answer: whether the bundle ends with these bytes.
        var isLast = false

        mutating func pack(_ packer: inout Packer) {
            packer.text(&self.hash)
            packer.number(&self.offset)
            packer.data(&self.bytes)
            packer.flag(&self.isLast)
        }
    }

    private struct Held {
        var bytes: [UInt8] = []
        var isWhole = false
        var isStored = false
        var used = ContinuousClock.now
        /// When a member last got a part of it; nil for never.
        var given: ContinuousClock.Instant?

        var isNeeded: Bool {
            self.isStored
                ? self.given.map { .now - $0 < BundleShelf.storedTime } ?? false
                : .now - self.used < BundleShelf.limits.time
        }
    }

    private struct State {
        var held: [String: Held] = [:]
        var allowance = EventAllowance(burst: 16, perSecond: 128)
        var isReading = false
    }

    private let store: RolloutStore?
    private let questions: MemberQuestions
    private let state = NIOLockedValueBox(State())

    init(store: RolloutStore?, questions: MemberQuestions) {
        (self.store, self.questions) = (store, questions)
        questions.answer(Self.topic) { (asked: Part) in self.part(asked) }
    }

    /// Lets go of the bundles that nobody has used for a while, but for these where the disk does not have them.
    func sweep(keeping hashes: Set<String>) {
        self.state.withLockedValue {
            $0.held = $0.held.filter { $0.value.isNeeded || hashes.contains($0.key) && !$0.value.isStored }
        }
    }

    /// The disk has a bundle now, so that it needs no memory once members have stopped asking for it.
    func noteStored(_ hash: String) {
        self.state.withLockedValue { state in
            state.held[hash]?.isStored = true
            if state.held[hash]?.isNeeded == false { state.held[hash] = nil }
        }
    }

    /// Adds the next bytes of a bundle; those that it has already change nothing.
    func add(_ bytes: [UInt8], at offset: Int, of hash: String) throws(RolloutRefusal) {
        let refusal = self.state.withLockedValue { state -> String? in
            if state.held[hash] == nil, state.held.count >= Self.limits.count {
                guard let oldest = state.held.filter(\.value.isWhole).min(by: { $0.value.used < $1.value.used }) else {
                    return "other files are on their way; try again in a minute"
                }
                state.held[oldest.key] = nil
            }
            var held = state.held.removeValue(forKey: hash) ?? Held()
            defer { state.held[hash] = held }
            held.used = .now
            guard offset >= 0, offset <= held.bytes.count else { return "a part of the files is missing; try again" }
            guard offset + bytes.count <= ConfigurationBundle.packedSizeMax else { return "the files are too large" }
            if !held.isWhole { held.bytes += bytes.dropFirst(held.bytes.count - offset) }
            return nil
        }
        if let refusal { throw RolloutRefusal(refusal) }
    }

    /// A bundle that this node has, in memory or on its disk; bytes that have not its hash are dropped.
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
                state.held[hash] = bytes.map { Held(bytes: $0, isWhole: true, given: given) }
            }
        }
        return bytes
    }

    /// A bundle from wherever it is; nil when no member has given a byte of it for so long.
    ///
    /// `sources`: The members that are asked first, each for a while, since it may be getting the bundle itself.
    func find(_ hash: String, from sources: [String], patience: Duration) async -> [UInt8]? {
        if let own = await self.own(hash, isComplete: false) { return own }
        var (sources, progress, since) = (sources[...], ContinuousClock.now, ContinuousClock.now)
        var (other, pause) = (self.questions.others.randomElement(), Duration.zero)
        while .now - progress < patience, !Task.isCancelled {
            let offset = self.state.withLockedValue { $0.held[hash]?.bytes.count } ?? 0
            let (name, asked) = (sources.first ?? other ?? "", Part(hash: hash, offset: offset))
            let part = await self.questions.ask(Self.topic, asked, of: [name], for: Part.self)[name]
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

    /// Answers a member; without bytes where this node has none now, or is busy.
    private func part(_ asked: Part) -> Part {
        let (part, mayRead) = self.state.withLockedValue { state -> (Part, Bool) in
            guard let held = state.held[asked.hash] else {
                defer { state.isReading = true }
                return (Part(), !state.isReading)
            }
            guard held.bytes.count > asked.offset || held.isWhole, state.allowance.allow(at: Observer.now) else {
                return (Part(), false)
            }
            state.held[asked.hash]?.used = .now
            state.held[asked.hash]?.given = .now
            let bytes = Array(held.bytes.dropFirst(asked.offset).prefix(Self.partSize))
            return (Part(bytes: bytes, isLast: held.isWhole && asked.offset >= held.bytes.count - bytes.count), false)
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
