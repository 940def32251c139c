import Balancing
import ClusterLimits
import TestTraits
import Testing

@Suite struct LimitSimulationTests {
    private func run(_ scenario: LimitScenario, drainTime: Double = 10) -> LimitSimulation {
        let simulation = LimitSimulation(scenario, drainTime: drainTime)
        simulation.stop()
        return simulation
    }

    /// The most by which the `time` of a rival that was admitted before a request exceeds that request's arrival.
    private func overtaking(
        of admissions: [LimitSimulation.Admission],
        by rivals: [LimitSimulation.Admission],
        _ scenario: LimitScenario,
        time: (LimitSimulation.Admission) -> Double
    ) -> Double {
        var (latest, overtaking, next) = (0.0, 0.0, 0)
        for admission in admissions {
            // Admissions within one round trip have no order, because grants travel to their nodes concurrently.
            while next < rivals.count, rivals[next].time < admission.time - scenario.roundTrip {
                latest = max(latest, time(rivals[next]))
                next += 1
            }
            overtaking = max(overtaking, latest - admission.request.arrival)
        }
        return overtaking
    }

    @Test func limits_hold_and_no_slot_leaks_and_no_waiter_starves() {
        for seed in SeedRunner.seeds(usually: 60) {
            let scenario = LimitScenario.random(seed: seed)
            let simulation = LimitSimulation(scenario)
            defer { simulation.stop() }
            let comment: Comment = "APUS_SIMULATION_SEED=\(seed): \(scenario)"
            let exact = simulation.admissions.filter { !$0.isDuringFault }
            #expect(exact.first { $0.inFlight > scenario.limit } == nil, comment)
            let peak = simulation.admissions.map(\.inFlight).max() ?? 0
            #expect(peak <= 2 * (scenario.limit + scenario.nodes - 1), comment)
            let isSettled = simulation.nodes.allSatisfy { $0.queue.isEmpty && $0.machine.approximateLimitReason == nil }
            #expect(isSettled, comment)
            let hasTwoPriorities = scenario.urgentShare > 0 && scenario.priorities.urgent != scenario.priorities.other
            if scenario.fault == nil {
                let firstAttempts = exact.filter { !$0.request.isRetry }
                let groups = Dictionary(grouping: firstAttempts) { hasTwoPriorities && $0.request.isUrgent }
                let (urgent, other) = (groups[true] ?? [], groups[false] ?? [])
                for group in [urgent, other] {
                    #expect(overtaking(of: group, by: group, scenario) { $0.request.arrival } < 0.15, comment)
                }
                // A lower priority must not be served while a higher one waits, however old it is.
                #expect(overtaking(of: urgent, by: other, scenario) { $0.time } < 0.15, comment)
            }
            let slots = simulation.fillAllSlots()
            #expect(slots == scenario.backends * scenario.limit, comment)
        }
    }

    @Test func distant_members_keep_limits_exact_and_leak_no_slot_under_faults() {
        for seed in SeedRunner.seeds(usually: 60) {
            var scenario = LimitScenario.random(seed: seed)
            if seed.isMultiple(of: 2) { scenario.roundTrip = 0.04 } else { scenario.farRoundTrip = 0.06 }
            let simulation = LimitSimulation(scenario, drainTime: 20)
            defer { simulation.stop() }
            let comment: Comment = "APUS_SIMULATION_SEED=\(seed): \(scenario)"
            #expect(simulation.admissions.first { !$0.isDuringFault && $0.inFlight > scenario.limit } == nil, comment)
            #expect(simulation.nodes.allSatisfy { $0.queue.isEmpty }, comment)
            #expect(simulation.fillAllSlots(within: 4) == scenario.backends * scenario.limit, comment)
        }
    }

    @Test(.long, arguments: [3, 8], [0, 0.05])
    func latency_is_close_to_that_of_one_node(nodes: Int, loss: Double) {
        func meanLatency(nodes: Int) -> Double {
            let admissions = run(
                LimitScenario(nodes: nodes, backends: 12, requestDuration: 0.6, loss: loss, duration: 60)
            ).admissions
            return admissions.reduce(0) { $0 + $1.wait + $1.request.duration } / Double(admissions.count)
        }
        #expect(meanLatency(nodes: nodes) / meanLatency(nodes: 1) < 1.05)
    }

