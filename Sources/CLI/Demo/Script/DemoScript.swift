/// The order and durations of the demo's scenarios.
struct DemoScript: Equatable {
    /// A scenario and its allotted time.
    struct Step: Equatable {
        var scenario: DemoScenario
        var length: Duration
    }

    /// The demo scenarios, most important first; a short demo selects those that fit in this order.
    private static let scenariosByPriority: [DemoScenario] = [.comparison, .drain, .weight, .kill, .limits, .sick]
    /// The scenarios that repeat if there is spare time.
    private static let repeatingScenarios: [DemoScenario] = [.weight, .drain, .kill]
    private static let minWarmUpDuration = Duration.milliseconds(500)
    private static let defaultWarmUpDuration = Duration.seconds(3)

    /// The warm-up time before the first scenario.
    var warmUpDuration: Duration
    /// The scenarios in playing order.
    var steps: [Step]
    var omittedScenarios: [DemoScenario]
    /// Whether the demo repeats its scenarios until it is interrupted.
    var repeats: Bool

    /// Schedules the scenarios within `seconds`, or in an endless loop if it is nil.
    init(seconds: Int?) {
        guard let seconds else {
            warmUpDuration = Self.defaultWarmUpDuration
            steps = DemoScenario.allCases.map { Step(scenario: $0, length: $0.preferredDuration) }
            omittedScenarios = []
            repeats = true
            return
        }
        repeats = false
        let all = Duration.seconds(seconds)
        var scenarios: [DemoScenario] = []
        var least = Self.minWarmUpDuration
        for scenario in Self.scenariosByPriority where least + scenario.minDuration <= all {
            scenarios.append(scenario)
            least += scenario.minDuration
        }
        omittedScenarios = DemoScenario.allCases.filter { !scenarios.contains($0) }
        scenarios = DemoScenario.allCases.filter(scenarios.contains)
        // Distribute spare time among the scenarios in proportion to their preferred minus their minimum duration.
        let wanted = scenarios.reduce(Self.defaultWarmUpDuration) { $0 + $1.preferredDuration }
        let part = min(1, (all - least) / max(wanted - least, .nanoseconds(1)))
        func interpolate(_ low: Duration, _ high: Duration) -> Duration { low + (high - low) * part }
        warmUpDuration = interpolate(Self.minWarmUpDuration, Self.defaultWarmUpDuration)
        steps = scenarios.map { Step(scenario: $0, length: interpolate($0.minDuration, $0.preferredDuration)) }
        fillRemainingTime(totalDuration: all)
    }

    /// Fills the rest of the demo's run time by repeating the scenarios, then by lengthening the comparison scenario.
    private mutating func fillRemainingTime(totalDuration: Duration) {
        var left = totalDuration - steps.reduce(warmUpDuration) { $0 + $1.length }
        let again = Self.repeatingScenarios.map { Step(scenario: $0, length: $0.preferredDuration) }
        let length = again.reduce(Duration.zero) { $0 + $1.length }
        while omittedScenarios.isEmpty, left >= length {
            steps.insert(contentsOf: again, at: 0)
            left -= length
        }
        if steps.isEmpty {
            warmUpDuration = totalDuration
        } else if left > .zero {
            steps[steps.count - 1].length += left
        }
    }
}
