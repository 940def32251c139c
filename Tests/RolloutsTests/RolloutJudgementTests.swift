import Testing

@testable import Rollouts

/// How often noise stops a good configuration, and how often a bad one passes; it prints the table of the manual.
@Suite struct RolloutJudgementTests {
    /// `rate`: Requests a second at a host; `failing`: the share of them that fails anyway.
    @Test(arguments: [(1.0, 0.002), (10, 0.002), (10, 0.05), (200, 0.002), (200, 0.05)])
    func mistakes(rate: Double, failing: Double) throws {
        let seeds = RolloutStage.seeds(8)
        func completed(harm: Double) throws -> Int {
            try seeds.count { seed in
                var stage = RolloutStage(traffic: .init(rate: rate, failing: failing), seed: seed)
                stage.harms["new"] = .fails(harm)
                try stage.begin("new")
                stage.run { $0.current?.state != .running }
                return stage.current?.state == .done
            }
        }
        let (stopped, passed) = (try seeds.count - completed(harm: 0), try completed(harm: 0.05))
        print(
            "\(rate)/s, \(failing) fail anyway: of \(seeds.count), \(stopped) good ones stopped and \(passed) bad ones passed"
        )
        #expect(stopped <= seeds.count / 50)
        // Twice the usual failures are hard to tell from chance among a few hundred requests.
        #expect(passed <= seeds.count / (failing > 0.01 && rate < 100 ? 4 : 20))
    }
}
