import Control
import Statistics

/// The metrics of pool settings that members apply together.
extension NodeMetricCatalog {
    static let queueMetrics: [MetricDefinition<PoolReport>] = [
        .gauge("apus_pool_waiting", "Requests queued for a backend with capacity.") { $0.queuedRequestCount },
        .gauge("apus_queue_waiting", "Requests queued in a pool with max_connections.", by: "priority") {
            $0.queuedRequestsByPriority
        },
        .counter(
            "apus_queue_failures_total",
            "HTTP requests that a queue rejected, evicted or timed out.",
            by: "priority"
        ) {
            $0.queueFailuresByPriority
        },
    ]

    static func connectionLimitModeFamilies(_ pools: [([Label], PoolReport)]) -> [MetricFamily] {
        let limited: [([Label], PoolReport)] = pools.compactMap { labels, pool in
            pool.connectionLimitMode.map {
                (labels + [Label("mode", $0), Label("reason", pool.approximateLimitReason ?? "")], pool)
            }
        }
        let help: String = "Always 1; the labels say whether max_connections is exact or approximate, and why."
        return MetricFamily.makeFamilies([.gauge("apus_pool_limit_mode", help) { _ in 1 }], limited)
    }

    static func activeFamilies(_ pools: [([Label], PoolReport)]) -> [MetricFamily] {
        let pools: [([Label], PoolReport)] = pools.filter { $0.1.active != nil }
        let chosen: [([Label], PoolReport)] = pools.compactMap { labels, pool in
            pool.active?.backend.map {
                (labels + [Label("backend", $0), Label("reason", pool.active?.reason ?? "")], pool)
            }
        }
        let choice: MetricDefinition<PoolReport> = .gauge(
            "apus_pool_active_backend",
            "1 for the active backend, or 0 during the switch to it."
        ) { $0.active?.isSwitching == true ? 0 : 1 }
        let disagreements: MetricDefinition<PoolReport> = .gauge(
            "apus_pool_active_disagreements",
            "Members that may not be using the active backend."
        ) { $0.active?.disagreements.count }
        let quorum: MetricDefinition<PoolReport> = .gauge(
            "apus_pool_quorum_lost",
            "1 while the node rejects clients because it has no quorum."
        ) { $0.active.map { $0.quorum == ActiveBackendReport.Quorum.lost.rawValue ? 1 : 0 } }
        return MetricFamily.makeFamilies([choice], chosen) + MetricFamily.makeFamilies([disagreements, quorum], pools)
    }
}
