import Balancing
import TestTraits
import Testing

/// A crawler offers twice the capacity of eight slots, while a few requests of a higher priority arrive.
@Suite struct LimitPriorityTests {
    private static let overload = LimitScenario(
        backends: 2,
        limit: 4,
        load: 2,
        duration: 24,
        patience: 3,
        urgentShare: 0.06
    )

    private struct Outcome {
        /// The fraction of urgent requests that got a slot.
        let served: Double
        /// The 90th percentile of their waits.
        let wait: Double
        let utilization: Double
        let peak: Int

        init(_ scenario: LimitScenario) {
            let simulation = LimitSimulation(scenario, drainTime: 4)
            simulation.stop()
            let waits = simulation.admissions.filter(\.request.isUrgent).map(\.wait).sorted()
            served = Double(waits.count) / Double(simulation.urgentCount)
            wait = waits.dropFirst(waits.count * 9 / 10).first ?? .infinity
            let work = simulation.admissions.filter { (4..<24).contains($0.time) }.map(\.request.duration)
            utilization = work.reduce(0, +) / 20 / Double(scenario.backends * scenario.limit)
            peak = simulation.admissions.map(\.inFlight).max() ?? 0
        }
    }

    @Test(.long, arguments: [false, true], [false, true])
    func a_free_slot_goes_to_the_highest_priority_of_any_node(isNewestFirst: Bool, isApart: Bool) {
        var scenario = Self.overload
        (scenario.isNewestFirst, scenario.isUrgentTrafficApart, scenario.loss) = (isNewestFirst, isApart, 0.02)
        let control = Outcome(scenario)
        #expect(control.served < 0.9)
        for priorities in [(.high, .normal), (.normal, .low)] as [(QueuePriority, QueuePriority)] {
            scenario.priorities = priorities
            let outcome = Outcome(scenario)
            #expect(outcome.served == 1 && outcome.wait < 0.1 && outcome.peak == 4, "\(outcome)")
            #expect(outcome.utilization > max(0.9, control.utilization - 0.02))
        }
    }

    @Test func priority_holds_while_nodes_disagree_on_the_order() {
        var scenario = Self.overload
        (scenario.priorities, scenario.isUrgentTrafficApart, scenario.newestFirstNode) = ((.high, .normal), true, 2)
        let outcome = Outcome(scenario)
        #expect(outcome.served == 1 && outcome.wait < 0.1, "\(outcome)")
    }

    @Test(.long, arguments: ["regions", "one-way loss"], [QueuePriority.high, .normal])
    func each_node_keeps_its_priorities_without_a_shared_order(obstacle: String, urgent: QueuePriority) {
        var scenario = Self.overload
        (scenario.priorities, scenario.limit) = ((urgent, .low), 9)
        scenario.farRoundTrip = obstacle == "regions" ? 0.06 : nil
        scenario.hasBrokenLink = obstacle == "one-way loss"
        let outcome = Outcome(scenario)
        #expect(outcome.served == 1 && outcome.wait < 0.3 && outcome.utilization > 0.9, "\(outcome)")
    }

    @Test(.long, arguments: [QueuePriority.high, .low]) func one_priority_alone_is_as_fast_as_none(
        priority: QueuePriority
    ) {
        var scenario = Self.overload
        (scenario.skew, scenario.roundTrip) = (1, 0.01)
        let control = Outcome(scenario)
        scenario.priorities = (priority, priority)
        #expect(Outcome(scenario).utilization > control.utilization - 0.005)
    }
}
