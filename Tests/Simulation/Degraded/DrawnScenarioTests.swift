import Testing

/// Compares the default settings with `passive_health: off` on drawn scenarios; ``SeedRunner`` selects the seeds.
@Suite struct DrawnScenarioTests {
    private struct Result {
        let scenario: DegradedScenario
        let (failed, failedInControl): (Double, Double)

        var harm: Double { failed - failedInControl }

        init(seed: UInt64) throws {
            scenario = DegradedScenario(seed: seed)
            failed = try DegradedSimulation(scenario, seed: seed).failedShare
            failedInControl = try DegradedSimulation(scenario.control, seed: seed).failedShare
        }
    }

    /// The first thousand seeds include these, in which retrying clients sustain an overload.
    private static let knownCollapses: [UInt64: Comment] = [
        831: "the control sheds load by giving a backend that sends only 429 more than its share",
        884: "the control sheds load by giving a backend that sends only 404 more than its share",
    ]

    private func means(_ results: [Result]) -> (failed: Double, control: Double) {
        let count = Double(results.count)
        return (results.reduce(0) { $0 + $1.failed } / count, results.reduce(0) { $0 + $1.failedInControl } / count)
    }

    @Test func the_defaults_do_no_harm() throws {
        let results = try SeedRunner.seeds(usually: 24).map { seed in
            let result = try Result(seed: seed)
            withKnownIssue(Self.knownCollapses[seed], isIntermittent: true) {
                #expect(result.harm <= 0.15, "APUS_SIMULATION_SEED=\(seed): \(result)")
            } when: {
                Self.knownCollapses[seed] != nil
            }
            return result
        }
        let (all, withRoom) = (means(results), means(results.filter(\.scenario.hasRoom)))
        let harmed = results.count { $0.harm > 0.05 }
        print(
            "\(results.count) scenarios: \(all); with room: \(withRoom); \(harmed) lost over 5 points; worst: \(results.map(\.harm).max() ?? 0)"
        )
        guard SeedRunner.replayed == nil else { return }
        #expect(Double(harmed) <= (0.02 * Double(results.count)).rounded(.up))
        #expect(all.failed < all.control)
        #expect(withRoom.failed <= 0.6 * withRoom.control)
    }
}
