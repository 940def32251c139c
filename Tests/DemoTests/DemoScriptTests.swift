import Testing

@testable import Demo

@Suite("The demo's script")
struct DemoScriptTests {
    private func length(_ script: DemoScript) -> Duration {
        script.steps.reduce(script.warmUpDuration) { $0 + $1.length }
    }

    @Test(
        "the script fills exactly the available time",
        arguments: [1, 2, 3, 4, 5, 6, 10, 14, 20, 50, 60, 100, 86_400]
    )
    func usesItsTime(seconds: Int) {
        let script = DemoScript(seconds: seconds)
        let difference = length(script) - .seconds(seconds)
        #expect(difference < .milliseconds(1) && difference > .milliseconds(-1))
        #expect(script.steps.allSatisfy { $0.length >= $0.scenario.minDuration })
        #expect(!script.repeats)
    }

    @Test("each scenario is either played or listed as omitted", arguments: [1, 3, 4, 5, 10, 60, 1_000])
    func nothingIsForgotten(seconds: Int) {
        let script = DemoScript(seconds: seconds)
        for act in DemoScenario.allCases {
            #expect(script.steps.contains { $0.scenario == act } != script.omittedScenarios.contains(act))
        }
    }

    @Test(
        "less time means fewer scenarios",
        arguments: [
            (1, []), (3, [.comparison]), (4, [.drain, .comparison]), (5, [.weight, .drain, .comparison]),
            (14, [.weight, .drain, .kill, .comparison]), (19, [.weight, .drain, .kill, .limits, .comparison]),
            (60, [.sick, .weight, .drain, .kill, .limits, .comparison]),
        ] as [(Int, [DemoScenario])]
    )
    func fewerActs(seconds: Int, acts: [DemoScenario]) {
        #expect(DemoScript(seconds: seconds).steps.map(\.scenario) == acts)
    }

    @Test("with spare time, scenarios repeat and the comparison comes last")
    func repeatsInside() {
        let acts = DemoScript(seconds: 120).steps.map(\.scenario)
        #expect(acts.count { $0 == .kill } >= 2)
        #expect(acts.last == .comparison)
        #expect(acts.count { $0 == .comparison } == 1)
    }

    @Test("without a time limit, the script loops")
    func endless() {
        let script = DemoScript(seconds: nil)
        #expect(script.repeats && script.omittedScenarios.isEmpty)
        #expect(script.steps.map(\.scenario) == DemoScenario.allCases)
        #expect(script.steps.map(\.length) == DemoScenario.allCases.map(\.preferredDuration))
    }
}
