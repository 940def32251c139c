import Backends
import Base
import EventLoops
import NIOCore
import Statistics

/// Counters merged from all event loops.
///
/// They are keyed by name rather than index, since the loops' pool lists differ during a reload.
struct MergedLoopMetrics: Sendable {
    var metricsByPoolName: [String: PoolMetrics] = [:]
    /// The counters of each backend, keyed by object identity.
    ///
    /// Each entry retains its backend so that the identifier cannot be reused.
    var countsByBackendID: [ObjectIdentifier: PerLoopBackendMetrics] = [:]
    /// The counters of removed backends, by pool.
    var removedBackendCountsByPool: [String: BackendTrafficCounts] = [:]
    /// The part of those counters that was counted after each backend's removal.
    var countsAfterRemovalByPool: [String: BackendTrafficCounts] = [:]
    var metricsByListenerName: [String: ListenerMetrics] = [:]
    var tcpTotalsByListenerName: [String: TCPStreamTotals] = [:]
    var inFlightCount = 0

    init() {}

    /// Collects the counters from all event loops concurrently.
    init(of workers: [Worker], only selection: MetricsSelection) async {
        let parts = workers.map { worker in worker.eventLoop.submit { PerLoopMetricsSnapshot(worker, only: selection) }
        }
        for snapshot in parts {
            if let snapshot = try? await snapshot.get() { self.add(snapshot) }
        }
    }

    private mutating func add(_ snapshot: PerLoopMetricsSnapshot) {
        self.metricsByPoolName.reserveCapacity(snapshot.pools.count)
        for pool in snapshot.pools {
            self.metricsByPoolName[pool.name, default: PoolMetrics()].merge(pool.metrics)
            if pool.removedBackendCounts != BackendTrafficCounts() {
                self.removedBackendCountsByPool[pool.name, default: BackendTrafficCounts()].add(
                    pool.removedBackendCounts
                )
                self.countsAfterRemovalByPool[pool.name, default: BackendTrafficCounts()].add(pool.countsAfterRemoval)
            }
            for backend in pool.backends {
                let key = ObjectIdentifier(backend.backend)
                if self.countsByBackendID[key]?.add(backend) == nil { self.countsByBackendID[key] = backend }
            }
        }
        for (name, metrics, streams) in snapshot.listeners {
            self.metricsByListenerName[name, default: ListenerMetrics()].merge(metrics)
            self.tcpTotalsByListenerName[name, default: TCPStreamTotals()].merge(streams)
        }
        self.inFlightCount += snapshot.inFlightCount
    }

    /// Adds the counters of backends that are no longer in `backendLists` to each pool's total for removed backends.
    mutating func mergeRemovedBackendCounts(currentBackends backendLists: [PoolBackendList]) {
        guard !self.countsByBackendID.isEmpty else { return }
        let current = Set(backendLists.flatMap { $0.backends.map { ObjectIdentifier($0) } })
        for (key, sum) in self.countsByBackendID where !current.contains(key) {
            self.removedBackendCountsByPool[sum.poolName, default: BackendTrafficCounts()].add(sum.counts)
        }
    }
}

/// The counters to collect from the event loops.
struct MetricsSelection: Sendable {
    /// The names of the pools to collect counters for, which are consecutive starting at `firstPoolIndex`.
    var poolNames: [String] = []
    var firstPoolIndex = 0
    /// The backends to collect counters for, or nil for all backends of the selected pools.
    var backendIDs: Set<ObjectIdentifier>?
    var includesListeners = false

    fileprivate func selectedPools(of worker: Worker) -> [PerLoopPoolState] {
        let expected = worker.pools.dropFirst(self.firstPoolIndex).prefix(self.poolNames.count)
        guard !expected.elementsEqual(self.poolNames, by: { $0.settings.name == $1 }) else { return Array(expected) }
        // A reload has changed the pool list, so look the pools up by name.
        let names = Set(self.poolNames)
        return worker.pools.filter { names.contains($0.settings.name) }
    }
}

/// A copy of one event loop's counters.
///
/// The loop only copies them, since summing thousands of backends there would delay requests.
private struct PerLoopMetricsSnapshot: Sendable {
    struct Pool: Sendable {
        let name: String
        let metrics: PoolMetrics
        let removedBackendCounts: BackendTrafficCounts
        let countsAfterRemoval: BackendTrafficCounts
        let backends: [PerLoopBackendMetrics]
    }

    let pools: [Pool]
    let listeners: [(name: String, metrics: ListenerMetrics, streams: TCPStreamTotals)]
    let inFlightCount: Int

    init(_ worker: Worker, only selection: MetricsSelection) {
        let now = WallClock.unixSeconds
        self.pools = selection.selectedPools(of: worker).map { pool in
            let backends = pool.backendsIfCreated.compactMap { backend -> PerLoopBackendMetrics? in
                guard selection.backendIDs?.contains(ObjectIdentifier(backend.shared)) ?? true else { return nil }
                let (idleConnectionCount, sessions) = (
                    pool.idleConnectionCount(of: backend), backend.recentStickySessions?.combinedEstimator(now: now)
                )
                // Skip unused backends, which are the majority in a large pool.
                guard
                    backend.counts != BackendTrafficCounts() || backend.durationHistogram != nil
                        || idleConnectionCount > 0
                        || sessions != nil
                else { return nil }
                return PerLoopBackendMetrics(
                    backend: backend.shared,
                    poolName: pool.settings.name,
                    counts: backend.counts,
                    idleConnectionCount: idleConnectionCount,
                    durationHistogram: backend.durationHistogram,
                    stickySessionCount: sessions
                )
            }
            let (metrics, removedBackendCounts) = (pool.metrics, pool.removedBackendCounts)
            return Pool(
                name: pool.settings.name,
                metrics: metrics,
                removedBackendCounts: removedBackendCounts,
                countsAfterRemoval: pool.countsAfterRemoval,
                backends: backends
            )
        }
        let listeners = selection.includesListeners ? worker.listeners : []
        self.listeners = listeners.map { ($0.name, $0.metricsWithRouteCounts, $0.tcpCounters.totals) }
        self.inFlightCount = worker.inFlightCount
    }
}

struct PerLoopBackendMetrics: Sendable {
    let backend: SharedBackendState
    let poolName: String
    var counts: BackendTrafficCounts
    var idleConnectionCount: Int
    var durationHistogram: DurationHistogram?
    var stickySessionCount: StickySessionCountEstimator?

    mutating func add(_ other: PerLoopBackendMetrics) {
        self.counts.add(other.counts)
        self.idleConnectionCount += other.idleConnectionCount
        if let sessions = other.stickySessionCount {
            self.stickySessionCount = self.stickySessionCount?.merged(with: sessions) ?? sessions
        }
        guard let duration = other.durationHistogram else { return }
        if self.durationHistogram?.merge(duration) == nil { self.durationHistogram = duration }
    }
}
