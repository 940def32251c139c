import Foundation
import Scene
import Testing

extension Scenarios {
    /// After all hosts lose power and restart together, overrides persist and health checks do not flood the backends.
    @Test(.scenario(.restart), .enabled(if: ScenarioName.restart.isChosen), .timeLimit(.minutes(3)))
    func restart() async throws {
        let scenario = Scenario.current
        try await ApusHost.first.apus("weight", "split/b2", "5")
        try await ApusHost.third.apus("drain", "web/b1")
        try await Self.awaitDecisions(within: .seconds(5))

        try await together(ApusHost.all) { try await Docker.kill($0.container) }
        try await Backend.b2.forget()
        let begin = ContinuousClock.now
        try await Docker.start(ApusHost.all.map(\.container))
        try await Scene.awaitWhole(within: .seconds(60))
        scenario.figure("three hosts whole \(Scenario.text(ContinuousClock.now - begin)) after power came back")
        try await Self.awaitDecisions(within: .seconds(5))
        // So that ten seconds of checks are recorded.
        try await Task.sleep(for: .seconds(6))
        // The checks of its workers go to other ports.
        let checks = try await Backend.b2.arrivals().filter { $0.path == "/health" && $0.port == 8000 }
        Self.expectNoHerd(checks, scenario)
        let requests = try await scenario.under(rate: 100, title: "after the restart") {
            try await $0.wait(forMore: 200)
        }
        scenario.expect(requests.failures.isEmpty, requests.failureText)
        let drained = requests.shares()["b1"] ?? 0
        scenario.expect(drained == 0, "the drained backend got \(Self.percent(drained))")
    }

    private static func awaitDecisions(within limit: Duration) async throws {
        try await eventually("both overrides apply on all nodes", within: limit) {
            try await together(Instance.all) { node in
                let weight = try await node.backend("b2", of: "split").weight
                let state = try await node.backend("b1").state
                return weight == 5 && state == "draining"
            }.allSatisfy { $0 }
        }
    }

    /// Five pools check b2 every 500 ms, each from three nodes; at first from six, which do not know of one another.
    ///
    /// That is 30 checks a second in the end, twice as many before, and 30 first ones spread over 500 ms.
    private static func expectNoHerd(_ checks: [Backend.Arrival], _ scenario: Scenario) {
        let times = checks.map(\.begin.timeIntervalSince1970).sorted()
        guard let first = times.first, let last = times.last, last - first > 5 else {
            scenario.fail("b2 saw \(times.count) checks only")
            return
        }
        let burst = Self.most(times, within: 0.05)
        let second = Self.most(times, within: 1)
        let steady = Double(times.count { $0 > last - 3 }) / 3
        scenario.figure(
            "checks of b2: at most \(burst) in 50 ms, \(second) in a second; \(String(format: "%.1f", steady)) a second later"
        )
        scenario.expect(burst <= 20, "\(burst) checks of b2 came within 50 ms")
        scenario.expect(second <= 90, "\(second) checks of b2 came within a second")
        scenario.expect(steady <= 40, "\(steady) checks of b2 a second, three of six nodes should check")
    }

    private static func most(_ times: [Double], within seconds: Double) -> Int {
        var begin = 0
        var most = 0
        for end in times.indices {
            while times[end] - times[begin] > seconds { begin += 1 }
            most = max(most, end - begin + 1)
        }
        return most
    }
}
