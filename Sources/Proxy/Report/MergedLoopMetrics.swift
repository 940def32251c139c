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
    var removedBackendCounts: [String: BackendCounts] = [:]
    var listeners: [String: ListenerMetrics] = [:]
    var streams: [String: TCPStreamTotals] = [:]
    var exchangeCount = 0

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
            if pool.removedBackendCounts != BackendCounts() {
                self.removedBackendCounts[pool.name, default: BackendCounts()].add(pool.removedBackendCounts)
            }
            for backend in pool.backends {
                let key = ObjectIdentifier(backend.backend)
                if self.backends[key]?.add(backend) == nil { self.backends[key] = backend }
            }
        }
        for (name, metrics, streams) in part.listeners {
            self.listeners[name, default: ListenerMetrics()].merge(metrics)
            self.streams[name, default: TCPStreamTotals()].merge(streams)
        }
        self.exchangeCount += part.exchangeCount
    }

    /// Counts backends as removed if they are in none of these lists, even if an event loop still has them.
    mutating func foldRemovedBackends(except backendLists: [PoolBackendList]) {
        guard !self.backends.isEmpty else { return }
        let current = Set(backendLists.flatMap { $0.backends.map { ObjectIdentifier($0) } })
        for (key, sum) in self.backends where !current.contains(key) {
            self.removedBackendCounts[sum.pool, default: BackendCounts()].add(sum.counts)
        }
    }
}

/// The counters to collect from the event loops.
struct MetricsSelection: Sendable {
    /// The names of consecutive pools, beginning at `startIndex`.
    var pools: [String] = []
    var startIndex = 0
    /// The backends to collect counters for, or nil for all backends of the selected pools.
    var backends: Set<ObjectIdentifier>?
    var includesListeners = false

    fileprivate func pools(of worker: Worker) -> [LoopPool] {
        let expected = worker.pools.dropFirst(self.startIndex).prefix(self.pools.count)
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
        let removedBackendCounts: BackendCounts
        let backends: [LoopBackendCounts]
    }

    let pools: [Pool]
    let listeners: [(name: String, metrics: ListenerMetrics, streams: TCPStreamTotals)]
    let exchangeCount: Int

    init(_ worker: Worker, only selection: MetricsSelection) {
        let now = WallClock.seconds
        self.pools = selection.pools(of: worker).map { pool in
            let backends = pool.instantiatedBackends.compactMap { backend -> LoopBackendCounts? in
                guard selection.backends?.contains(ObjectIdentifier(backend.shared)) ?? true else { return nil }
                let (idleConnectionCount, sessions) = (
                    pool.idleCount(of: backend), backend.recentStickySessions?.count(now: now)
                )
                // Skip unused backends, which are the majority in a large pool.
                guard
                    backend.counts != BackendCounts() || backend.durationHistogram != nil || idleConnectionCount > 0
                        || sessions != nil
                else { return nil }
                return LoopBackendCounts(
                    backend: backend.shared,
                    pool: pool.settings.name,
                    counts: backend.counts,
                    idleConnectionCount: idleConnectionCount,
                    duration: backend.durationHistogram,
                    sessions: sessions
                )
            }
            let (metrics, removedBackendCounts) = (pool.metrics, pool.removedBackendCounts)
            return Pool(
                name: pool.settings.name,
                metrics: metrics,
                removedBackendCounts: removedBackendCounts,
                backends: backends
            )
        }
        let listeners = selection.includesListeners ? worker.listeners : []
        self.listeners = listeners.map { ($0.name, $0.reportedMetrics, $0.streamCounters.totals) }
        self.exchangeCount = worker.exchangeCount
    }
}

struct LoopBackendCounts: Sendable {
    let backend: SharedBackend
    let pool: String
    var counts: BackendCounts
    var idleConnectionCount: Int
    var duration: DurationHistogram?
    var sessions: SessionCount?

    mutating func add(_ other: LoopBackendCounts) {
        self.counts.add(other.counts)
        self.idleConnectionCount += other.idleConnectionCount
        if let sessions = other.sessions { self.sessions = self.sessions?.merged(with: sessions) ?? sessions }
        guard let duration = other.duration else { return }
        if self.duration?.merge(duration) == nil { self.duration = duration }
    }
}
