import Backends
import Base
import EventLoops
import NIOCore
import Statistics

/// Counters merged from all event loops.
///
/// They are keyed by name rather than index, since the loops' pool lists differ during a reload.
struct MergedLoopMetrics: Sendable {
    var pools: [String: PoolMetrics] = [:]
    /// Keyed by backend identity.
    ///
    /// Each entry retains its backend so that the identifier cannot be reused.
    var backends: [ObjectIdentifier: LoopBackendCounts] = [:]
    /// The counters of removed backends, by pool.
    var removed: [String: BackendCounts] = [:]
    var listeners: [String: ListenerMetrics] = [:]
    var streams: [String: StreamTotals] = [:]
    var exchanges = 0

    /// Collects the counters from all event loops concurrently.
    init(of workers: [Worker], only selection: MetricsSelection) async {
        let parts = workers.map { worker in worker.eventLoop.submit { LoopMetricsSnapshot(worker, only: selection) } }
        for part in parts {
            if let part = try? await part.get() { self.add(part) }
        }
    }

    private mutating func add(_ part: LoopMetricsSnapshot) {
        self.pools.reserveCapacity(part.pools.count)
        for pool in part.pools {
            self.pools[pool.name, default: PoolMetrics()].merge(pool.metrics)
            if pool.removed != BackendCounts() { self.removed[pool.name, default: BackendCounts()].add(pool.removed) }
            for backend in pool.backends {
                let key = ObjectIdentifier(backend.backend)
                if self.backends[key]?.add(backend) == nil { self.backends[key] = backend }
            }
        }
        for (name, metrics, streams) in part.listeners {
            self.listeners[name, default: ListenerMetrics()].merge(metrics)
            self.streams[name, default: StreamTotals()].merge(streams)
        }
        self.exchanges += part.exchanges
    }

    /// Counts backends as removed if they are in none of these lists, even if an event loop still has them.
    mutating func foldRemovedBackends(except rosters: [PoolBackendList]) {
        guard !self.backends.isEmpty else { return }
        let current = Set(rosters.flatMap { $0.backends.map { ObjectIdentifier($0) } })
        for (key, sum) in self.backends where !current.contains(key) {
            self.removed[sum.pool, default: BackendCounts()].add(sum.counts)
        }
    }
}

/// The counters to collect from the event loops.
struct MetricsSelection: Sendable {
    /// The names of consecutive pools, beginning at `startIndex`.
    var pools: [String] = []
    var start = 0
    /// Nil for all backends of these pools.
    var backends: Set<ObjectIdentifier>?
    var hasListeners = false

    fileprivate func pools(of worker: Worker) -> [LoopPool] {
        let expected = worker.pools.dropFirst(self.start).prefix(self.pools.count)
        guard !expected.elementsEqual(self.pools, by: { $0.settings.name == $1 }) else { return Array(expected) }
        // A reload has changed the pool list, so look the pools up by name.
        let names = Set(self.pools)
        return worker.pools.filter { names.contains($0.settings.name) }
    }
}

/// A copy of one event loop's counters.
///
/// The loop only copies them, since summing thousands of backends there would delay requests.
private struct LoopMetricsSnapshot: Sendable {
    struct Pool: Sendable {
        let name: String
        let metrics: PoolMetrics
        let removed: BackendCounts
        let backends: [LoopBackendCounts]
    }

    let pools: [Pool]
    let listeners: [(name: String, metrics: ListenerMetrics, streams: StreamTotals)]
    let exchanges: Int

    init(_ worker: Worker, only selection: MetricsSelection) {
        let now = WallClock.seconds
        self.pools = selection.pools(of: worker).map { pool in
            let backends = pool.usedBackends.compactMap { backend -> LoopBackendCounts? in
                guard selection.backends?.contains(ObjectIdentifier(backend.shared)) ?? true else { return nil }
                let (idle, sessions) = (pool.idleCount(of: backend), backend.sessions?.count(now: now))
                // Skip unused backends, which are the majority in a large pool.
                guard backend.counts != BackendCounts() || backend.duration != nil || idle > 0 || sessions != nil
                else { return nil }
                return LoopBackendCounts(
                    backend: backend.shared,
                    pool: pool.settings.name,
                    counts: backend.counts,
                    idle: idle,
                    duration: backend.duration,
                    sessions: sessions
                )
            }
            let (metrics, removed) = (pool.metrics, pool.removedCounts)
            return Pool(name: pool.settings.name, metrics: metrics, removed: removed, backends: backends)
        }
        let listeners = selection.hasListeners ? worker.listeners : []
        self.listeners = listeners.map { ($0.name, $0.reportedMetrics, $0.streamCounters.totals) }
        self.exchanges = worker.exchangeCount
    }
}

struct LoopBackendCounts: Sendable {
    let backend: SharedBackend
    let pool: String
    var counts: BackendCounts
    var idle: Int
    var duration: DurationHistogram?
    var sessions: SessionCount?

    mutating func add(_ other: LoopBackendCounts) {
        self.counts.add(other.counts)
        self.idle += other.idle
        if let sessions = other.sessions { self.sessions = self.sessions?.merged(with: sessions) ?? sessions }
        guard let duration = other.duration else { return }
        if self.duration?.merge(duration) == nil { self.duration = duration }
    }
}
