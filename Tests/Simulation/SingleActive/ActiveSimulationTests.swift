import Testing

/// Simulates `single_active` in whole clusters.
///
/// As with ``ClusterSimulationTests``, `APUS_SIMULATION_SEED` replays a seed and `APUS_SIMULATION_SEEDS` runs up to 500.
@Suite("One active backend on a virtual network, disk and clock")
struct ActiveSimulationTests {
    @Test(
        "nodes use one backend at a time, and keep it until it fails, is drained or is removed",
        arguments: QuorumSetting.allCases
    )
    func generated(rule: QuorumSetting) async {
        for seed in SeedRunner.seeds(usually: rule == .majority ? 2 : 5).prefix(500) {
            var simulation = ActiveSimulation(seed: seed, rule: rule)
            do {
                try simulation.run()
            } catch {
                Issue.record(
                    "APUS_SIMULATION_SEED=\(seed): \(error.message)\n\(simulation.trace.joined(separator: "\n"))"
                )
                return
            }
            await Task.yield()
        }
    }
}
