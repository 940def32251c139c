package import Backends
import Base
package import Caching
import NIOCore
import Statistics
import Synchronization

/// A node's response cache, which all listeners share and which outlives reloads.
final class ResponseCache: Sendable {
    private static let maxDefaultCapacity: Int = 256 << 20
    private static let maxPoolsWithGroups: Int = 16_384

    let store: CacheStore
    let definitions: PoolDefinitions
    let routes: RouteIdentity.Registry = RouteIdentity.Registry()
    let budget: BufferBudget = BufferBudget()
    /// Passes an application's purge on to the other members.
    let invalidationHandler: Callback<[PurgeKey]> = Callback()
    let rejectionHandler: Callback<RejectedPurge> = Callback()
    private let configuredCapacity: Int?
    /// The names of the pools that have sent a cache group header.
    private let poolsWithGroups: Mutex<Set<String>> = Mutex([])

    init(capacity: Int? = nil) {
        self.configuredCapacity = capacity
        self.store = CacheStore(grant: self.budget)
        self.definitions = PoolDefinitions(store: self.store)
    }

    /// Applies an application's purge, and sends it to the other members without waiting for them.
    func purgeEverywhere(_ keys: [PurgeKey]) {
        self.store.purge(keys)
        self.invalidationHandler(keys)
    }

    func recordGroups(from pool: String?) {
        guard let pool else { return }
        self.poolsWithGroups.withLock {
            if $0.insert(pool).inserted, $0.count > Self.maxPoolsWithGroups { $0 = [pool] }
        }
    }

    func hasSeenGroups(from pool: String) -> Bool { self.poolsWithGroups.withLock { $0.contains(pool) } }

    /// Derives the capacity from the node's memory limit.
    func setMemoryLimit(_ bytes: Int) {
        self.store.memory.capacity = min(bytes, self.configuredCapacity ?? min(bytes / 8, Self.maxDefaultCapacity))
    }

    /// Nil if no route caches responses.
    var report: CacheReport? {
        guard !self.routes.isEmpty else { return nil }
        var report: CacheReport = CacheReport()
        (report.bytes, report.capacity) = (self.store.memory.usedBytes, self.store.memory.capacity)
        (report.entries, report.evictions) = self.store.counts
        return report
    }
}

extension BufferBudget: MemoryGrant {
    package func add(_ bytes: Int) { self.add(bytes, to: self.unrouted) }
}

extension ProxyServer {
    package var poolDefinitions: PoolDefinitions { self.listenerResources.cache.definitions }

    /// Keeps this node from serving any matching response whose fetch has begun; callable from any thread.
    package func purgeCache(_ keys: [PurgeKey]) { self.listenerResources.cache.store.purge(keys) }

    /// Sets the function that an event loop calls after it has applied an application's purge.
    package func onCacheInvalidation(_ handler: @escaping @Sendable ([PurgeKey]) -> Void) {
        self.listenerResources.cache.invalidationHandler.set(handler)
    }

    /// Sets the function that an event loop calls after it has rejected an application's `PURGE`.
    package func onRejectedPurge(_ handler: @escaping @Sendable (RejectedPurge) -> Void) {
        self.listenerResources.cache.rejectionHandler.set(handler)
    }

    /// Frees evicted and purged responses and those of removed routes, if that is due; call it every second.
    package func sweepCache() async {
        let (cache, now): (ResponseCache, UInt64) = (self.listenerResources.cache, NIODeadline.now().uptimeNanoseconds)
        // Each thread has a heap, so what one has evicted is often of no use to the thread that stores next.
        if cache.store.takeTurnover() { try? await BlockingQueue.computation.run { HeapTrimmer.trim() } }
        let isRouteGone: (@Sendable (Int) -> Bool)? = cache.routes.takeRemoved()
        guard isRouteGone != nil || cache.store.isSweepDue(at: now) else { return }
        try? await BlockingQueue.computation.run { cache.store.sweep(now: now) { isRouteGone?($0) == true } }
    }
}
