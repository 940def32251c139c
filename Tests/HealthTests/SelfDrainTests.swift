import Base
import Health
import Testing

/// A backend that drains itself, in simulated clusters.
@Suite struct SelfDrainTests {
    private static let longestInterval = SimulatedCluster.interval * 1.1
    private static let sizes = [1, 2, 6]

    /// Returns a cluster whose backend has just changed its health page.
    private func announced(_ count: Int, _ seed: UInt64, loss: Double = 0) -> SimulatedCluster {
        var cluster = SimulatedCluster(count: count, seed: seed, allowsSelfDrain: true)
        cluster.loss = loss
        cluster.run(for: .seconds(8 + seed % 5))
        #expect(cluster.drainStarts.isEmpty)
        cluster.respondsWithDrainStatus = true
        return cluster
    }

    @Test(arguments: sizes, UInt64(1)...3) func all_nodes_drain_within_one_interval(count: Int, seed: UInt64) {
        var cluster = announced(count, seed)
        let start = cluster.now
        while cluster.drainStarts.isEmpty, cluster.now - start < Self.longestInterval {
            cluster.run(for: .milliseconds(50))
        }
        cluster.run(for: .milliseconds(300))
        #expect(cluster.drainStarts.count == count)
        cluster.run(for: .seconds(20))
        #expect(cluster.drainStarts.count == count && cluster.checkers.count == min(3, count))
    }

    @Test(arguments: UInt64(1)...3) func deadlines_agree_on_a_lossy_network(seed: UInt64) throws {
        var cluster = announced(6, seed, loss: 0.5)
        cluster.run(for: .seconds(30))
        let starts = cluster.drainStarts.sorted()
        try #require(starts.count == 6)
        #expect(starts[5] - starts[0] <= .milliseconds(600))
    }

    @Test(arguments: sizes, UInt64(1)...3) func passes_end_the_drain_with_slow_start(count: Int, seed: UInt64) {
        var cluster = announced(count, seed)
        cluster.run(for: .seconds(12))
        cluster.respondsWithDrainStatus = false
        let end = cluster.now
        cluster.run(for: SimulatedCluster.interval * 0.9)
        #expect(cluster.drainStarts.count == count, "one pass is below the threshold")
        cluster.run(for: Self.longestInterval * 2)
        #expect(cluster.drainStarts.isEmpty)
        #expect(cluster.live.allSatisfy { $0.verdict.upSince ?? .zero > end })
    }

    @Test(arguments: sizes, UInt64(1)...3) func a_restarting_server_stays_down(count: Int, seed: UInt64) {
        var cluster = announced(count, seed)
        cluster.run(for: .seconds(12))
        for index in 0..<count { cluster.nodes[index].reaches = false }
        cluster.run(for: SimulatedCluster.interval * 0.9)
        #expect(cluster.drainStarts.count == count)
        cluster.run(for: SimulatedCluster.window)
        for index in 0..<count { cluster.nodes[index].reaches = true }
        cluster.run(for: .seconds(20))
        #expect(cluster.drainStarts.isEmpty && cluster.live.allSatisfy { $0.verdict.state == .down })
    }

    @Test(arguments: UInt64(1)...4) func the_setting_changes_nothing_without_a_drain_status(seed: UInt64) {
        let runs = [false, true].map { allowsSelfDrain in
            var cluster = SimulatedCluster(count: 5, seed: seed, allowsSelfDrain: allowsSelfDrain)
            var random = SeededGenerator(state: seed)
            for _ in 0..<6 {
                for index in 0..<5 { cluster.nodes[index].reaches = .random(using: &random) }
                cluster.run(for: .seconds(Int.random(in: 1...25, using: &random)))
            }
            return "\(cluster.log) \(cluster.nodes.map(\.checks))"
        }
        #expect(runs[0] == runs[1])
    }

    // MARK: One node that is not a checker

    private func joining() -> BackendHealthConsensus {
        let timing = BackendHealthConsensus.Timing(interval: .seconds(5), timeout: .seconds(1))
        var health = BackendHealthConsensus(nodeName: "own", timing: timing, now: .zero)
        health.allowSelfDrain()
        _ = health.setCheckerCandidates(to: ["a", "b", "c"], now: .zero)
        return health
    }

    private func report(isUp: Bool = true, drainingFor: Duration? = nil) -> BackendHealthConsensus.Observation {
        .init(isUp: isUp, consecutiveResults: 3, age: .zero, drainingFor: drainingFor)
    }

    private func history(drains: Bool) -> HealthCheckHistory {
        var history = HealthCheckHistory(healthyThreshold: 1, unhealthyThreshold: 3)
        _ = drains ? history.record(drainStatus: 404) : history.record(isSuccess: true)
        return history
    }

    @Test(arguments: [false, true]) func a_joining_node_follows_reports_until_its_first_check(drains: Bool) {
        var health = joining()
        _ = health.receiveReport(from: "a", report(drainingFor: .seconds(60)), now: .zero)
        #expect(health.selfDrain?.since == .seconds(-60))
        _ = health.recordCheck(history(drains: drains), now: .seconds(1))
        #expect(health.selfDrain?.since == (drains ? .seconds(-60) : nil))
    }

    @Test func a_backend_that_most_checkers_report_down_cannot_drain_even_after_an_undrain() {
        var health = joining()
        #expect(health.acceptsDrainStatus)
        for member in ["a", "b", "c"] {
            _ = health.receiveReport(from: member, report(isUp: member == "a"), now: .zero)
        }
        #expect(!health.acceptsDrainStatus)
        _ = health.recordCheck(HealthCheckHistory(state: .down, healthyThreshold: 1, unhealthyThreshold: 1), now: .zero)
        _ = health.recheck()
        #expect(!health.acceptsDrainStatus)
    }

    @Test func a_flapping_member_drains_nothing_and_triggers_one_check_per_interval() {
        var health = joining()
        _ = health.recordCheck(history(drains: false), now: .zero)
        let triggers = (0..<12).filter { second in
            let observation = report(drainingFor: second.isMultiple(of: 2) ? .zero : nil)
            defer { #expect(health.selfDrain == nil) }
            return health.receiveReport(from: "a", observation, now: .seconds(second)).checkAction == .checkNow
        }
        #expect(triggers == [0, 6])
    }

    @Test func a_report_of_an_earlier_drain_does_not_shorten_the_next() {
        var health = joining()
        health.alwaysChecks = true
        _ = health.receiveReport(from: "a", report(drainingFor: .seconds(600)), now: .zero)
        for second in 1...3 { _ = health.recordCheck(history(drains: second != 2), now: .seconds(second)) }
        #expect(health.selfDrain?.since == .seconds(2))
    }
}

extension SimulatedCluster {
    fileprivate var drainStarts: [Duration] { live.compactMap(\.verdict.selfDrain?.since) }
}
