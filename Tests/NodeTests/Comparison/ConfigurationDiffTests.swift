import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Control
@testable import Harness
@testable import Node

@Suite(.sockets) struct ConfigurationDiffTests {
    private static let listener = "listeners: {web: {address: '0.0.0.0:80', pool: p0}}\n"

    private func differences(_ files: [String], limit: Int = 100) throws -> (lines: [String], omitted: Int) {
        var table = SettingsTable()
        for (name, file) in zip(["A", "B", "C"], files) {
            let bytes = BinaryPacker.encode(ConfigurationSummary(try configuration(file)))
            table.add(try #require(BinaryPacker.decode(ConfigurationSummary.self, in: bytes)).entries, of: name)
        }
        let (listed, omitted) = table.differences(limit: limit)
        let lines = listed.map { difference in
            difference.key + difference.values.map { " \($0.configurations.joined())=\($0.text ?? "nil")" }.joined()
        }
        return (lines, omitted)
    }

    @Test func a_missing_item_is_one_difference() throws {
        let files = [
            "p0: {backends: [10.0.0.1:80]}",
            "p0: {backends: [10.0.0.1:80], timeouts: {connect: 1s}}, p1: {backends: [10.0.0.2:80]}",
            "p0: {backends: [10.0.0.1:80]}, p1: {backends: [{address: '10.0.0.2:80', weight: 2}, 10.0.0.3:80]}",
        ].map { Self.listener + "pools: {\($0)}" }
        #expect(
            try differences(files).lines == [
                "pools.p0.timeouts.connect AC=nil B=1s", "pools.p1 A=nil BC=(set)",
                "pools.p1.backends[10.0.0.2:80].weight B=1 C=2", "pools.p1.backends[10.0.0.3:80] B=nil C=10.0.0.3:80",
            ]
        )
        #expect(try differences(files, limit: 1).omitted == 3)
    }

    @Test func one_weight_is_found_among_2000_backends() throws {
        let files = [1, 2].map { weight in
            let pools = (0..<200).map { pool in
                let backends = (1...10).map {
                    "{address: '10.0.\(pool).\($0):80', max_connections: 9, weight: \(pool == 150 && $0 == 3 ? weight : 1)}"
                }
                return "  p\(pool): {backends: [\(backends.joined(separator: ", "))]}\n"
            }
            return Self.listener + "pools:\n" + pools.joined()
        }
        #expect(try differences(files).lines == ["pools.p150.backends[10.0.150.3:80].weight A=1 B=2"])
    }

    @Test(arguments: ["key_file: /key", "insecure: true"])
    func confidential_text_is_hashed_and_compared_only_with_a_cluster_key(security: String) throws {
        let files = ["first", "second"].map {
            "listeners: {web: {address: '0.0.0.0:80', routes: [{respond: {body: \($0)}}]}}\n"
                + "cluster: {address: '127.0.0.1:7946', \(security)}"
        }
        let summaries = try files.map { ConfigurationSummary(try configuration($0)) }
        let hasKey = security.hasPrefix("key_file")
        #expect(!String(decoding: BinaryPacker.encode(summaries[0]), as: UTF8.self).contains("first"))
        #expect((summaries[0].digest != summaries[1].digest) == hasKey)
        #expect(
            try differences(files).lines
                == (hasKey ? ["listeners.web.routes[0].respond.body A=(hidden) B=(hidden)"] : [])
        )
    }

    @Test func the_most_common_configuration_is_named_first() {
        let groups = ConfigurationGroup.groups(of: ["a": 1, "d": 2, "c": 2, "b": 0])
        #expect(groups.map { $0.name + $0.members.joined() } == ["Acd", "Ba", "Cb"])
        #expect([25, 26].map(ConfigurationGroup.name) == ["Z", "A2"])
    }

    @Test func every_member_reports_a_difference_until_a_reload_ends_it() async throws {
        let pools = "pools: {main: {backends: ['127.0.0.1:1']}}"
        try await withCluster(pools: pools) { cluster in
            let nodes = [
                try await cluster.start("a", pools: pools.replacing("backends", with: "algorithm: random, backends")),
                try await cluster.start("b"), try await cluster.start("c"),
            ]
            for node in nodes {
                try await untilLetters(["B", "A", "A"], at: node)
                let diff = try await diff(at: node) { !$0.differences.isEmpty }
                #expect(diff.configurations.map(\.members) == [["b", "c"], ["a"]])
                #expect(diff.differences.map(\.key) == ["pools.main.algorithm"])
                #expect(diff.differences.first?.values.map(\.text) == [nil, "random"])
            }
            #expect(try await nodes[0].admin("/v1/diff").status == 403)
            try await nodes[0].reload(cluster.file(of: "a").replacing("algorithm: random, ", with: ""))
            try await untilLetters(["A", "A", "A"], at: nodes[2])
            #expect(try await diff(at: nodes[2]) { $0.configurations.count == 1 }.differences == [])
        }
    }

    private func diff(at node: RunningNode, until isWanted: (ConfigurationDiff) -> Bool) async throws
        -> ConfigurationDiff
    {
        try await poll(node, "/v1/diff", until: isWanted)
    }

    private func untilLetters(_ letters: [String], at node: RunningNode) async throws {
        let _: [String: [MemberReport]] = try await poll(node, "/v1/members") {
            $0["members"]?.map(\.configuration) == letters
        }
    }

    private func poll<Body: Decodable>(_ node: RunningNode, _ path: String, until isWanted: (Body) -> Bool) async throws
        -> Body
    {
        let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while true {
            let text = try await node.adminAsOwner(path).text
            let body = try JSONDocumentCodec.decode(Body.self, from: Array(text.utf8))
            if isWanted(body) { return body }
            if ContinuousClock.now > deadline { throw WireError.hang("waiting for \(path): \(text)") }
        }
    }
}
