import Base

@testable import Gossip

extension NamedScenario {
    /// Scenarios with one transport blocked, and with key changes.
    static let transports = [
        NamedScenario(name: "a node without UDP is seen through TCP, and nothing flaps") { scenario, random in
            scenario.begin(&random)
            scenario.add(
                .harmlessCut(NetworkPartition(from: [3], to: [0, 1, 2, 4], transport: .udp)),
                .pass(.seconds(15)),
                .check("everybody sees that only TCP reaches it") { simulation in
                    [0, 1, 2, 4].allSatisfy { simulation.sees(3, throughTCPOnly: true, at: $0) }
                },
                .setOverride(0, subject: 0, isCleared: false),
                .metadata(3),
                .settle(.change, within: .seconds(15)),
                .heal,
                .settle(.heal, within: .seconds(5)),
                .pass(.seconds(4)),
                .check("everybody sees that UDP reaches it again") { simulation in
                    [0, 1, 2, 4].allSatisfy { simulation.sees(3, throughTCPOnly: false, at: $0) }
                },
                .check("nobody died") { $0.statistics.deaths == 0 }
            )
        },
        NamedScenario(name: "a cluster without TCP keeps its members and tells its news") { scenario, random in
            scenario.begin(&random)
            scenario.add(
                .harmlessCut(NetworkPartition(from: Set(0..<5), to: Set(0..<5), transport: .tcp)),
                .setOverride(0, subject: 0, isCleared: false),
                .metadata(3),
                .healthReports(2),
                .settle(.change, within: .seconds(5)),
                .pass(.seconds(10)),
                .crash(4),
                .settle(.crash, within: .seconds(5)),
                .check("nobody else died") { $0.statistics.deaths <= 4 }
            )
        },
        NamedScenario(name: "a node that cannot send doubts itself first") { scenario, random in
            scenario.begin(&random)
            scenario.add(
                .failSends(2, .seconds(2)),
                .pass(.milliseconds(2_100)),
                .settle(.heal, within: .seconds(5)),
                .failSends(2, .seconds(12)),
                .pass(.milliseconds(12_100)),
                .settle(.heal, within: .seconds(5))
            )
        },
        NamedScenario(name: "keys are rotated under way and nobody notices") { scenario, random in
            scenario.isSealed = true
            scenario.begin(&random)
            for numbers: [UInt8] in [[1, 2], [2, 1], [2]] {
                for host in (0..<5).shuffled(using: &random) {
                    scenario.add(.keys(host, numbers), .pass(.milliseconds(Int64(random.nextIntBelow(1_000)))))
                }
                scenario.add(.newKeys(numbers), .setOverride(0, subject: 0, isCleared: false))
                scenario.add(.restart(3, keepsOverrides: false), .settle(.restart, within: .seconds(5)))
            }
        },
        NamedScenario(name: "a node with another key is no member") { scenario, random in
            scenario.isSealed = true
            for host in 0..<4 { scenario.add(.startLate(host, .milliseconds(Int64(random.nextIntBelow(300))))) }
            scenario.add(
                .settle(.start, within: .seconds(8)),
                .newKeys([9]),
                .start(4),
                .pass(.seconds(8)),
                .check("it is alone, and the others are without it") { $0.sizesOfViews == [4, 4, 4, 4, 1] },
                .crash(4),
                .settle(.crash, within: .seconds(1))
            )
        },
    ]
}

extension ClusterSimulation {
    func sees(_ subject: Int, throughTCPOnly isTCPOnly: Bool, at observer: Int) -> Bool {
        let name = hosts[subject].name
        let member = process(observer)?.view?.members.first { $0.identity.name == name }
        return member?.isTCPOnly == isTCPOnly
    }
}
