import ApusConfiguration
import ConfigurationReader
import TestTraits
import Testing

/// Checks that the limits in apus.yaml(5) match those enforced.
@Suite("The limits in the manual page of the configuration", .sockets, DedicatedThreadsTrait.cpuBound)
struct LimitManualTests {
    /// A documented limit, and a generator for a configuration with a given count.
    struct Limit: CustomTestStringConvertible, Sendable {
        var testDescription: String
        var file: @Sendable (Int) -> String

        init(_ name: String, _ file: @escaping @Sendable (Int) -> String) {
            testDescription = name
            self.file = file
        }
    }

    private static let listener = "listeners: {web: {address: \"127.0.0.1:1\", pool: a}}\n"
    private static let pool = "pools: {a: {backends: [\"10.0.0.1:80\"]}}\n"

    private static func list(_ count: Int, _ element: (Int) -> String) -> String {
        (1...count).map(element).joined(separator: ", ")
    }

    /// A file with these keys of the listener.
    private static func web(_ keys: String) -> String {
        "\(pool)listeners: {web: {address: \"127.0.0.1:1\", \(keys)}}\n"
    }

    /// A file with these keys of a route.
    private static func route(_ keys: String) -> String { web("routes: [{\(keys)}]") }

    private static let limits = [
        Limit("listeners") { count in
            pool + "listeners: {\(list(count) { "l\($0): {address: \"127.0.0.1:\($0)\", pool: a}" })}\n"
        },
        Limit("pools") { count in
            listener + "pools: {a: {backends: x:1}, \(list(count - 1) { "p\($0): {backends: x:1}" })}\n"
        },
        Limit("backends of a pool") { count in listener + "pools: {a: {backends: [\(list(count) { "x\($0):1" })]}}\n" },
        Limit("routes of a listener") { count in web("routes: [\(list(count) { "{match: {path: /\($0)}, pool: a}" })]")
        },
        Limit("routes of a UDP listener") { count in
            web("protocol: udp, routes: [\(list(count) { "{match: {client: 10.0.0.\($0 % 256)}, pool: a}" })]")
        },
        Limit("hosts of a route") { count in route("match: {host: [\(list(count) { "x\($0)" })]}, pool: a") },
        Limit("methods of a route") { count in route("match: {methods: [\(list(count) { "X\($0)" })]}, pool: a") },
        Limit("header conditions of a route") { count in
            route("match: {headers: {\(list(count) { "x\($0): a" })}}, pool: a")
        },
        Limit("media types that are compressed") { count in
            web("pool: a, compression: {types: [\(list(count) { "x/t\($0)" })]}")
        },
        Limit("entries of a rewrite_back mapping") { count in
            web("pool: a, rewrite_back: {locations: {\(list(count) { "/a\($0): /b" })}}")
        },
        Limit("pools of a route") { count in
            listener.replacing("pool: a", with: "routes: {pools: [\(list(count) { "{pool: p\($0)}" })]}")
                + "pools: {\(list(count) { "p\($0): {backends: x:1}" })}\n"
        },
        Limit("certificates of a listener") { count in
            web("pool: a, tls: {certificates: [\(list(count) { "/c\($0)" })]}")
        },
        Limit("ACME names of a listener") { count in
            web("pool: a, tls: {auto: [\(list(count) { "n\($0).test" })]}")
                + "certificates: {dns: {exec: /hook}}\n"
        },
        Limit("networks of a list") { count in
            web("pool: a, trusted_proxies: [\(list(count) { "10.0.\($0 / 256).\($0 % 256)" })]")
        },
        Limit("members to join") { count in
            listener + pool + "cluster: {insecure: true, join: [\(list(count) { "x\($0):1" })]}\n"
        },
        Limit("name servers") { count in
            listener + pool + "resolver: {servers: [\(list(count) { "10.0.0.\($0)" })]}\n"
        },
        Limit("headers that are set") { count in
            route("pool: a, request_headers: {set: {\(list(count) { "x\($0): a" })}}")
        },
        Limit("values of a header") { count in
            route("pool: a, request_headers: {set: {x: [\(list(count) { "a\($0)" })]}}")
        },
        Limit("bytes of a value or regex") { count in
            route("pool: a, match: {path_regex: \(String(repeating: "x", count: count))}")
        },
        Limit("variables in a template") { count in
            route("respond: {body: \"\(String(repeating: "${host}", count: count))\"}")
        },
        Limit("steps of a JSON pointer") { count in
            let pointer = String(repeating: "/a", count: count)
            return route("pool: a, match: {body: {json_pointer: \(pointer), present: true}}")
        },
        Limit("bytes that a check sends or expects") { count in
            listener + "pools: {a: {backends: x:1, health_check: {expect: \(String(repeating: "x", count: count))}}}\n"
        },
        Limit("levels of nesting") { count in
            listener + pool
                + "x-a: \(String(repeating: "[", count: count - 1))\(String(repeating: "]", count: count - 1))\n"
        },
        Limit("values expanded from YAML aliases per file") { count in
            // A list of 999 elements has 1000 values.
            let references = list(count / 1_000) { _ in "*a" } + (count.isMultiple(of: 1_000) ? "" : ", *b")
            return listener + pool + "x-a: &a [\(list(999) { "\($0)" })]\nx-b: &b 1\nx-c: [\(references)]\n"
        },
    ]

    @Test("each limit is accepted, and one more is rejected", arguments: limits)
    func limit(_ limit: Limit) throws {
        let row = ".It \(limit.testDescription) Ta "
        let lines = try Manual.text(of: "apus.yaml.5").split(separator: "\n")
        let number = try #require(lines.first { $0.hasPrefix(row) }.flatMap { Int($0.dropFirst(row.count)) })
        #expect(errors(in: limit.file(number)) == [])
        #expect(errors(in: limit.file(number + 1)).count == 1)
    }

    private func errors(in yaml: String) -> [String] {
        do throws(ConfigurationErrors) {
            _ = try Configuration.load(yaml: yaml, file: "") { _ in nil }
            return []
        } catch {
            return error.errors.map(\.description)
        }
    }
}
