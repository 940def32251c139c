@testable import Gossip

extension NamedScenario {
    /// Scenarios with an attacker.
    static let attacks = [
        NamedScenario(name: "noise, damage and replays change nothing in a sealed cluster", seeds: 3) {
            scenario,
            random in
            scenario.isSealed = true
            scenario.begin(&random)
            scenario.add(.junk(.noise, 0), .pass(.seconds(1)))
            for _ in 0..<4 {
                for kind in [SimulatedAttacker.Kind.noise, .damaged, .replayed, .odd] {
                    scenario.add(.junk(kind, 100), .pass(.milliseconds(500)))
                }
            }
            scenario.add(
                .settle(.attack, within: .seconds(5)),
                .check("nobody died") { $0.statistics.deaths == 0 },
                .check("nobody invented is a member") { simulation in
                    simulation.members.allSatisfy { $0.machine.memberTable.count == 5 }
                }
            )
        },
        NamedScenario(name: "who can forge packets fills no memory", seeds: 2) { scenario, random in
            scenario.settings.maxMembers = 64
            scenario.settings.maxOverrides = 200
            scenario.hostCount = 3
            scenario.begin(&random)
            scenario.add(.junk(.forged, 0))
            for _ in 0..<12 {
                for kind in SimulatedAttacker.Kind.allCases { scenario.add(.junk(kind, 40), .pass(.milliseconds(250))) }
            }
            scenario.add(.pass(.seconds(8)), .settle(.attack, within: .seconds(8)))
        },
    ]
}
