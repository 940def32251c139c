import FoundationEssentials
import TestTraits
import Testing

@testable import Harness

/// Tests `/v1/cluster`.
@Suite("Cluster overview", .sockets)
struct ClusterOverviewTests {
    private struct OverviewBody: Decodable {
        struct Traffic: Decodable {
            var requestsPerSecond: Double
            var p99Seconds: Double?
        }

        struct Backend: Decodable {
            var name: String
            var state: String
            var traffic: Traffic
        }

        struct Pool: Decodable {
            var traffic: Traffic
            var backends: [Backend]?
        }

        struct Route: Decodable {
            var match: String
            var traffic: Traffic
        }

        struct Listener: Decodable { var routes: [Route] }

        var silent: [String]
        var traffic: Traffic
        var pools: [Pool]
        var listeners: [Listener]
    }

    /// Sends traffic until a node's overview matches.
    private func sendRequest(
        _ node: RunningNode,
        _ query: String,
        with nodes: [RunningNode],
        until isWanted: (OverviewBody) -> Bool
    ) async throws -> OverviewBody {
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while true {
            for node in nodes { #expect(try node.get().status == 200) }
            let text = try await node.admin("/v1/cluster\(query)").text
            let response = try decoder.decode(OverviewBody.self, from: Data(text.utf8))
            if isWanted(response) { return response }
            if ContinuousClock.now > deadline { throw WireError.hang("waiting for numbers: \(text)") }
        }
    }

    @Test("traffic is summed over all nodes, or limited to the requested member")
    func sum() async throws {
        let backends = [try Backend.responding(), try Backend.responding()]
        let pools = """
            pools:
              main: {backends: ["\(backends[0].address)", "\(backends[1].address)"]}
            """
        try await withCluster(pools: pools, stopping: backends) { cluster in
            let nodes = [try await cluster.start("one"), try await cluster.start("two")]
            for node in nodes { try await node.untilAlive("one", "two") }
            // Only the second node has traffic, so the first must get it from the second's report.
            let seen = try await sendRequest(nodes[0], "", with: [nodes[1]]) { response in
                response.silent.isEmpty
                    && response.pools[0].backends?.allSatisfy { $0.traffic.requestsPerSecond > 0 } == true
            }
            #expect(seen.traffic.requestsPerSecond > 0 && seen.traffic.p99Seconds != nil)
            #expect(seen.pools[0].backends?.map(\.state) == ["up", "up"])
            #expect(seen.listeners[0].routes.map(\.match) == ["all"])
            #expect(seen.listeners[0].routes[0].traffic.requestsPerSecond > 0)
            let own = try await sendRequest(nodes[0], "?member=one&pool=", with: []) { _ in true }
            #expect(own.traffic.requestsPerSecond == 0 && own.pools[0].backends == nil)
            let other = try await sendRequest(nodes[0], "?member=two", with: [nodes[1]]) {
                $0.traffic.requestsPerSecond > 0
            }
            #expect(other.silent.isEmpty)
            #expect(try await nodes[0].admin("/v1/cluster?member=three").status == 404)
            let history = try await nodes[0].admin("/v1/cluster/history")
            #expect(history.status == 200 && history.text.contains(#""step_seconds":5"#))
        }
    }
}
