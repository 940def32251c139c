import Foundation
import Scene
import Testing

extension Scenarios {
    /// Apus is the hosts' front: when a host stops, no request fails; when one is killed, no more fail than with HAProxy.
    @Test(.scenario(.ownFront), .enabled(if: ScenarioName.ownFront.isChosen), .timeLimit(.minutes(3)))
    func ownFront() async throws {
        let scenario = Scenario.current
        try await eventually("it uses all hosts", within: .seconds(10)) { try await Front.ownUp().count == 3 }
        let client = try await Self.echo([:], by: Front.ownAddress)["x-forwarded-for"] ?? "nobody"
        scenario.expect(client == Front.clientAddress, "hosts see the client address as \(client)")

        var killing = Date()
        var givenUp = Date()
        let address = Front.ownAddress + ":80"
        let result = try await scenario.under(rate: 200, "timeout=5", title: "Apus in front", to: address) { load in
            try await load.wait(forMore: 300)
            scenario.record.mark("host3 ends")
            try await Self.endInOrder([.third])
            try await load.wait(forMore: 300)
            killing = scenario.record.mark("docker kill host2")
            async let killed = Docker.kill(ApusHost.second.container)
            try await eventually("it uses host1 alone", within: .seconds(20)) { try await Front.ownUp() == ["host1"] }
            let noticed = scenario.record.mark("noticed")
            let took = Duration.seconds(noticed.timeIntervalSince(try await killed))
            scenario.expect("Apus's detection of a killed host", took: took, within: .seconds(5))
            try await eventually("host1 declares host2-1 and host2-2 dead", within: .seconds(20)) {
                let states = try await [Self.state(of: "host2-1"), Self.state(of: "host2-2")]
                return states == ["dead", "dead"]
            }
            givenUp = scenario.record.mark("given up")
            try await load.wait(forMore: 600)
        }
        // Connections close when the processes die, which is before Docker reports the exit.
        let early = LoadResult(requests: result.failures.filter { $0.end < killing })
        scenario.expect(early.failures.isEmpty, "before the kill: \(early.failureText)")
        Self.expectLimited(result, until: givenUp, scenario)
    }
}
