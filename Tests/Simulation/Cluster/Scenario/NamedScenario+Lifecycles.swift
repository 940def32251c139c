import Base

@testable import Gossip

extension NamedScenario {
    /// Scenarios with crashes, restarts, pauses and clock jumps.
    static let lifecycles = [
        NamedScenario(name: "of fifty nodes one crashes", seeds: 1) { scenario, random in
            scenario.hostCount = 50
            scenario.interval = 500_000
            scenario.backends = 2
            scenario.begin(&random)
            scenario.add(
                .pass(.seconds(1)),
                .crash(7),
                .settle(.crash, within: .seconds(5)),
                .setOverride(12, subject: 0, isCleared: false),
                .settle(.change, within: .seconds(2))
            )
        },
        NamedScenario(name: "of twelve nodes four crash at once", seeds: 2) { scenario, random in
            scenario.hostCount = 12
            scenario.begin(&random)
            scenario.add(.crash(3), .crash(4), .crash(5), .crash(6), .settle(.crash, within: .seconds(8)))
        },
        NamedScenario(name: "a node that restarts at once wins over its death") { scenario, random in
            scenario.begin(&random)
            for turn in 0..<4 {
                scenario.add(
                    .crash(2),
                    .pass(.milliseconds(Int64(turn * 1_600 + random.nextIntBelow(400)))),
                    .restart(2, keepsOverrides: turn % 2 == 0),
                    .settle(.restart, within: .seconds(5))
                )
            }
        },
        NamedScenario(name: "a node restarts with a wall clock that went back") { scenario, random in
            scenario.begin(&random)
            scenario.add(
                .setOverride(2, subject: 0, isCleared: false),
                .settle(.change, within: .seconds(5)),
                .crash(2),
                .pass(.milliseconds(Int64(random.nextIntBelow(6_000)))),
                .setClock(2, -3_600_000),
                .restart(2, keepsOverrides: true),
                .settle(.restart, within: .seconds(5)),
                .setOverride(2, subject: 0, isCleared: false),
                .settle(.change, within: .seconds(5)),
                .check("the later decision holds everywhere") { simulation in
                    simulation.members.allSatisfy {
                        $0.view?.overrides.first { $0.kind == .override }?.value == simulation.lastValue
                    }
                }
            )
        },
        NamedScenario(name: "a node that stops for five seconds dies once and returns once") { scenario, random in
            scenario.begin(&random)
            scenario.add(
                .stop(2, .seconds(5)),
                .pass(.milliseconds(5_100)),
                .settle(.stop, within: .seconds(5)),
                .pass(.seconds(3)),
                // Five nodes each see four peers come up, and four see the paused node return.
                .check("nobody flaps") { $0.statistics.deaths <= 4 && $0.statistics.returns <= 24 }
            )
        },
        NamedScenario(name: "a node that stops for a minute returns with an old view and brings nobody back") {
            scenario,
            random in
            scenario.begin(&random)
            scenario.add(
                .stop(2, .seconds(60)),
                .pass(.seconds(1)),
                .crash(3),
                .leave(4),
                .pass(.milliseconds(59_100)),
                .settle(.stop, within: .seconds(8))
            )
        },
        NamedScenario(name: "all nodes stop for ten seconds and nobody dies") { scenario, random in
            scenario.begin(&random)
            for host in 0..<5 { scenario.add(.stop(host, .milliseconds(Int64(10_000 + random.nextIntBelow(200))))) }
            scenario.add(
                .pass(.milliseconds(10_300)),
                .settle(.stop, within: .seconds(5)),
                .check("nobody died") { $0.statistics.deaths == 0 }
            )
        },
        NamedScenario(name: "a starved node does not give others up") { scenario, random in
            scenario.begin(&random)
            for _ in 0..<15 {
                scenario.add(
                    .stop(2, .milliseconds(Int64(300 + random.nextIntBelow(900)))),
                    .pass(.milliseconds(Int64(1_200 + random.nextIntBelow(200))))
                )
            }
            scenario.add(.settle(.stop, within: .seconds(5)), .check("nobody died") { $0.statistics.deaths == 0 })
        },
        NamedScenario(name: "all nodes restart one after the other and keep the decisions") { scenario, random in
            scenario.begin(&random)
            scenario.add(
                .setOverride(0, subject: 0, isCleared: false),
                .setOverride(1, subject: 1, isCleared: false),
                .settle(.change, within: .seconds(5))
            )
            for host in 0..<5 {
                scenario.add(
                    .leave(host),
                    .pass(.milliseconds(Int64(700 + random.nextIntBelow(1_000)))),
                    .restart(host, keepsOverrides: host % 2 == 0),
                    .settle(.restart, within: .seconds(5))
                )
            }
        },
        NamedScenario(name: "all nodes stop and start again with the decisions on their disks") { scenario, random in
            scenario.begin(&random)
            scenario.add(
                .setOverride(0, subject: 0, isCleared: false),
                .setOverride(1, subject: 1, isCleared: false),
                .settle(.change, within: .seconds(5)),
                .crash(4),
                .settle(.crash, within: .seconds(5)),
                .setOverride(2, subject: 1, isCleared: true),
                .settle(.change, within: .seconds(5))
            )
            for host in 0..<4 { scenario.add(.crash(host)) }
            scenario.add(.pass(.seconds(3)))
            // The one that missed the last override begins first.
            for host in [4, 2, 0, 3, 1] {
                scenario.add(.startLate(host, .milliseconds(Int64(random.nextIntBelow(800)))))
            }
            scenario.add(.settle(.restart, within: .seconds(8)))
        },
        NamedScenario(name: "wall clocks jump while operators decide") { scenario, random in
            scenario.begin(&random)
            for turn in 0..<6 {
                let host = random.nextIntBelow(5)
                scenario.add(
                    .setClock(host, Int64(random.nextIntBelow(14_400_000)) - 7_200_000),
                    .setOverride(host, subject: 0, isCleared: turn % 3 == 2),
                    .settle(.change, within: .seconds(5)),
                    .setOverride(random.nextIntBelow(5), subject: 0, isCleared: false),
                    .settle(.change, within: .seconds(5)),
                    .check("the last decision holds everywhere") { simulation in
                        simulation.members.allSatisfy {
                            $0.view?.overrides.first { $0.kind == .override }?.value == simulation.lastValue
                        }
                    }
                )
            }
        },
        NamedScenario(name: "the younger of two nodes of one name wins, and nothing flaps") { scenario, random in
            scenario.duplicateNames = [4: 2]
            for host in 0..<4 { scenario.add(.startLate(host, .milliseconds(Int64(random.nextIntBelow(300))))) }
            scenario.add(
                .settle(.start, within: .seconds(8)),
                .pass(.seconds(1)),
                .start(4),
                .settle(.restart, within: .seconds(5)),
                .check("the older knows") { $0.process(2)?.nameHolder == $0.process(4)?.identity },
                .pass(.seconds(10)),
                .check("the younger still has the name") { $0.process(4)?.nameHolder == nil },
                .settle(.restart, within: .seconds(1)),
                .leave(4),
                .pass(.seconds(3)),
                .settle(.leave, within: .seconds(5)),
                .check("the older has its name again") { $0.process(2)?.isMember == true }
            )
        },
        NamedScenario(name: "no seed is up at first, and nodes begin in any order") { scenario, random in
            scenario.hostCount = 6
            scenario.seeds = [0, 1]
            for host in [4, 3, 5, 2] {
                scenario.add(.startLate(host, .milliseconds(Int64(random.nextIntBelow(2_000)))))
            }
            scenario.add(
                .pass(.seconds(5)),
                .startLate(random.nextIntBelow(2), .zero),
                .settle(.start, within: .seconds(8))
            )
        },
        NamedScenario(name: "seeds that lead nowhere are looked up anew") { scenario, random in
            // No host has this address.
            scenario.seeds = [40]
            for host in 0..<5 { scenario.add(.startLate(host, .milliseconds(Int64(random.nextIntBelow(500))))) }
            scenario.add(
                .pass(.seconds(4)),
                .check("everybody is alone") { $0.sizesOfViews == [1, 1, 1, 1, 1] }
            )
            for host in 0..<5 { scenario.add(.seeds(host, [(host + 1) % 5])) }
            scenario.add(.settle(.start, within: .seconds(8)))
        },
        NamedScenario(name: "a node moves to another address") { scenario, random in
            scenario.duplicateNames = [5: 2]
            scenario.hostCount = 6
            for host in 0..<5 { scenario.add(.startLate(host, .milliseconds(Int64(random.nextIntBelow(300))))) }
            scenario.add(
                .settle(.start, within: .seconds(8)),
                .crash(2),
                .pass(.milliseconds(Int64(random.nextIntBelow(6_000)))),
                .start(5),
                .settle(.restart, within: .seconds(5)),
                .crash(5),
                .start(2),
                .settle(.restart, within: .seconds(5))
            )
        },
        NamedScenario(name: "the dead are forgotten in the end, and stay so") { scenario, random in
            scenario.settings.deadMemberRetention = .seconds(15)
            scenario.begin(&random)
            scenario.add(
                .crash(3),
                .settle(.crash, within: .seconds(5)),
                .leave(4),
                .pass(.milliseconds(Int64(18_000 + random.nextIntBelow(2_000)))),
                .settle(.leave, within: .seconds(5)),
                .check("nobody remembers them") { simulation in
                    simulation.members.allSatisfy { $0.machine.memberTable.count == 3 }
                },
                .pass(.seconds(10)),
                .check("they stay forgotten") { simulation in
                    simulation.members.allSatisfy { $0.machine.memberTable.count == 3 }
                }
            )
        },
        NamedScenario(name: "members that will not come back are forgotten by all, and one that does is back") {
            scenario,
            random in
            scenario.hostCount = 7
            scenario.begin(&random)
            scenario.add(
                .crash(4),
                .leave(5),
                .settle(.crash, within: .seconds(5)),
                .pass(.seconds(5)),
                .forget(0, other: 4),
                .forget(1, other: 5),
                .pass(.seconds(4)),
                .check("nobody is shown them") { simulation in
                    simulation.members.allSatisfy { $0.view?.members.count == 5 }
                },
                // Avoid the last ten seconds before the purge, when a new node ignores the records and digests differ.
                .pass(.milliseconds(Int64(random.nextIntBelow(40_000)))),
                .start(5),
                .settle(.restart, within: .seconds(5)),
                .pass(.seconds(62)),
                .settle(.change, within: .seconds(5)),
                .check("nobody remembers the other one") { simulation in
                    simulation.members.allSatisfy { $0.machine.memberTable.count == 6 }
                }
            )
        },
    ]
}