    @Test(.long, arguments: LimitScenario.Fault.allCases, [0, 1])
    func a_fault_delays_requests_by_less_than_a_second(fault: LimitScenario.Fault, node: Int) {
        let scenario = LimitScenario(
            limit: 2,
            requestDuration: 0.02,
            load: 0.1,
            fault: fault,
            faultyNode: node,
            faultDuration: 4
        )
        let simulation = run(scenario)
        let longest = simulation.admissions.filter { fault != .pause || $0.node != node }.map(\.wait).max() ?? 1
        #expect(longest < 1)
        #expect(simulation.fallbacks.isEmpty == (fault == .rollingRestart))
    }

    @Test func a_pool_far_from_its_limit_never_waits() {
        let simulation = run(
            LimitScenario(nodes: 8, limit: 400, requestDuration: 0.02, load: 0.05, skew: 0.8, duration: 4),
            drainTime: 0
        )
        let waited = simulation.admissions.count { $0.wait > 0 }
        #expect(simulation.admissions.count > 10_000 && waited == 0)
        #expect(simulation.nodes[7].packetCount < 100)
    }

    @Test(arguments: [0.012, 0.6], [1, 6])
    func distance_leaves_limits_exact(duration: Double, limit: Int) {
        let simulation = run(
            LimitScenario(backends: 2, limit: limit, requestDuration: duration, load: 0.6, roundTrip: 0.02, duration: 4)
        )
        #expect(simulation.fallbacks.isEmpty && simulation.admissions.map(\.inFlight).max() == limit)
        #expect(simulation.nodes.allSatisfy { $0.queue.isEmpty })
    }

    @Test(.long) func slow_requests_have_exact_limits_on_100_nodes() {
        let simulation = run(
            LimitScenario(nodes: 100, backends: 8, limit: 4, requestDuration: 1, load: 0.8),
            drainTime: 2
        )
        let meanWait = simulation.admissions.reduce(0) { $0 + $1.wait } / Double(simulation.admissions.count)
        #expect(simulation.fallbacks.isEmpty && simulation.admissions.map(\.inFlight).max() == 4)
        #expect(meanWait < 0.1)
    }

    @Test(.long) func many_limits_are_split_over_packets() {
        let simulation = LimitSimulation(
            LimitScenario(backends: 200, requestDuration: 1, load: 0.1, loss: 0.05, duration: 3),
            drainTime: 2
        )
        defer { simulation.stop() }
        #expect(simulation.fallbacks.isEmpty && simulation.fillAllSlots() == 200)
    }

    @Test(.long, arguments: [3, 8, 11, 20, 100, 1_000])
    func packets_are_capped_at_any_request_rate(nodes: Int) {
        let scenario = LimitScenario(
            nodes: nodes,
            backends: 2,
            limit: 100,
            requestDuration: 0.01,
            load: 1.1,
            duration: 2
        )
        let simulation = run(scenario, drainTime: 0)
        let packets = simulation.nodes.map(\.packetCount)
        print(
            "\(nodes) nodes, \(simulation.admissions.count) requests in 1 s: \(packets[0]) packets from the coordinator, \(packets[1]) from a member"
        )
        // The count includes one idle second and the initial burst.
        let perLink = min(1_000, 8_000 / (nodes - 1)) + 64
        #expect(packets[0] <= perLink * (nodes - 1) && packets.dropFirst().allSatisfy { $0 <= perLink })
        #expect(simulation.fallbacks == (nodes > LimitTiming.maxMembers ? [.tooManyMembers] : []))
        #expect(nodes > LimitTiming.maxMembers || simulation.admissions.allSatisfy { $0.inFlight <= scenario.limit })
        #expect(simulation.admissions.count > 15_000)
    }
}
