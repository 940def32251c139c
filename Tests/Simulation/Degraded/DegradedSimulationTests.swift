import Balancing
import Testing

@Suite struct DegradedSimulationTests {
    private static let unweighted = PoolWeigher.Settings(weighsFailures: false, spillsToZones: false)

    private func median(
        _ name: String,
        _ algorithm: BalancingAlgorithm = .leastConnections,
        nodes: Int = 3,
        with settings: PoolWeigher.Settings = .init(),
        of figure: (DegradedSimulation) -> Double
    ) throws -> Double {
        let scenario = try #require(DegradedScenario.named[name])
        let seeds: ClosedRange<UInt64> = scenario.rate < 100 ? 1...5 : 1...1
        let figures = seeds.map {
            figure(DegradedSimulation(scenario, algorithm, nodes: nodes, settings: settings, seed: $0))
        }
        return figures.sorted()[figures.count / 2]
    }

    @Test(arguments: [
        ("partial", 0.015), ("partial, high rate", 0.005), ("broken", 0.02), ("broken, long requests", 0.02),
        ("broken, high rate", 0.02), ("broken, bad network", 0.02), ("hanging", 0.025), ("one of two broken", 0.045),
        ("most broken", 0.06), ("zone broken", 0.12),
    ])
    func a_sick_backend_is_avoided(name: String, maxFailed: Double) throws {
        for (algorithm, nodes) in [(BalancingAlgorithm.roundRobin, 1), (.leastConnections, 3), (.random, 8)] {
            #expect(try median(name, algorithm, nodes: nodes, of: \.failedShare) < maxFailed, "\(algorithm)")
        }
        #expect(try median(name, nodes: 1, with: Self.unweighted, of: \.failedShare) > 2 * maxFailed)
    }

    @Test(
        arguments: ["healthy", "mixed", "long polls", "needed", "bad page", "bad page, two", "cancelling", "shedding"],
        [false, true]
    )
    func weights_add_no_failures(name: String, weighsTimes: Bool) throws {
        let before = try median(name, with: Self.unweighted, of: \.failedShare)
        #expect(try median(name, with: .init(weighsTimes: weighsTimes), of: \.failedShare) <= before * 1.03)
    }

    @Test(arguments: ["broken", "partial", "hanging", "broken, high rate"])
    func a_recovered_backend_has_its_share_within_a_minute(name: String) throws {
        #expect(try (1..<60).contains(median(name, of: \.recoveryTime)))
    }

    @Test func a_broken_backend_keeps_a_minimum_share() throws {
        #expect(try median("broken, high rate") { $0.share { $0.backend == 0 && $0.start > 25 } } > 0.002)
    }

    @Test(arguments: ["slow", "unequal"], [1, 3])
    func least_time_is_faster_than_least_connections(name: String, nodes: Int) throws {
        let before = try median(name, nodes: 1, of: \.meanLatency)
        #expect(try median(name, nodes: nodes, with: .init(weighsTimes: true), of: \.meanLatency) < before * 0.82)
    }

    @Test(arguments: [
        ("zone full", 0.01), ("zone full, high rate", 0.01), ("zone slow", 0.07), ("two zones full", 0.05),
    ])
    func an_overloaded_zone_spills(name: String, maxFailed: Double) throws {
        #expect(try median(name, of: \.failedShare) < maxFailed)
        #expect(try median(name, with: Self.unweighted) { $0.share(ofZone: 0) } == 1)
    }

    @Test(arguments: [
        ("zone busy", 0.999), ("zones, bad page", 0.999), ("zones, mixed", 0.97), ("zones, all slow", 0.97),
        ("zone full", 0.6),
    ])
    func only_the_excess_leaves_a_zone(name: String, minLocal: Double) throws {
        #expect(try median(name) { $0.share(ofZone: 0) } > minLocal)
    }
}
