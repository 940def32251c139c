import Foundation
import Scene
import Testing

extension Scenarios {
    /// `apus weight` through one node: the split follows on all hosts within 500 ms, and is right within 3 %.
    @Test(.scenario(.weight), .enabled(if: ScenarioName.weight.isChosen), .timeLimit(.minutes(2)))
    func weight() async throws {
        let scenario = Scenario.current
        let host = ApusHost.second
        var (began, decided) = (Date(), Date())
        let result = try await scenario.under(rate: 300, "paths=/split", title: "weight 4 for b1") { load in
            try await load.wait(forMore: 900)
            began = Date()
            async let command = host.apus("weight", "split/b1", "4")
            try await eventually("host2-1 has the weight", within: .seconds(5), every: .milliseconds(5)) {
                try await host.instance(1).backend("b1", of: "split").weight == 4
            }
            decided = scenario.record.mark("weight 4")
            try await eventually("all nodes have the weight", within: .seconds(5)) {
                try await together(Instance.all) { try await $0.backend("b1", of: "split").weight }
                    .allSatisfy { $0 == 4 }
            }
            _ = try await command
            try await load.wait(forMore: 2_400)
        }
        let took = try await Decision.wayToAll("pool=split weight=4", since: began)
        scenario.expect("weight propagation", took: took, within: .milliseconds(500))
        scenario.expect(result.failures.isEmpty, result.failureText)
        let thirds = ["b1": 1 / 3.0, "b2": 1 / 3.0, "b3": 1 / 3.0]
        let shifted = ["b1": 4 / 6.0, "b2": 1 / 6.0, "b3": 1 / 6.0]
        for host in ApusHost.all {
            let own = LoadResult(requests: result.requests.filter { $0.peer == host.backendsAddress })
            Self.expect(own.between(nil, decided), thirds, "\(host.container) before", scenario)
            Self.expect(own.between(decided.addingTimeInterval(0.5)), shifted, "\(host.container) after", scenario)
        }
    }

    private static func expect(_ part: LoadResult, _ wanted: [String: Double], _ what: String, _ scenario: Scenario) {
        let shares = part.shares()
        let off = wanted.map { abs((shares[$0.key] ?? 0) - $0.value) }.max() ?? 1
        let text = wanted.keys.sorted().map { percent(shares[$0] ?? 0) }.joined(separator: " / ")
        scenario.figure("\(what): \(text) of \(part.answered)")
        scenario.expect(off <= 0.03, "\(what): \(text) is \(percent(off)) off")
        scenario.expect(part.answered >= 200, "\(what): only \(part.answered) requests")
    }
}
