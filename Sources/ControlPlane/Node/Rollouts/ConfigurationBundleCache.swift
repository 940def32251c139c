import Base
import Control
import NIOConcurrencyHelpers
import Rollouts

/// Caches packed bundles in transit between the operator, other members and the disk.
///
/// A node serves partial bundles, at up to 32 MiB per second. A large bundle thus spreads along the ``ConfigBundleDistributionTree``
/// without starving gossip, which shares the event loop.
final class ConfigurationBundleCache: Sendable {
    private static let rpcTopic = MemberRPC.Topic("bundle", usesLongTimeout: true)
    private static let chunkSize = 256 << 10
    /// The maximum number of cached configuration bundles, and how long each is kept after its last use.
    private static let retentionLimits = (count: 4, time: Duration.seconds(30))
    /// How long a configuration bundle that is saved to disk stays in memory after a member last fetched a chunk of it.
    private static let memoryRetentionForSavedBundles = Duration.seconds(2)
    /// How long a bundle download from one member may stall before the next member is tried.
    private static let peerStallTimeout = Duration.seconds(5)
    /// How long a configuration bundle download may stall while a rollback or another rollout is waiting for it to end.
    private static let stallTimeoutWhileRolloutWaits = Duration.seconds(2)

    private struct Chunk: BinaryPackable, Sendable {
        var hash = ""
        var offset = 0
        var bytes: [UInt8] = []
        /// In a response, whether this is the final chunk of the configuration bundle.
        var isLast = false

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&self.hash)
            packer.packInteger(&self.offset)
            packer.packBytes(&self.bytes)
            packer.packBool(&self.isLast)
        }
    }

    private struct CachedBundle {
        var bytes: [UInt8] = []
        var isWhole = false
        var isStored = false
        var lastUsed = ContinuousClock.now
        /// The last time another member fetched a chunk of a configuration bundle, if ever.
        var lastServed: ContinuousClock.Instant?

        var isNeeded: Bool {
            self.isStored
                ? self.lastServed.map { .now - $0 < ConfigurationBundleCache.memoryRetentionForSavedBundles } ?? false
                : .now - self.lastUsed < ConfigurationBundleCache.retentionLimits.time
        }
    }

    private struct State {
        var cached: [String: CachedBundle] = [:]
        var chunkRateLimiter = EventRateLimiter(burst: 16, perSecond: 128)
        var isReading = false
    }

    private let store: RolloutStore?
    private let rpc: MemberRPC
    private let state = NIOLockedValueBox(State())

    init(store: RolloutStore?, rpc: MemberRPC) {
        (self.store, self.rpc) = (store, rpc)
        rpc.registerHandler(for: Self.rpcTopic) { (request: Chunk) in self.serveChunk(request) }
    }

    /// Evicts idle configuration bundles from memory, except those in `hashes` that are not yet saved to disk.
    func evictIdleBundles(keeping hashes: Set<String>) {
        self.state.withLockedValue {
            $0.cached = $0.cached.filter { $0.value.isNeeded || hashes.contains($0.key) && !$0.value.isStored }
        }
    }

    /// Marks a configuration bundle as saved to disk, so that it can be evicted from memory once members stop fetching
    /// it.
    func markSavedToDisk(bundleHash: String) {
        self.state.withLockedValue { state in
            state.cached[bundleHash]?.isStored = true
            if state.cached[bundleHash]?.isNeeded == false { state.cached[bundleHash] = nil }
        }
    }

    /// Appends a chunk to a partially received configuration bundle, ignoring bytes that were already received.
    func appendChunk(_ bytes: [UInt8], at offset: Int, bundleHash: String) throws(RolloutCommandError) {
        let rejection = self.state.withLockedValue { state -> String? in
            if state.cached[bundleHash] == nil, state.cached.count >= Self.retentionLimits.count {
                guard
                    let oldest = state.cached.filter(\.value.isWhole).min(by: { $0.value.lastUsed < $1.value.lastUsed })
                else {
                    return "too many transfers are in progress; try again in a minute"
                }
                state.cached[oldest.key] = nil
            }
            var cached = state.cached.removeValue(forKey: bundleHash) ?? CachedBundle()
            defer { state.cached[bundleHash] = cached }
            cached.lastUsed = .now
            guard offset >= 0, offset <= cached.bytes.count else {
                return "a chunk of the upload is missing; try again"
            }
            guard offset + bytes.count <= ConfigurationBundle.maxPackedSize else {
                return "the configuration files are too large"
            }
            if !cached.isWhole { cached.bytes += bytes.dropFirst(cached.bytes.count - offset) }
            return nil
        }
        if let rejection { throw RolloutCommandError(rejection) }
    }

    /// Returns a configuration bundle from memory or disk, discarding data that does not match the hash.
    func localBundle(hash: String, isTransferComplete: Bool = true) async -> [UInt8]? {
        let cached = self.state.withLockedValue { $0.cached[hash] }
        var bytes = cached?.isWhole == true ? cached?.bytes : nil
        if bytes == nil {
            bytes = try? await BlockingQueue.stateDirectory.run { [store] in
                if let cached, ConfigurationBundle.contentHash(of: cached.bytes) == hash {
                    cached.bytes
                } else {
                    store?.readBundle(hash)
                }
            }
        }
        self.state.withLockedValue { [bytes] state in
            let lastServed = state.cached[hash]?.lastServed
            if bytes != nil || isTransferComplete {
                state.cached[hash] = bytes.map { CachedBundle(bytes: $0, isWhole: true, lastServed: lastServed) }
            }
        }
        return bytes
    }

    /// Returns a bundle, fetching it from members if needed.
    ///
    /// Returns nil after `timeout` without progress, or earlier if the transfer stalls while `hasOtherWork` is true.
    ///
    /// The members in `sources` are tried first, each for a while, because they may still be fetching it themselves.
    func fetchBundle(
        hash: String,
        preferredMembers sources: [String],
        timeout: Duration,
        hasOtherWork: () -> Bool = { false }
    ) async
        -> [UInt8]?
    {
        if let local = await self.localBundle(hash: hash, isTransferComplete: false) { return local }
        var (sources, progress, since) = (sources[...], ContinuousClock.now, ContinuousClock.now)
        var (other, delay) = (self.rpc.membersWithEncryptedRPC.randomElement(), Duration.zero)
        while .now - progress < timeout, !Task.isCancelled {
            let offset = self.state.withLockedValue { $0.cached[hash]?.bytes.count } ?? 0
            let (name, request) = (sources.first ?? other ?? "", Chunk(hash: hash, offset: offset))
            let chunk = await self.rpc.call(Self.rpcTopic, request, on: [name], expecting: Chunk.self)[name]
            if let chunk, !chunk.bytes.isEmpty || chunk.isLast,
                (try? self.appendChunk(chunk.bytes, at: offset, bundleHash: hash)) != nil
            {
                guard chunk.isLast else {
                    (progress, since, delay) = (.now, .now, .zero)
                    continue
                }
                if let whole = await self.localBundle(hash: hash) { return whole }
            }
            if .now - progress >= Self.stallTimeoutWhileRolloutWaits, hasOtherWork() { break }
            if .now - since >= Self.peerStallTimeout { (sources, since) = (sources.dropFirst(), .now) }
            other = self.rpc.membersWithEncryptedRPC.randomElement()
            delay = min(delay + .milliseconds(50), .milliseconds(400))
            try? await Task.sleep(for: delay)
        }
        return nil
    }

    /// Handles a member's request for a chunk of a configuration bundle.
    ///
    /// The chunk is empty if this node lacks the data or is rate-limited.
    private func serveChunk(_ request: Chunk) -> Chunk {
        let (chunk, mayRead) = self.state.withLockedValue { state -> (Chunk, Bool) in
            guard let cached = state.cached[request.hash] else {
                defer { state.isReading = true }
                return (Chunk(), !state.isReading)
            }
            guard cached.bytes.count > request.offset || cached.isWhole,
                state.chunkRateLimiter.tryAcquire(at: StatisticsSampler.now)
            else {
                return (Chunk(), false)
            }
            state.cached[request.hash]?.lastUsed = .now
            state.cached[request.hash]?.lastServed = .now
            let bytes = Array(cached.bytes.dropFirst(request.offset).prefix(Self.chunkSize))
            return (
                Chunk(bytes: bytes, isLast: cached.isWhole && request.offset >= cached.bytes.count - bytes.count), false
            )
        }
        if mayRead {
            Task {
                _ = await self.localBundle(hash: request.hash, isTransferComplete: false)
                self.state.withLockedValue { $0.isReading = false }
            }
        }
        return chunk
    }
}
