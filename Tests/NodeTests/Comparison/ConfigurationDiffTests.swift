import ApusConfiguration
import Base
import Gossip
import TestTraits
import Testing

@testable import Control
@testable import Harness
@testable import Node

@Suite(.sockets) struct ConfigurationDiffTests {
    private static let listener = "listeners: {web: {address: '0.0.0.0:80', pool: p0}}\n"

    /// Returns the text of a key file with one key for each number.
    private static func keyFile(_ numbers: UInt8...) -> String {
        numbers.map { Base64.encodedString(of: Array($0..<$0 + 32)) + "\n" }.joined()
    }

    private static func file(routes: [String], listener: String = "", security: String = "key_file: /key") -> String {
        "listeners: {web: {address: '0.0.0.0:80', \(listener)routes: [\(routes.joined(separator: ", "))]}}\n"
            + "pools: {p0: {backends: [10.0.0.1:80]}}\ncluster: {address: '127.0.0.1:7946', \(security)}"
    }

    private static func site(_ name: String, status: Int = 200) -> String {
        "{match: {host: \(name)}, respond: {status: \(status)}}"
    }

    private static func route(token: String) -> String {
        "{pool: p0, request_headers: {set: {Authorization: \(token)}}}"
    }

    /// Returns what a member with this file and these keys sends when it is asked for its entries.
    private func response(_ file: String, keyFile: String? = Self.keyFile(1)) throws -> [UInt8] {
        let keys = try keyFile.map { try ClusterKeyFile.parse(Array($0.utf8), fileName: "keys") }
        let query = ConfigurationQuery(wantsEntries: true, keyID: keys?.sealingKey.id.rawValue ?? 0)
        return BinaryPacker.encode(query.response(from: ConfigurationSummary(try configuration(file)), keys: keys))
    }

    /// Compares files; the configuration named `older` responds as 0.7.0 does, without hashes of secrets.
    private func differences(_ files: [String], limit: Int = 100, older: String? = nil) throws
        -> (lines: [String], omitted: Int)
    {
        let columns = try zip(["A", "B", "C"], files).map { name, file in
            let bytes =
                try name == older ? BinaryPacker.encode(ConfigurationSummary(configuration(file))) : response(file)
            let decoded = try #require(BinaryPacker.decode(ConfigurationQuery.Response.self, in: bytes))
            return SettingsColumn(name: name, decoded)
        }
        let (listed, omitted) = SettingsTable(columns).differences(limit: limit)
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
                == (hasKey ? ["listeners.web.routes[all].respond.body A=(hidden) B=(hidden)"] : [])
        )
    }

    @Test func a_missing_route_does_not_shift_the_others() throws {
        let sites = (0..<20).map { Self.site("s\($0).test") }
        let other = sites[1..<19] + [Self.site("s19.test", status: 404)]
        #expect(
            try differences([Self.file(routes: sites), Self.file(routes: Array(other))], older: "B").lines == [
                "listeners.web.routes[host: s0.test] A=(set) B=nil",
                "listeners.web.routes[host: s19.test].respond.status A=200 B=404",
            ]
        )
    }

    @Test(arguments: ["x-tenant", "x-api-key"])
    func routes_with_hidden_conditions_are_told_apart(header: String) throws {
        let files = [["t1", "t2", "t3"], ["t1", "t3"]].map { tenants in
            Self.file(routes: tenants.map { "{match: {headers: {\(header): {exact: \($0)}}}, pool: p0}" })
        }
        #expect(try differences(files).lines == ["listeners.web.routes[headers: (hidden) #2] A=(set) B=nil"])
    }

    @Test func a_missing_item_of_another_list_does_not_shift_the_others() throws {
        let files = [[1, 2, 3], [2, 3], [1, 2, 3]].map { counts in
            let limits = counts.map { "{requests: \($0), per: \($0)s}" }.joined(separator: ", ")
            return Self.file(routes: ["{pool: p0}"], listener: "rate_limit: [\(limits)], ")
        }
        #expect(try differences(files).lines == ["listeners.web.rate_limit[0] AC=(set) B=nil"])
    }

    @Test(arguments: [
        ("bcda", ["[host: a] A=before routes[host: b] B=after routes[host: b]"]),
        ("dabc", ["[host: d] A=after routes[host: a] B=before routes[host: a]"]),
        ("bdc", ["[host: a] A=(set) B=nil", "[host: c] A=before routes[host: d] B=after routes[host: d]"]),
        ("abcd", []),
    ])
    func a_moved_route_is_one_difference(order: String, lines: [String]) throws {
        let files = ["abcd", order].map { Self.file(routes: $0.map { Self.site("\($0)") }) }
        #expect(try differences(files).lines == lines.map { "listeners.web.routes" + $0 })
    }

    @Test func secrets_differ_only_if_both_are_known() throws {
        let files = ["first", "second", "first"].map { Self.file(routes: [Self.route(token: $0)]) }
        let key = "listeners.web.routes[all].request_headers.set"
        #expect(try differences(files).lines == ["\(key) AC=(hidden) B=(hidden)"])
        #expect(try differences(files, older: "C").lines == ["\(key) A=(hidden) B=(hidden)"])
        #expect(try differences(files, older: "B").lines == [])
    }

    @Test func a_secret_affects_a_response_only_through_the_cluster_key() throws {
        let files = ["first", "second"].map { Self.file(routes: [Self.route(token: $0)], security: "insecure: true") }
        #expect(try response(files[0], keyFile: nil) == response(files[1], keyFile: nil))

        let hashes = try [Self.keyFile(1), Self.keyFile(2)].map {
            let bytes = try response(Self.file(routes: [Self.route(token: "first")]), keyFile: $0)
            return BinaryPacker.decode(ConfigurationQuery.Response.self, in: bytes)?.secrets?.entries.map(\.hash)
        }
        #expect(hashes[0]?.count == 1 && hashes[0] != hashes[1])
    }

    @Test func unknown_secrets_divide_no_group() {
        let group = ConfigurationGroup(name: "A", digest: 1, members: ["a", "b", "c"])
        func names(_ secrets: [String: UInt64]) -> [String] {
            group.divided(bySecrets: secrets).map { $0.name + $0.members.joined() }
        }
        #expect(names([:]) == ["Aabc"] && names(["a": 1, "b": 1, "x": 2]) == ["Aabc"])
        #expect(names(["a": 1, "c": 2]) == ["A.1a", "A.2c", "Ab"])
    }

    @Test func members_compare_secrets_during_a_key_rotation() async throws {
        let listener = "routes: [\(Self.route(token: "first"))]"
        try await withCluster(pools: "pools: {p0: {backends: ['127.0.0.1:1']}}", listener: listener) { cluster in
            let paths = try [cluster.write("a.key", Self.keyFile(1, 2)), cluster.write("b.key", Self.keyFile(2, 1))]
            let nodes = [
                try await cluster.start("a", keys: "key_file: \(paths[0])"),
                try await cluster.start("b", keys: "key_file: \(paths[1])"),
            ]
            for node in nodes {
                _ = try await diff(at: node) {
                    $0.configurations.map(\.members) == [["a", "b"]] && $0.membersWithUnknownSecrets == nil
                }
            }

            try await nodes[1].reload(cluster.file(of: "b").replacing("first", with: "second"))
            for node in nodes {
                let diff = try await diff(at: node) { !$0.differences.isEmpty }
                #expect(diff.configurations.map(\.name) == ["A.1", "A.2"])
                #expect(diff.differences.flatMap(\.values).map(\.text) == ["(hidden)", "(hidden)"])
            }
        }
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
