import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import EventLoops
@testable import Proxy

/// A simulated node with a cached route, whose clients and backends a test scripts.
final class CachedSite {
    let harness: ProxyHarness

    init(
        _ route: String = "",
        pool: String = "",
        listener: String = "",
        _ edit: (inout Configuration) -> Void = { _ in }
    ) throws {
        var configuration = try Self.configuration(route, pool: pool, listener: listener)
        edit(&configuration)
        harness = try ProxyHarness(configuration)
    }

    deinit { harness.end() }

    static func configuration(
        _ route: String,
        pool: String = "",
        listener: String = "",
        before: String = "",
        port: Int = 1
    ) throws
        -> Configuration
    {
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                cache: {ttl: 1s, stale_if_error: 1m}
                trusted_proxies: [192.0.2.1]
                trusted_headers: [x-forwarded-host, forwarded]
                \(listener)
                routes: [\(before){match: {path: /edit}, pool: other, cache: off}, {pool: main\(route)}]
            pools:
              main: {backends: ["192.0.2.9:\(port)"], keepalive: 0, passive_health: off\(pool)}
              other: {backends: ["192.0.2.9:2"], keepalive: 0}
            """
        return try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }
    }

    /// The number of requests that wait for a backend to accept them.
    var fetches: Int { harness.connector.pendingConnects.count }

    @discardableResult
    func send(_ lines: String = "", to start: String = "GET /", host: String = "a") throws -> FakeConnection {
        let client = try harness.client()
        client.send("\(start) HTTP/1.1\r\nHost: \(host)\r\n\(lines)\r\n")
        harness.settle()
        return client
    }

    @discardableResult
    func reply(parts: String...) throws -> FakeConnection {
        let backend = try #require(try harness.accept())
        for part in parts { backend.send(part) }
        harness.settle()
        return backend
    }

    @discardableResult
    func respond(_ lines: String = "", status: Int = 200, body: String = "page") throws -> FakeConnection {
        try reply(
            parts:
                "HTTP/1.1 \(status) X\r\nConnection: close\r\n\(lines)Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
        )
    }

    func fill(_ lines: String = "", status: Int = 200, body: String = "page") throws {
        try send()
        try respond(lines, status: status, body: body)
    }

    func isHit() throws -> Bool { try send().text.contains("Cache-Status: apus; hit\r\n") }
}
