import ClusterLimits
import TestTraits
import Testing

/// In every mode, a cluster serves about as much as independent proxies that split the limit, and no node starves.
@Suite struct LimitInvariantTests {
    private func admissions(_ scenario: LimitScenario, after start: Double = 0) -> [LimitSimulation.Admission] {
        let simulation = LimitSimulation(scenario, drainTime: 0)
        simulation.stop()
        return simulation.admissions.filter { $0.time > start }
    }

    @Test(.long, arguments: ["lan", "regions", "one-way loss", "throttled coordinator", "throttled member"], [3, 6])
    func each_saturated_node_gets_its_share(network: String, nodes: Int) {
        var scenario = LimitScenario(
            nodes: nodes,
            backends: 1,
            limit: 24,
            requestDuration: 0.1,
            load: 2,
            duration: 28,
            headStart: 8,
            patience: 1
        )
        scenario.farRoundTrip = network == "regions" ? 0.06 : nil
        scenario.hasBrokenLink = network == "one-way loss"
        scenario.throttledNode = ["throttled coordinator": 0, "throttled member": 1][network]
        let cluster = admissions(scenario, after: 18)
        scenario.isIndependent = true
        let independent = admissions(scenario, after: 18)
        #expect(cluster.count * 10 >= independent.count * 9)
        for node in 0..<nodes where node != scenario.throttledNode {
            let (served, alone) = (cluster.count { $0.node == node }, independent.count { $0.node == node })
            #expect(served * 10 >= alone * 8)
        }
        let peak = cluster.map(\.inFlight).max() ?? 0
        #expect(peak <= scenario.limit + (network == "one-way loss" ? nodes - 1 : 0))
    }

    /// Each limit has fewer slots than there are nodes, so that the nodes must divide the backends.
    @Test(
        arguments: Simulations.cases(["regions", "throttled coordinator", "throttled member"]),
        Simulations.cases([6, 1])
    )
    func single_slots_stay_exact_and_in_use_and_starve_no_node(network: String, backends: Int) {
        var scenario = LimitScenario(backends: backends, requestDuration: 0.03, load: 2, duration: 14, patience: 1)
        if network == "regions" { scenario.roundTrip = 0.06 }
        scenario.throttledNode = ["throttled coordinator": 0, "throttled member": 1][network]
        let served = admissions(scenario, after: 8)
        let utilization = served.reduce(0) { $0 + $1.request.duration } / 6 / Double(backends)
        #expect(served.map(\.inFlight).max() == 1 && utilization > (network == "regions" ? 0.85 : 0.5))
        for node in 0..<3 where node != scenario.throttledNode {
            #expect(served.count { $0.node == node } * 7 > served.count)
        }
    }

    @Test(.long, arguments: [(6, 1), (1, 24)], [0, 0.8])
    func slots_follow_the_traffic_of_distant_nodes(size: (backends: Int, limit: Int), skew: Double) {
        let scenario = LimitScenario(
            backends: size.backends,
            limit: size.limit,
            requestDuration: 0.03,
            load: 0.6,
            skew: skew,
            roundTrip: 0.06,
            duration: 20,
            headStart: 5
        )
        let waits = admissions(scenario, after: 10).map(\.wait).sorted()
        #expect(waits[waits.count * 9 / 10] < 0.25)
    }

    @Test(arguments: [0, 1]) func a_distant_node_that_has_become_idle_gives_up_its_share(node: Int) {
        let scenario = LimitScenario(
            backends: 2,
            limit: 3,
            requestDuration: 0.03,
            load: 0.6,
            skew: 1,
            roundTrip: 0.06,
            duration: 4
        )
        let simulation = LimitSimulation(scenario, drainTime: 0.4)
        defer { simulation.stop() }
        #expect(simulation.fillAllSlots(at: node, within: 0.3) == 6)
    }

    @Test(.long, arguments: [false, true]) func a_distant_member_or_throttled_coordinator_delays_nobody_else(
        isThrottled: Bool
    ) {
        var scenario = LimitScenario(limit: 2, requestDuration: 0.02, load: 0.25, duration: 20)
        if isThrottled { scenario.throttledNode = 0 } else { scenario.farRoundTrip = 0.06 }
        let waits = admissions(scenario, after: 8).filter { $0.node == 1 }.map(\.wait).sorted()
        #expect(waits[waits.count * 3 / 4] < 0.005)
    }

    @Test(.long, arguments: [(0.2, 1.5), (0.2, 3), (0.01, 5)])
    func newest_first_serves_fresh_requests_on_every_node(duration: Double, load: Double) {
        let scenario = LimitScenario(
            backends: 3,
            limit: 2,
            requestDuration: duration,
            load: load,
            skew: 0.5,
            roundTrip: 0.0002,
            patience: 1,
            isNewestFirst: true
        )
        let served = admissions(scenario, after: 3)
        let (fresh, peak) = (served.count { $0.wait < 0.5 }, served.map(\.inFlight).max())
        #expect(Double(fresh) > 0.85 * 7 * 6 / duration && peak == 2)
        let least = (0..<3).map { node in served.count { $0.node == node } }.min() ?? 0
        #expect(least * 10 > served.count)
    }

    @Test func one_server_has_one_limit_under_different_names() {
        let peak = admissions(LimitScenario(limit: 3, load: 1.5, duration: 3, hasDifferentNames: true)).map(\.inFlight)
            .max()
        #expect(peak == 3)
    }
}
