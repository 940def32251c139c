import Base
import Glibc
import HTTPWire
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import ClientLimits
@testable import ConfigurationReader
@testable import Routing

@Suite struct CompiledVariableMapsTests {
    /// Compiles maps from configuration lines.
    private func maps(_ lines: String) throws -> VariableMapEvaluator {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: ["192.0.2.9:1"]}}
            maps:
            \(lines)
            """
        let configuration = try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }
        let maps = try configuration.maps.compactMap { map in
            CompiledVariableMap(
                map,
                tables: try map.tables.map { try VariableMapTable($0, ignoresCase: map.ignoresCase) }
            )
        }
        return VariableMapEvaluator(try #require(CompiledVariableMaps(maps)), budget: RuleMatchingCPUBudget())
    }

    private func text(
        _ template: String,
        for context: TemplateEscapingContext = .text,
        by maps: VariableMapEvaluator,
        path: String = "/",
        client: String = "192.0.2.1"
    ) throws -> String {
        let compiled = try #require(CompiledTemplate(template, for: context))
        let text = Sample.withRequest(line: "GET \(path) HTTP/1.1") { parser, bytes in
            let client = EffectiveClientInfo(address: IPAddress(client), port: 1)
            return compiled.render(
                using: TemplateVariableResolver(request: RequestView(parser, bytes, client: client, maps: maps))
            )
        }
        return try #require(text)
    }

    @Test func tables_are_searched_in_order_and_values_are_expanded() throws {
        let maps = try self.maps(
            """
              new:
                key: "${path}"
                exact: {/old: /new, "/a b": "/${client_ip}"}
                prefix: {/old: /other}
                regex: {"^/user/([0-9]+)": "/u?id=${1}"}
                default: "${map:where}"
              where: {key: "${client_ip}", networks: {192.0.2.0/24: near}, default: ""}
            """
        )
        func found(_ path: String, _ client: String = "192.0.2.1") throws -> String {
            try self.text("${map:new|none}", by: maps, path: path, client: client)
        }
        let paths = ["/old", "/old/x", "/user/12/x", "/%6fld", "/a%20b", "/"]
        #expect(try paths.map { try found($0) } == ["/new", "/other", "/u?id=12", "/new", "/192.0.2.1", "near"])
        #expect(try found("/", "198.51.100.1") == "none")
    }

    @Test func only_request_values_are_escaped() throws {
        let maps = try self.maps(
            #"""
              target:
                key: "${path}"
                exact: {/a: "https://other.example/x?y=1", /b: "/é"}
                regex: {"^/go/(.*)": "https://other.example/${1}"}
            """#
        )
        func location(_ path: String) throws -> String {
            try self.text("${map:target}", for: .uri, by: maps, path: path)
        }
        #expect(try location("/a") == "https://other.example/x?y=1")
        #expect(try location("/b") == "/%C3%A9")
        #expect(try location("/go/a%20b%3C?x") == "https://other.example/a%20b%3C")
        #expect(try location("/go/group%2fname;v=1/b:c@d") == "https://other.example/group%2fname;v=1/b:c@d")
        // The same key, spelled differently by another request.
        #expect(try location("/go/group/name/b:c@d") == "https://other.example/group/name/b:c@d")
        #expect(try self.text("/x${map:target}", for: .markup, by: maps, path: "/go/%3Cb%3E").hasSuffix("/&lt;b&gt;"))
    }

    /// Routes, templates and limits look up the same key within one request.
    @Test func regex_lookups_are_cached_per_key() throws {
        let maps = try self.maps(#"      new: {key: "${path}", regex: {"^/user/([0-9]+)": "/u/${1}"}, default: none}"#)
        #expect(try self.text("${map:new}", by: maps, path: "/user/12") == "/u/12")
        // Exhaust the budget so that only a cached result can succeed.
        maps.budget.reset(usedNanoseconds: 1 << 40)
        #expect(try self.text("${map:new}", by: maps, path: "/user/12") == "/u/12")
        #expect(!maps.budget.isRouteMatchAborted)
        #expect(try self.text("${map:new}", by: maps, path: "/user/13") == "none")
        #expect(maps.budget.isRouteMatchAborted)
        maps.budget.reset()
        #expect(try self.text("${map:new}", by: maps, path: "/user/13") == "/u/13")
    }

    @Test func a_reloaded_file_takes_effect_immediately() throws {
        let directory = try TemporaryDirectory()
        func write(_ line: String) throws {
            let file = try #require(fopen(directory.file("map"), "w"))
            fputs(line, file)
            fclose(file)
        }
        try write("^/a one")
        let source = VariableMapDefinition.Table(kind: .regex, source: .file(directory.file("map")))
        let table = try VariableMapTable(source, ignoresCase: false)
        let map = try #require(
            CompiledVariableMap(
                VariableMapDefinition(name: "m", keyTemplate: "${path}", tables: [source]),
                tables: [table]
            )
        )
        let maps = VariableMapEvaluator(try #require(CompiledVariableMaps([map])), budget: RuleMatchingCPUBudget())
        #expect(try self.text("${map:m}", by: maps, path: "/a") == "one")
        try write("^/a two")
        try table.load()
        #expect(try self.text("${map:m}", by: maps, path: "/a") == "two")
    }

    @Test func a_key_that_a_map_leaves_empty_is_not_limited() throws {
        let maps = try self.maps(
            """
              counted: {key: "${client_ip}", networks: {10.0.0.0/8: ""}, default: "${client_ip}"}
            """
        )
        let key = LimitKeyExtractor(.template("${map:counted}"))
        let keys = try ["10.1.2.3", "192.0.2.1", "192.0.2.2"].map { address in
            let client = EffectiveClientInfo(address: IPAddress(address), port: 1)
            return try #require(
                Sample.withRequest { key.keyHash(of: RequestView($0, $1, client: client, maps: maps)) }
            )
        }
        #expect(keys[0] == nil && keys[1] != nil && keys[2] != nil && keys[1] != keys[2])
        // A client that makes the lookup too expensive is still limited.
        maps.budget.isRouteMatchAborted = true
        let client = EffectiveClientInfo(address: IPAddress("10.1.2.3"), port: 1)
        let found = Sample.withRequest { key.keyHash(of: RequestView($0, $1, client: client, maps: maps)) }
        #expect(found == HashKeySource.clientAddressHashKey(client.address))
    }
}
