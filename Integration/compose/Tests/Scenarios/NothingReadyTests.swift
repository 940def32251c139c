import Foundation
import Scene
import Testing

extension Scenarios {
    /// No host is ready, as a critical pool is down; then all backends of a pool that is not critical are down.
    @Test(.scenario(.nothingReady), .enabled(if: ScenarioName.nothingReady.isChosen), .timeLimit(.minutes(3)))
    func nothingReady() async throws {
        let scenario = Scenario.current
        try await Self.criticalPoolDown(scenario)
        try await Self.ordinaryPoolDown(scenario)
    }

    /// All nodes become unready; the L4 load balancer has no host left, and ends its clients' connections at once.
    private static func criticalPoolDown(_ scenario: Scenario) async throws {
        let vital = Array(Backend.programs.suffix(2))
        var out = Date()
        var back = Date()
        let result = try await scenario.under(rate: 50, "renew=1", title: "the critical pool is down") { load in
            scenario.record.mark("critical pool down")
            let begin = ContinuousClock.now
            try await together(vital) { try await $0.tell("ok", vital: false) }
            try await eventually("HAProxy uses no host", within: .seconds(15)) { try await Front.up().isEmpty }
            out = scenario.record.mark("no host ready")
            scenario.expect("no host in use", took: ContinuousClock.now - begin, within: .seconds(5))
            for host in ApusHost.all {
                let readiness = await host.readiness()
                scenario.expect(readiness == 503, "\(host.container) returns \(readiness) on its health socket")
            }
            try await load.wait(forMore: 100)
            back = scenario.record.mark("critical pool up")
            let healed = ContinuousClock.now
            try await together(vital) { try await $0.tell("ok") }
            try await eventually("HAProxy uses all", within: .seconds(15)) { try await Front.up().count == 3 }
            scenario.expect("all hosts in use again", took: ContinuousClock.now - healed, within: .seconds(5))
            scenario.record.mark("in use")
            try await load.wait(forMore: 100)
        }
        let during = result.between(out, back)
        let last = during.requests.map(\.took).max() ?? 0
        scenario.figure("clients then: \(during.text), each within \(Int(last * 1_000)) ms")
        scenario.expect(during.answered == 0, "\(during.answered) requests were answered with no host ready")
        scenario.expect(last < 2, "a client waited \(last) s for nothing")
        let odd = during.failures.filter { $0.outcome.hasPrefix("status") || $0.outcome == "timeout" }
        scenario.expect(odd.isEmpty, "clients got \(LoadResult(requests: odd).failureText)")
        let later = result.between(back.addingTimeInterval(5))
        scenario.expect(later.failures.isEmpty, "after the return: \(later.failureText)")
    }

    /// Nodes stay ready and return 503 with the reason, since other hosts could do no better.
    private static func ordinaryPoolDown(_ scenario: Scenario) async throws {
        var down = Date()
        let result = try await scenario.under(rate: 50, title: "all backends of the pool web are down") { load in
            try await together(Backend.programs) { try await $0.tell("unready") }
            try await Docker.stop(Backend.nginx.map(\.container))
            try await eventually("all nodes see all of web down", within: .seconds(15)) {
                try await together(Instance.all) { try await $0.pools() }
                    .allSatisfy { $0.filter { $0.name == "web" }.flatMap(\.backends).allSatisfy { $0.state == "down" } }
            }
            down = scenario.record.mark("all down")
            try await load.wait(forMore: 250)
            let up = try await Front.up()
            scenario.expect(up.count == 3, "HAProxy uses \(up.sorted()) alone")
        }
        // A node keeps trying a backend that other members report as down until two local checks have failed.
        let settled = down.addingTimeInterval(3)
        let (early, late) = (result.between(down, settled), result.between(settled))
        for (time, codes) in [(early, ["502", "503", "504"]), (late, ["503"])] {
            let said = Set(time.failures.map(\.outcome))
            scenario.expect(time.answered == 0, "\(time.answered) requests were answered with all backends down")
            let honest = said.allSatisfy { said in
                codes.contains { said.hasPrefix("status \($0) (") } && said.contains("error=")
            }
            scenario.expect(honest && !said.isEmpty, "clients got \(said.sorted()), not \(codes) with Proxy-Status")
        }
    }
}
