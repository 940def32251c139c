import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct StickySettingsTests {
    private func load(_ pools: [String], listener: String = "pool: p0", rest: String = "") throws -> (
        sticky: [StickySettings], warnings: String
    ) {
        var warnings = ""
        let list = pools.enumerated().map { "p\($0): {\($1)}" }.joined(separator: ", ")
        let configuration = try Configuration.load(
            yaml: "pools: {\(list)}\nlisteners: {web: {address: '0.0.0.0:80', \(listener)}}\n\(rest)",
            file: "apus.yaml",
            checkRegex: { _ in nil },
            warn: { warnings += $0.description }
        )
        return (configuration.pools.compactMap { $0.stickySessions }, warnings)
    }

    private func pool(_ sticky: String = "cookie: {name: s}", port: Int = 1) -> String {
        "backends: ['192.0.2.1:\(port)'], sticky: {\(sticky)}"
    }

    @Test func onFullIsKeptAsWritten() throws {
        let pools = ["cookie: {}", "table: {}", "cookie: {}, on_full: wait", "table: {}, on_full: move"].map {
            pool($0)
        }
        #expect(try load(pools).sticky.map(\.onFull) == [nil, nil, .wait, .move])
    }

    @Test(arguments: [
        ("table: {}, cookie: {}", "", "http", "mutually exclusive"),
        ("table: {key: path}", "", "tcp", "set it to client_ip"),
        ("table: {key: {header: a}}", "", "udp", "set it to client_ip"),
        ("table: {}, key_file: /k", "", "http", "signs cookies"),
        ("table: {}", ", single_active: true, health_check: {}", "tcp", "uses one backend"),
    ])
    func invalidTables(sticky: String, keys: String, transport: String, message: String) {
        let error = #expect(throws: (any Error).self) {
            try load([pool(sticky) + keys], listener: "pool: p0, protocol: \(transport)")
        }
        #expect(String(describing: error).contains(message))
    }

    @Test func anInsecureClusterSharesNoTable() throws {
        let cluster = "cluster: {address: '127.0.0.1:7946', insecure: true}"
        #expect(try load([pool("table: {}")], rest: cluster).warnings.contains("is not shared"))
    }

    @Test func siblingsHaveTheSameCookieKeysAndABackendInCommon() throws {
        let others = [
            pool(port: 2), pool("cookie: {}"), pool("cookie: {name: s}, key_file: /k"), pool("app_cookie: {name: s}"),
        ]
        let sticky = try load(others + Array(repeating: pool(), count: 10)).sticky
        #expect(sticky.map(\.siblings.count) == [0, 0, 0, 0] + Array(repeating: 8, count: 10))
    }

    @Test func poolsThatOverwriteACookieGetAWarning() throws {
        func warnings(_ others: [String], match: String = "path_prefix: /a") throws -> String {
            let routes = others.indices.map { "{match: {\(match)\($0)}, pool: p\($0 + 1)}, " }.joined()
            return try load([pool()] + others, listener: "routes: [\(routes){pool: p0}]").warnings
        }
        #expect(try warnings([pool(port: 2)]).contains("backend names differ"))
        #expect(try warnings([pool("cookie: {name: s}, key_file: /k")]).contains("'key_file' differs"))
        #expect(try warnings(Array(repeating: pool(), count: 9)).contains("more than 9 pools"))
        #expect(try warnings(Array(repeating: pool(), count: 8)) == "")
        #expect(try warnings([pool("cookie: {name: s, path: /a0}", port: 2)]) == "")
        #expect(try warnings([pool(port: 2)], match: "host: site") == "")
    }
}
