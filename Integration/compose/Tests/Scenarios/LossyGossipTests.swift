import Foundation
import Scene
import Testing

extension Scenarios {
    /// With UDP blocked, and then with 20% packet loss, no member is declared dead and overrides still propagate.
    @Test(.scenario(.lossyGossip), .enabled(if: ScenarioName.lossyGossip.isChosen), .timeLimit(.minutes(3)))
    func lossyGossip() async throws {
        let scenario = Scenario.current
        let result = try await scenario.under(rate: 50, title: "gossip without UDP, then with 20 % loss") { load in
            scenario.record.mark("UDP blocked")
            try await together(ApusHost.all) { try await $0.blockGossipUDP() }
            try await Self.watch("UDP blocked", weight: 2, scenario)
            try await together(ApusHost.all) { try await $0.heal() }
            try await Scene.awaitWhole(within: .seconds(10))
            scenario.record.mark("20 % lost")
            try await together(ApusHost.all) { try await $0.loseGossip(0.2) }
            try await Self.watch("20 % lost", weight: 3, scenario)
            scenario.record.mark("healed")
            try await together(ApusHost.all) { try await $0.heal() }
            try await load.wait(forMore: 50)
        }
        scenario.expect(result.failures.isEmpty, result.failureText)
        let deaths = try await together(ApusHost.all) { host in
            try await host.journal(since: scenario.record.begin).count { $0.contains("member declared dead") }
        }.reduce(0, +)
        scenario.expect(deaths == 0, "members were declared dead \(deaths) times")
    }

    /// Compares what all nodes see for a while, and changes a weight in the middle.
    private static func watch(_ what: String, weight: Int, _ scenario: Scenario) async throws {
        let seconds = 15.0
        let begin = Date()
        var looks = 0
        var suspicions = 0
        var lost: Set<String> = []
        var decided = false
        while Date().timeIntervalSince(begin) < seconds {
            for (node, members) in zip(Instance.all, try await together(Instance.all) { try await $0.members() }) {
                looks += 1
                suspicions += members.count { $0.state == "suspect" }
                // Members that left in an earlier scenario may still be remembered.
                let living = members.filter { $0.state == "alive" || $0.state == "suspect" }.map(\.name)
                lost.formUnion(Set(Instance.all.map(\.name)).subtracting(living).map { "\($0) by \(node)" })
            }
            if !decided, Date().timeIntervalSince(begin) > seconds / 2 {
                decided = true
                try await Self.decide(weight, what, scenario)
            }
            try await Task.sleep(for: .milliseconds(50))
        }
        scenario.figure("\(what): \(looks) looks, \(suspicions) suspicions, \(lost.count) held dead")
        scenario.expect(lost.isEmpty, "\(what): declared dead: \(lost.sorted())")
    }

    private static func decide(_ weight: Int, _ what: String, _ scenario: Scenario) async throws {
        try await ApusHost.first.apus("weight", "web/b1", "\(weight)")
        let took = try await eventually("a weight arrives everywhere", within: .seconds(15)) {
            try await together(Instance.all) { try await $0.backend("b1").weight }.allSatisfy { $0 == weight }
        }
        scenario.expect("\(what): override propagation", took: took, within: .seconds(5))
    }
}
