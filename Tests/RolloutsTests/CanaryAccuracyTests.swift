import Testing

@testable import Rollouts

/// Measures the false positive and false negative rates of canary analysis, and prints the table for the manual.
@Suite struct CanaryAccuracyTests {
    /// `rate` is the requests per second per host, and `failing` is the baseline failure rate.
    @Test(arguments: [(1.0, 0.002), (10, 0.002), (10, 0.05), (200, 0.002), (200, 0.05)])
    func mistakes(rate: Double, failing: Double) throws {
        let seeds = RolloutSimulation.seeds(8)
        func completed(harm: Double) throws -> Int {
            try seeds.count { seed in
                var stage = RolloutSimulation(traffic: .init(rate: rate, failing: failing), seed: seed)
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
        // A doubled failure rate is hard to distinguish from noise in a few hundred requests.
        #expect(passed <= seeds.count / (failing > 0.01 && rate < 100 ? 4 : 20))
    }
}
