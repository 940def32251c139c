/// The order and durations of the demo's scenarios.
struct DemoScript: Equatable {
    /// A scenario and its allotted time.
    struct Slot: Equatable {
        var scenario: DemoScenario
        var length: Duration
    }

    /// The scenarios by priority.
    ///
    /// The first is the last to be dropped when time is short.
    private static let importance: [DemoScenario] = [.comparison, .drain, .weight, .kill]
    /// The scenarios that repeat if there is spare time.
    private static let cycle: [DemoScenario] = [.weight, .drain, .kill]
    private static let leadMin = Duration.milliseconds(500)
    private static let lead = Duration.seconds(3)

    /// The warm-up time before the first scenario.
    var lead: Duration
    /// The scenarios in playing order.
    var slots: [Slot]
    var omitted: [DemoScenario]
    /// Whether the script loops.
    var repeats: Bool

    /// Schedules the scenarios within `seconds`, or in an endless loop if it is nil.
    init(seconds: Int?) {
        guard let seconds else {
            lead = Self.lead
            slots = DemoScenario.allCases.map { Slot(scenario: $0, length: $0.length) }
            omitted = []
            repeats = true
            return
        }
        repeats = false
        let all = Duration.seconds(seconds)
        var scenarios: [DemoScenario] = []
        var least = Self.leadMin
        for scenario in Self.importance where least + scenario.lengthMin <= all {
            scenarios.append(scenario)
            least += scenario.lengthMin
        }
        omitted = DemoScenario.allCases.filter { !scenarios.contains($0) }
        scenarios = DemoScenario.allCases.filter(scenarios.contains)
        // Distribute the time above the minimums in proportion to the extra time that each scenario prefers.
        let wanted = scenarios.reduce(Self.lead) { $0 + $1.length }
        let part = min(1, (all - least) / max(wanted - least, .nanoseconds(1)))
        func between(_ low: Duration, _ high: Duration) -> Duration { low + (high - low) * part }
        lead = between(Self.leadMin, Self.lead)
        slots = scenarios.map { Slot(scenario: $0, length: between($0.lengthMin, $0.length)) }
        fill(all)
    }

    /// Fills the remaining time by repeating the cycle, then by extending the comparison.
    private mutating func fill(_ all: Duration) {
        var left = all - slots.reduce(lead) { $0 + $1.length }
        let again = Self.cycle.map { Slot(scenario: $0, length: $0.length) }
        let length = again.reduce(Duration.zero) { $0 + $1.length }
        while omitted.isEmpty, left >= length {
            slots.insert(contentsOf: again, at: 0)
            left -= length
        }
        if slots.isEmpty {
            lead = all
        } else if left > .zero {
            slots[slots.count - 1].length += left
        }
    }
}
