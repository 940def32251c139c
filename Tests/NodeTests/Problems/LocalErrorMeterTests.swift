import Statistics
import Testing

@testable import Node

@Suite struct LocalErrorMeterTests {
    /// A node with one HTTP listener and one pool, sampled every five seconds.
    private struct SampledNode {
        var meter = LocalErrorMeter()
        var listener = ListenerReport()
        var pool = PoolReport()
        var isLimitedByMemory = false
        var time = Duration.zero

        mutating func step(requests: Int = 0, connections: Int = 0, _ errors: [String: Int] = [:]) -> [String] {
            (listener.protocolName, pool.name) = ("http", "api")
            let total = (listener.requestsByHTTPVersion?.first?.requests ?? 0) + requests
            listener.requestsByHTTPVersion = [ListenerReport.HTTPVersionCount("1.1", requests: total)]
            listener.acceptedConnections += connections
            pool.errorsByReason.merge(errors, uniquingKeysWith: +)
            var counts = LocalErrorMeter.Counts()
            counts.add(pools: [pool])
            counts.add(listeners: [listener])
            counts.isLimitedByMemory = isLimitedByMemory
            time += .seconds(5)
            meter.add(counts, at: time)
            return meter.problems.map(\.text)
        }
    }

    @Test func a_twentieth_is_listed_after_one_sample_and_ends_after_one() {
        var node = SampledNode()
        for _ in 0..<3 { #expect(node.step(requests: 1_000, ["queue_full": 49]) == []) }
        #expect(
            node.step(requests: 1_000, ["queue_full": 50]) == [
                "rejected 5% of its requests: the backends of api were at max_connections"
            ]
        )
        #expect(node.step(requests: 1_000) == [])
    }

    @Test func it_takes_five_rejections_in_ten_seconds() {
        var node = SampledNode()
        for _ in 0..<4 { #expect(node.step(requests: 2, ["request_limit": 2]) == []) }
        #expect(node.step(requests: 3, ["request_limit": 3]).count == 1)
        node.meter.repeatLatestSample(at: node.time + .seconds(5))
        #expect(node.meter.problems.isEmpty)
    }

    @Test(arguments: [false, true])
    func busy_connections_do_not_hide_rejected_ones(isLimitedByMemory: Bool) {
        var node = SampledNode()
        node.isLimitedByMemory = isLimitedByMemory
        let limit = isLimitedByMemory ? "it was short of memory" : "it was at node.max_connections"
        let problems = node.step(requests: 100_000, connections: 20, ["overloaded": 20])
        #expect(problems == ["rejected 100% of its new connections: \(limit)"])
    }

    @Test func only_a_lasting_and_slow_accept_queue_is_listed() {
        var node = SampledNode()
        (node.listener.name, node.listener.waitingClients) = ("web", 10)
        #expect(node.step() == [])
        #expect(node.step() == ["keeps 10 new connections waiting: listener web is at max_connections"])
        #expect(node.step(connections: 1_000) == [])
        node.listener.waitingClients = 4
        #expect(node.step() == [])
    }

    @Test func backend_failures_add_up_and_name_their_main_reason() {
        var node = SampledNode()
        #expect(node.step(requests: 1_000, ["response_timeout": 40, "connect_timeout": 9]) == [])
        let problems = node.step(requests: 1_000, ["response_timeout": 40, "connect_timeout": 10])
        #expect(problems == ["failed 5% of its requests: mostly response_timeout"])
        #expect(node.meter.problems.map(\.pool) == ["api"])
        #expect(node.step(requests: 1_000) == [])
    }

    @Test func causes_add_up() {
        var node = SampledNode()
        #expect(node.step(requests: 100, ["request_limit": 3, "auth_unavailable": 3]).count == 2)
    }

    @Test func limits_without_a_response_count() {
        var node = SampledNode()
        var udp = ListenerReport.UDPStats()
        udp.dropsByReason = ["session_limit": 10, "rate_limited": 10]
        udp.endedSessionsByReason = ["backends_full": 10, "resources_exhausted": 10, "idle": 10]
        (node.listener.udpStats, node.listener.acceptFailures) = (udp, 10)
        node.listener.handshakeFailuresByReason = ["limit": 10, "timeout": 10]
        #expect(node.step(connections: 50).count == 5)
    }

    @Test func a_counter_that_restarts_is_no_problem() {
        var node = SampledNode()
        _ = node.step(requests: 100, ["request_limit": 100])
        node.pool.errorsByReason = ["request_limit": 50]
        #expect(node.step(requests: 100) == [])
    }
}
