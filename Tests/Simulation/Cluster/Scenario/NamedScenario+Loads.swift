import Base

@testable import Gossip

extension NamedScenario {
    /// Scenarios with many load reports, health reports and overrides.
    static let loads = [
        NamedScenario(name: "seventy nodes hand on one another's loads", seeds: 1) { scenario, random in
            scenario.hostCount = 70
            scenario.interval = 500_000
            scenario.backends = 2
            scenario.start(within: 1_000_000, using: &random)
            scenario.add(
                .settle(.start, within: .seconds(12)),
                .load(5),
                .load(60),
                .pass(.milliseconds(500)),
                .settle(.change, within: .seconds(5)),
                .restart(33, keepsOverrides: false),
                .settle(.restart, within: .seconds(8))
            )
        },
        NamedScenario(name: "a cluster grows over the limit of the mesh and shrinks again", seeds: 2) {
            scenario,
            random in
            scenario.hostCount = 9
            scenario.settings.maxFullMeshMembers = 6
            scenario.interval = 200_000
            for host in 0..<6 { scenario.add(.startLate(host, .milliseconds(Int64(random.nextIntBelow(200))))) }
            scenario.add(.settle(.start, within: .seconds(8)))
            for host in 6..<9 { scenario.add(.startLate(host, .milliseconds(Int64(random.nextIntBelow(600))))) }
            scenario.add(.settle(.start, within: .seconds(8)), .load(2), .pass(.milliseconds(700)))
            scenario.add(
                .settle(.change, within: .seconds(5)),
                .healthReports(8),
                .settle(.change, within: .seconds(5))
            )
            scenario.add(.crash(7), .crash(8), .leave(6), .settle(.crash, within: .seconds(8)))
        },
        NamedScenario(name: "backends that go out of one node's configuration leave no counts behind", seeds: 12) {
            scenario,
            random in
            scenario.backends = 12
            scenario.quality.loss = 0.1
            scenario.begin(&random)
            for host in 0..<5 {
                scenario.add(.loseBackends(host), .settle(.change, within: .seconds(5)), .pass(.milliseconds(300)))
            }
        },
        NamedScenario(name: "three hundred decisions at once reach everybody", seeds: 1) { scenario, random in
            scenario.hostCount = 4
            scenario.begin(&random)
            for subject in 0..<300 { scenario.add(.setOverride(subject % 4, subject: subject, isCleared: false)) }
            scenario.add(.settle(.change, within: .seconds(5)))
        },
        NamedScenario(name: "a node joins a cluster that talks much", seeds: 2) { scenario, random in
            scenario.hostCount = 6
            scenario.backends = 300
            scenario.quality.loss = 0.05
            for host in 0..<5 { scenario.add(.startLate(host, .milliseconds(Int64(random.nextIntBelow(300))))) }
            scenario.add(.settle(.start, within: .seconds(8)))
            for subject in 0..<100 { scenario.add(.setOverride(subject % 5, subject: subject, isCleared: false)) }
            scenario.add(.pass(.milliseconds(100)), .start(5), .settle(.start, within: .seconds(5)))
        },
        NamedScenario(name: "more decisions than the limit are refused, and those there are agreed", seeds: 1) {
            scenario,
            random in
            scenario.settings.maxOverrides = 40
            scenario.hostCount = 3
            scenario.begin(&random)
            for subject in 0..<60 {
                scenario.add(.setOverride(0, subject: subject, isCleared: false), .pass(.milliseconds(20)))
            }
            scenario.add(.settle(.change, within: .seconds(5)))
        },
    ]
}
