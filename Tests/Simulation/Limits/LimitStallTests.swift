import Base
import ClusterLimits
import TestTraits
import Testing

/// A node that keeps stalling hurts only its own clients, and costs no exactness while it stays reachable.
@Suite struct LimitStallTests {
    /// Draws a cluster with one stalling node, whose limits independent proxies can split evenly.
    private func draw(seed: UInt64) -> LimitScenario {
        var random = FastRandomGenerator(seed: seed)
        func one<Value>(of values: Value...) -> Value { values[random.nextIntBelow(values.count)] }
        var scenario = LimitScenario(seed: seed, nodes: one(of: 2, 3, 3, 5), backends: one(of: 1, 4))
        scenario.limit = scenario.nodes * (scenario.backends == 1 ? one(of: 2, 4, 8) : one(of: 1, 2))
        scenario.requestDuration = max(one(of: 0.05, 0.2, 0.2, 1), Double(scenario.backends * scenario.limit) / 150)
        (scenario.load, scenario.loss) = (one(of: 0.3, 0.7, 0.87), one(of: 0, 0, 0.02))
        (scenario.duration, scenario.patience) = (max(40, 150 * scenario.requestDuration), 5)
        scenario.throttledNode = one(of: 0, 1)
        if random.nextIntBelow(6) == 0 {
            scenario.idleNode = scenario.throttledNode
            scenario.load *= 1 - 1 / Double(scenario.nodes)
        }
        let (period, share) = (one(of: 0.1, 0.1, 0.25, 0.4, 1, 2.5), one(of: 0.25, 0.5, 0.75, 0.9))
        scenario.stalls = .init(stopped: period * share, running: period * (1 - share), jitter: one(of: 0, 0.5))
        scenario.stalls.start = 1 + random.unit()
        return scenario
    }

    private func run(_ scenario: LimitScenario, drainTime: Double = 0) -> LimitSimulation {
        let simulation = LimitSimulation(scenario, drainTime: drainTime)
        simulation.stop()
        return simulation
    }

    /// Returns the results of the other nodes after the first ten seconds of stalls.
    private func healthyNodes(_ scenario: LimitScenario) -> (latency: Double, failures: Int) {
        let (simulation, start) = (run(scenario, drainTime: scenario.patience), scenario.stalls.start + 10)
        let served = simulation.admissions.filter { $0.node != scenario.throttledNode && $0.request.arrival > start }
        let failed = simulation.nodes.filter { $0.index != scenario.throttledNode }.flatMap(\.abandoned)
        return (
            served.reduce(0) { $0 + $1.wait + $1.request.duration } / Double(served.count),
            failed.count { $0.arrival > start }
        )
    }

    private func compareWithIndependentProxies(_ scenario: LimitScenario) {
        var split = scenario
        split.isIndependent = true
        let (cluster, independent) = (healthyNodes(scenario), healthyNodes(split))
        let comment: Comment = "APUS_SIMULATION_SEED=\(scenario.seed): \(scenario)"
        #expect(cluster.latency <= 1.25 * independent.latency && cluster.failures <= independent.failures, comment)
    }

    @Test(.long, arguments: [(0, 0.3, 0.1), (0, 0.08, 0.02), (1, 1.25, 1.25)])
    func healthy_nodes_keep_up_with_independent_proxies(node: Int, stopped: Double, running: Double) {
        var scenario = LimitScenario(backends: 1, limit: 9, load: 0.8, duration: 20, throttledNode: node, patience: 2)
        scenario.stalls = .init(stopped: stopped, running: running)
        compareWithIndependentProxies(scenario)
    }

    @Test func healthy_nodes_keep_up_under_drawn_stalls() {
        for seed in SeedRunner.seeds(usually: 1).prefix(100) { compareWithIndependentProxies(draw(seed: seed)) }
    }

    @Test func stalls_keep_limits_exact() {
        for seed in SeedRunner.seeds(usually: 30).prefix(200) {
            var scenario = draw(seed: seed)
            scenario.stalls.stopped = min(0.2, scenario.stalls.stopped)
            scenario.limit = max(1, scenario.limit / Int(1 + seed % 4))
            // The stalls end halfway, so that shares are both given and taken back.
            scenario.stalls.count = Int(10 / (scenario.stalls.stopped + scenario.stalls.running))
            scenario.duration = 25
            let simulation = run(scenario)
            let isExact = simulation.admissions.allSatisfy { $0.inFlight <= scenario.limit }
            #expect(isExact && simulation.fallbacks.isEmpty, "APUS_SIMULATION_SEED=\(seed): \(scenario)")
        }
    }

    @Test func one_or_two_brief_pauses_keep_limits_exact() {
        for seed in SeedRunner.seeds(usually: 4).prefix(100) {
            var scenario = draw(seed: seed)
            (scenario.stalls.stopped, scenario.stalls.jitter) = (min(0.5, scenario.stalls.stopped), 0)
            (scenario.stalls.count, scenario.stalls.running, scenario.duration) = (1 + Int(seed % 2), 1, 6)
            let simulation = run(scenario)
            let isExact = simulation.admissions.allSatisfy { $0.inFlight <= scenario.limit }
            #expect(isExact && simulation.fallbacks.isEmpty, "APUS_SIMULATION_SEED=\(seed): \(scenario)")
        }
    }

    @Test(arguments: [0, 1]) func long_requests_keep_exact_limits_under_a_cpu_quota(node: Int) {
        #expect(
            run(LimitScenario(backends: 1, limit: 3, requestDuration: 3, duration: 14, throttledNode: node)).fallbacks
                .isEmpty
        )
    }

    @Test(arguments: [(0.001, 0.05), (0.05, 0.6)]) func packet_loss_is_no_stall(roundTrip: Double, duration: Double) {
        let scenario = LimitScenario(
            backends: 2,
            requestDuration: duration,
            roundTrip: roundTrip,
            loss: 0.05,
            duration: 14
        )
        #expect(run(scenario).fallbacks.isEmpty)
    }
}
