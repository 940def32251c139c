import Control
import Statistics

/// The metrics of each backend.
extension NodeMetricCatalog {
    static func backendFamilies(_ pools: [PoolReport]) -> [MetricFamily] {
        let backends: [([Label], BackendReport)] = pools.flatMap { pool in
            pool.backends.map { ([Label("pool", pool.name), Label("backend", $0.name)], $0) }
        }
        return MetricFamily.makeFamilies(self.backendMetrics, backends) + self.backendCounterFamilies(pools)
    }

    private static let backendMetrics: [MetricDefinition<BackendReport>] = [
        .gauge("apus_backend_up", "Whether the backend takes new requests.") { $0.state == .up ? 1 : 0 },
        .gauge("apus_backend_standby", "Present while the backend is a standby.") { $0.isStandby ? 1 : nil },
        .gauge("apus_backend_problem", "Present while the backend is down or drained: whether that is a problem.") {
            $0.state == .up || $0.state == .unchecked ? nil : $0.isUnexpectedlyDown ? 1 : 0
        },
        .gauge("apus_backend_weight", "The backend's weight.") { $0.weight },
        .doubleGauge("apus_backend_effective_weight", "The weight after failures, response time and slow start.") {
            $0.effectiveWeight
        },
        .gauge(
            "apus_backend_degraded",
            "Present while the backend has a reduced weight or keeps failing.",
            by: "reason"
        ) { backend in
            (backend.failing == nil ? backend.weightReason : "failures").map { [$0: 1] } ?? [:]
        },
        .gauge("apus_backend_in_flight", "Requests, TCP connections and UDP sessions in flight.") { $0.inFlight.local },
        .gauge("apus_backend_idle_connections", "Idle keep-alive connections.") { $0.idleConnections },
        .gauge(
            "apus_backend_last_success_timestamp_seconds",
            "Time of the backend's last successful response or health check."
        ) { $0.lastSuccessUnixSeconds },
    ]

    /// The counters of a backend, or of all former ones.
    private struct Counters {
        let counts: BackendReport.CumulativeCounters
        let omitsZeros: Bool

        func sample(_ count: Int) -> Int? { count == 0 && self.omitsZeros ? nil : count }
    }

    private static let backendCounterMetrics: [MetricDefinition<Counters>] = [
        .counter("apus_backend_requests_total", "Requests sent, including retries.") { $0.sample($0.counts.requests) },
        .counter("apus_backend_failures_total", "Aborted, timed-out, invalid or 5xx responses.") {
            $0.sample($0.counts.failures)
        },
        .counter("apus_backend_responses_total", "Responses received, by status class.", by: "code") {
            var counts: [String: Int] = $0.counts.responses.byClass
            // The 5xx counter starts at 0, since `rate()` would otherwise miss the first burst.
            counts["5xx", default: 0] += 0
            return counts
        },
        .summary("apus_backend_response_seconds", "Time from sending a request to its response head.") {
            ($0.counts.responses.seconds, $0.counts.responses.total)
        },
        .counter("apus_backend_connects_total", "Connections opened.") { $0.sample($0.counts.connects) },
        .counter("apus_backend_connect_failures_total", "Failed connection attempts to the backend.") {
            $0.sample($0.counts.connectFailures)
        },
        .counter("apus_backend_retries_total", "Requests retried after failing on this backend.") {
            $0.sample($0.counts.retries)
        },
        .counter("apus_backend_ejections_total", "Ejections by passive health checks.") {
            $0.sample($0.counts.ejections)
        },
        .counter("apus_backend_check_successes_total", "Health checks that succeeded.") {
            $0.sample($0.counts.healthCheckSuccesses)
        },
        .counter("apus_backend_check_failures_total", "Failed health checks.") {
            $0.sample($0.counts.healthCheckFailures)
        },
    ]

    /// Returns the per-backend counters.
    ///
    /// A backend's series end with its removal. Moving its totals to another series would make `rate()` count them again.
    private static func backendCounterFamilies(_ pools: [PoolReport]) -> [MetricFamily] {
        var records: [([Label], Counters)] = []
        for pool in pools {
            func add(_ name: String, _ counters: Counters) {
                records.append(([Label("pool", pool.name), Label("backend", name)], counters))
            }
            for backend in pool.backends where !backend.isRemoved {
                add(backend.name, Counters(counts: backend.counts, omitsZeros: false))
            }
            if pool.countsAfterRemoval != BackendReport.CumulativeCounters() {
                add(PoolReport.removedBackendsLabel, Counters(counts: pool.countsAfterRemoval, omitsZeros: true))
            }
        }
        return MetricFamily.makeFamilies(self.backendCounterMetrics, records)
    }
}
