import Foundation
import Scene
import Testing

extension Scenarios {
    /// Host 3 joins with host 2's name: both serve, host 2 keeps its member names, and both log the conflict.
    @Test(.scenario(.clone), .enabled(if: ScenarioName.clone.isChosen), .timeLimit(.minutes(3)))
    func clone() async throws {
        let scenario = Scenario.current
        let (original, clone) = (ApusHost.second, ApusHost.third)
        var joined = Date()
        let result = try await scenario.under(rate: 200, title: "host 3 is a clone of host 2") { load in
            try await load.wait(forMore: 200)
            let since = scenario.record.mark("host 3 ends")
            try await clone.rejoin { try await $0.shell("hostname \(original.container)") }
            scenario.record.mark("its clone joins")
            let took = try await eventually("host1 knows both", within: .seconds(20), Self.areBothKnown)
            scenario.figure("both had names \(Scenario.text(took)) after the clone's start")
            try await eventually("HAProxy uses three hosts", within: .seconds(20)) { try await Front.up().count == 3 }
            joined = scenario.record.mark("in use")
            try await load.wait(forMore: 600)
            let isKnown = try await Self.areBothKnown()
            scenario.expect(isKnown, "the names have changed since")
            try await Self.expectTold(by: original, and: clone, since: since, scenario)
            let downs = try await Front.downs(of: original, since: since)
            scenario.expect(downs.isEmpty, "HAProxy took \(original.container) out: \(downs.map(\.why))")
        }
        scenario.expect(result.failures.isEmpty, result.failureText)
        let served = result.between(joined).hosts
        scenario.expect(served.count == 3, "only \(served.sorted()) served with the clone")
    }

    /// Whether host 1 has the nodes of host 2 under their names and those of host 3 under others, all alive and ready.
    @Sendable private static func areBothKnown() async throws -> Bool {
        let members = try await ApusHost.first.instance(1).members().filter { $0.state == "alive" && $0.ready }
        // The name gets the first free number, which is higher if an earlier clone is still remembered.
        let places = members.map { member in
            let parts = member.name.split(separator: "~")
            return "\(parts[0])\(parts.count > 1 ? "~N" : "") at \(member.address.prefix { $0 != ":" })"
        }
        let expected = ApusHost.second.instances.flatMap { node in
            ["\(node) at \(ApusHost.second.gossipAddress)", "\(node)~N at \(ApusHost.third.gossipAddress)"]
        }
        guard Set(places).isSuperset(of: expected), members.count == Instance.all.count else {
            throw SceneError("it knows \(places.sorted())")
        }
        return true
    }

    /// Checks that both hosts log the name conflict for each of their nodes.
    private static func expectTold(
        by original: ApusHost,
        and clone: ApusHost,
        since: Date,
        _ scenario: Scenario
    ) async throws {
        let (kept, taken) = try await (original.journal(since: since), clone.journal(since: since))
        for node in original.instances {
            let isKept = kept.contains {
                $0.contains("another node started with this node's name") && $0.hasSuffix("name=\(node)")
            }
            scenario.expect(isKept, "\(original.container) does not log that another node has the name \(node)")
            let isTaken = taken.contains {
                $0.contains("joining under a different name") && $0.contains(" name=\(node) taken=\(node)~")
            }
            scenario.expect(isTaken, "its clone does not log that its \(node) takes part under another name")
        }
    }
}
