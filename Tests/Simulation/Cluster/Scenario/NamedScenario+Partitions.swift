import Base

@testable import Gossip

extension NamedScenario {
    /// Scenarios with network partitions.
    static let partitions = [
        NamedScenario(name: "a partition of a minute heals by itself") { scenario, random in
            scenario.begin(&random)
            scenario.add(
                .cut(NetworkPartition(from: [0, 1], to: [2, 3, 4])),
                .pass(.seconds(30)),
                .setOverride(0, subject: 0, isCleared: false),
                .setOverride(3, subject: 0, isCleared: false),
                .setOverride(3, subject: 1, isCleared: false),
                .metadata(4),
                .healthReports(2),
                .pass(.seconds(30)),
                .check("each side sees only itself") { simulation in
                    simulation.sizesOfViews == [2, 2, 3, 3, 3]
                },
                .heal,
                .settle(.heal, within: .seconds(5))
            )
        },
        NamedScenario(name: "twenty nodes, cut in half for half a minute", seeds: 2) { scenario, random in
            scenario.hostCount = 20
            scenario.interval = 500_000
            scenario.begin(&random)
            scenario.add(
                .cut(NetworkPartition(from: Set(0..<10), to: Set(10..<20))),
                .pass(.seconds(30)),
                .setOverride(3, subject: 0, isCleared: false),
                .setOverride(17, subject: 0, isCleared: false),
                .heal,
                .settle(.heal, within: .seconds(5))
            )
        },
        NamedScenario(name: "every node alone for a while") { scenario, random in
            scenario.begin(&random)
            for host in 0..<5 { scenario.add(.cut(NetworkPartition(from: [host], to: Set(0..<5).subtracting([host])))) }
            scenario.add(
                .pass(.seconds(20)),
                .setOverride(1, subject: 0, isCleared: false),
                .setOverride(2, subject: 0, isCleared: false),
                .check("everybody is alone") { $0.sizesOfViews == [1, 1, 1, 1, 1] },
                .heal,
                .settle(.heal, within: .seconds(5))
            )
        },
        NamedScenario(name: "a node is heard and hears nothing") { scenario, random in
            scenario.begin(&random)
            scenario.add(
                .cut(NetworkPartition(from: [0, 1, 2, 4], to: [3], isOneWay: true)),
                .pass(.seconds(12)),
                .heal,
                .settle(.heal, within: .seconds(5))
            )
        },
        NamedScenario(name: "a node hears and is not heard") { scenario, random in
            scenario.begin(&random)
            scenario.add(
                .cut(NetworkPartition(from: [3], to: [0, 1, 2, 4], isOneWay: true)),
                .pass(.seconds(12)),
                .heal,
                .settle(.heal, within: .seconds(5))
            )
        },
        NamedScenario(name: "two that cannot reach each other do not give each other up") { scenario, random in
            scenario.begin(&random)
            scenario.add(
                .harmlessCut(NetworkPartition(from: [2], to: [3])),
                .pass(.seconds(15)),
                .setOverride(2, subject: 0, isCleared: false),
                .metadata(3),
                .settle(.change, within: .seconds(5)),
                .heal,
                .settle(.heal, within: .seconds(5))
            )
        },
        NamedScenario(name: "a member that ends while it is cut off is not brought back by its side") {
            scenario,
            random in
            scenario.begin(&random)
            scenario.add(
                .cut(NetworkPartition(from: [3, 4], to: [0, 1, 2])),
                .pass(.seconds(9)),
                .crash(4),
                .pass(.milliseconds(Int64(random.nextIntBelow(1_500)))),
                .heal,
                .settle(.heal, within: .seconds(8))
            )
        },
        NamedScenario(name: "a member that leaves during a partition is gone on both sides") { scenario, random in
            scenario.begin(&random)
            scenario.add(
                .cut(NetworkPartition(from: [3, 4], to: [0, 1, 2])),
                .pass(.seconds(10)),
                .leave(4),
                .pass(.seconds(2)),
                .heal,
                .settle(.heal, within: .seconds(5))
            )
        },
        NamedScenario(name: "many short cuts, one after the other") { scenario, random in
            scenario.begin(&random)
            for _ in 0..<12 {
                let host = random.nextIntBelow(5)
                scenario.add(
                    .cut(NetworkPartition(from: [host], to: Set(0..<5).subtracting([host]))),
                    .pass(.milliseconds(Int64(300 + random.nextIntBelow(2_700)))),
                    .heal,
                    .pass(.milliseconds(Int64(random.nextIntBelow(1_500))))
                )
            }
            scenario.add(.settle(.heal, within: .seconds(5)))
        },
    ]
}

extension ClusterSimulation {
    /// The number of live members in each host's view.
    var sizesOfViews: [Int] { hosts.map { $0.process?.view?.liveMembers.count ?? 0 } }
    /// The process of a host.
    func process(_ index: Int) -> SimulatedProcess? { hosts[index].process }
}
