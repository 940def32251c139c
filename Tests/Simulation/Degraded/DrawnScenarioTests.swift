import Dispatch
import Synchronization
import Testing

/// Compares the defaults with `passive_health: off` and with plain ejection; ``SeedRunner`` selects the scenarios.
@Suite struct DrawnScenarioTests {
    /// The shares of failed requests in one scenario.
    private struct Result {
        let (defaults, off, ejection): (Double, Double, Double)
        /// The share that a lasting total fault added, if there was one and the other backends had room.
        var added: Double?
        /// The share that resent requests added, if a peak made backends miss their health checks.
        var addedByResends: Double?

        var isWorseThanOff: Bool { defaults > off + 0.05 }
        var isWorseThanEither: Bool { defaults > min(off, ejection) + 0.05 }

        init(seed: UInt64) throws {
            func run(_ scenario: DegradedScenario) throws -> Double {
                try DegradedSimulation(scenario, seed: seed).failedShare
            }
            let scenario = DegradedScenario(seed: seed)
            defaults = try run(scenario)
            off = try run(scenario.withoutPassiveHealth)
            ejection = try run(scenario.withPlainEjection)
            if scenario.hasLastingTotalFault, scenario.hasRoom { added = try defaults - run(scenario.withoutFault) }
            if scenario.hasChecks, scenario.peak != nil { addedByResends = try defaults - run(scenario.withoutRetries) }
            if isWorseThanEither || SeedRunner.replayed != nil { print("APUS_SIMULATION_SEED=\(seed): \(self)") }
        }
    }

    private func mean(_ values: [Double]) -> Double { values.reduce(0, +) / Double(max(1, values.count)) }

    @Test func the_defaults_beat_both_controls() throws {
        let seeds = SeedRunner.seeds(usually: 16)
        let finished = Mutex<[Swift.Result<Result, any Error>]>([])
        DispatchQueue.concurrentPerform(iterations: seeds.count) { index in
            let result = Swift.Result { try Result(seed: seeds[index]) }
            finished.withLock { $0.append(result) }
        }
        let results = try finished.withLock { $0 }.map { try $0.get() }
        #expect(results.allSatisfy { $0.defaults - $0.off < 0.3 })
        guard !SeedRunner.isSingleSeed else { return }
        let failed = (
            defaults: mean(results.map(\.defaults)), off: mean(results.map(\.off)),
            ejection: mean(results.map(\.ejection))
        )
        let worse = (off: results.count(where: \.isWorseThanOff), either: results.count(where: \.isWorseThanEither))
        let added = results.compactMap(\.added)
        print("\(results.count) scenarios: \(failed); over 5 points worse than \(worse)")
        print("\(added.count) lasting total faults added \(mean(added))")
        let (losses, resends) = (results.map { $0.defaults - $0.off }, results.compactMap(\.addedByResends))
        print(
            "worst losses to off: \(losses.sorted().suffix(5)); resends added \(mean(resends)) in \(resends.count) peaks"
        )
        #expect(Double(losses.count { $0 > 0.2 }) <= (0.002 * Double(results.count)).rounded())
        #expect(mean(resends) <= 0.01)
        #expect(failed.defaults < min(failed.off, failed.ejection))
        #expect(Double(worse.off) <= (0.025 * Double(results.count)).rounded(.up))
        #expect(Double(worse.either) <= (0.05 * Double(results.count)).rounded(.up))
        #expect(mean(added) <= 0.015)
    }
}
