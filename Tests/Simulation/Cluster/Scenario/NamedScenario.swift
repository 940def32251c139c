import Base

@testable import Gossip

/// A fixed scenario of the kind that users of other gossip libraries have hit.
///
/// Its name is part of its random seed.
struct NamedScenario: Sendable {
    let name: String
    /// The number of seeds that the test suite runs.
    var seeds: UInt64 = 4
    let fill: @Sendable (inout ClusterScenario, inout SeededRandomGenerator) -> Void

    /// Builds the scenario for a seed, by default with five nodes.
    func scenario(seed: UInt64) -> ClusterScenario {
        var random = SeededRandomGenerator(seed: seed &+ HashMixer.hash(name))
        var scenario = ClusterScenario(name: name, seed: seed, hostCount: 5, seeds: [0, 1])
        scenario.quality.loss = random.nextIntBelow(2) == 0 ? 0 : 0.02
        fill(&scenario, &random)
        return scenario
    }

    static let all = partitions + lifecycles + transports + loads + attacks
}

extension ClusterScenario {
    /// Starts all nodes and waits for convergence.
    mutating func begin(_ random: inout SeededRandomGenerator, within bound: Duration = .seconds(8)) {
        start(within: 500_000, using: &random)
        steps.append(.settle(.start, within: bound))
    }

    mutating func add(_ more: ScenarioStep...) { steps += more }
}
