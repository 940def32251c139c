import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Control

@Suite("Admin and health endpoints", .sockets)
struct ServerTests {
    @Test("a ready node's probe returns 200 and lists every check", arguments: ["/readyz", "/health"])
    func ready(path: String) async throws {
        let response = try await ServerHarness.with(ServerHarness.health()) { try await get(path, $0) }
        #expect(response.hasPrefix("HTTP/1.1 200 OK\r\n"))
        #expect(
            response.hasSuffix(
                #"{"checks":{"drain":{"detail":"not draining","ok":true},"#
                    + #""listeners":{"detail":"1 of 1 open","ok":true}},"ready":true}"# + "\n"
            )
        )
    }

    @Test(
        "a pool's probe needs a ready node and a usable backend",
        arguments: [
            ("/readyz/up", true, 200), ("/readyz/%75p/", true, 200), ("/readyz/up", false, 503),
            ("/readyz/down", true, 503), ("/readyz/other", true, 404), ("/readyz/up/more", true, 404),
            ("/readyz/", true, 200),
        ]
    )
    func pool(path: String, isReady: Bool, status: Int) async throws {
        var sources = Fixtures.sources(readiness: isReady ? Fixtures.ready : Fixtures.unready)
        sources.hasUsableBackend = { ["up": true, "down": false][$0] }
        let server = ServerHarness.health(ServerHarness.loopback, sources)
        #expect(try await ServerHarness.with(server) { try await get(path, $0) }.hasPrefix("HTTP/1.1 \(status) "))
    }

    @Test("an unready node's probe returns 503 while liveness passes", arguments: ["/readyz", "/health"])
    func unready(path: String) async throws {
        let server = ServerHarness.health(ServerHarness.loopback, Fixtures.sources(readiness: Fixtures.unready))
        let (probe, life) = try await ServerHarness.with(server) { endpoint in
            (try await get(path, endpoint), try await get("/livez", endpoint))
        }
        #expect(probe.hasPrefix("HTTP/1.1 503 Service Unavailable\r\n"))
        #expect(probe.contains(#""drain":{"detail":"draining","ok":false}"#))
        #expect(probe.contains(#""ready":false"#))
        #expect(life.hasPrefix("HTTP/1.1 200 OK\r\n"))
        #expect(life.contains(#""live":true"#))
    }

    @Test("a failed liveness probe returns 503")
    func dead() async throws {
        let server = ServerHarness.health(ServerHarness.loopback, Fixtures.sources(live: false))
        let response = try await ServerHarness.with(server) { try await get("/livez", $0) }
        #expect(response.hasPrefix("HTTP/1.1 503 "))
        #expect(response.contains(#"{"checks":{"process":{"#))
    }

    @Test("HEAD is handled as GET without a body", arguments: ["/readyz", "/livez", "/metrics", "/v1/status"])
    func head(path: String) async throws {
        let response = try await ServerHarness.with(ServerHarness.admin()) {
            try await ServerHarness.exchange("HEAD \(path) HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", with: $0)
        }
        #expect(response.hasPrefix("HTTP/1.1 200 OK\r\n"))
        #expect(response.hasSuffix("\r\n\r\n"))
        #expect(response.lowercased().contains("content-length: "))
        #expect(!response.lowercased().contains("content-length: 0\r\n"))
    }

    @Test("the health endpoint offers nothing but probes", arguments: ["/metrics", "/v1/status", "/v1/pools", "/"])
    func healthOnly(path: String) async throws {
        let response = try await ServerHarness.with(ServerHarness.health()) { try await get(path, $0) }
        #expect(response.hasPrefix("HTTP/1.1 404 Not Found\r\n"))
        #expect(response.hasSuffix(#"{"error":{"message":"no such path: \#(path)"}}"# + "\n"))
    }

    @Test("an unsupported method gets 405 with an Allow header", arguments: ["POST", "PUT", "DELETE", "PATCH"])
    func wrongMethod(method: String) async throws {
        let response = try await ServerHarness.with(ServerHarness.admin()) {
            let request = "\(method) /v1/pools HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 2\r\n\r\nhi"
            return try await ServerHarness.exchange(request, with: $0)
        }
        #expect(response.hasPrefix("HTTP/1.1 405 Method Not Allowed\r\n"))
        #expect(response.lowercased().contains("allow: get, head\r\n"))
        #expect(response.hasSuffix(#"{"error":{"message":"/v1/pools allows only GET, HEAD"}}"# + "\n"))
    }

    @Test("metrics use the Prometheus text format and include process metrics")
    func metrics() async throws {
        let response = try await ServerHarness.with(ServerHarness.admin()) { try await get("/metrics", $0) }
        #expect(response.lowercased().contains("content-type: text/plain; version=0.0.4; charset=utf-8\r\n"))
        #expect(response.contains("\napus_x 1\n"))
        #expect(response.contains("\napus_process_resident_memory_bytes "))
        #expect(response.contains("\napus_build_info{version=\"\(BuildInfo.version)\""))
    }

    @Test("an oversized body is rejected before it is read")
    func largeBody() async throws {
        let response = try await ServerHarness.with(ServerHarness.admin()) {
            let request = "PUT /v1/pools HTTP/1.1\r\nHost: x\r\nContent-Length: 65537\r\n\r\n"
            return try await ServerHarness.exchange(request, with: $0)
        }
        #expect(response.hasPrefix("HTTP/1.1 413 "))
        #expect(response.contains(#"{"error":{"message":"#))
    }

    @Test("an oversized head is rejected")
    func largeHead() async throws {
        let response = try await ServerHarness.with(ServerHarness.admin()) {
            let field = "X-Filler: \(String(repeating: "a", count: 20_000))"
            return try await ServerHarness.exchange("GET /livez HTTP/1.1\r\nHost: x\r\n\(field)\r\n\r\n", with: $0)
        }
        #expect(!response.hasPrefix("HTTP/1.1 2"))
    }

    @Test("one connection serves many requests")
    func keepAlive() async throws {
        let responses = try await ServerHarness.with(ServerHarness.admin()) {
            let again = "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n"
            let last = "GET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
            return try await ServerHarness.exchange(again + again + last, with: $0)
        }
        #expect(responses.split(separator: "HTTP/1.1 200 OK").count == 3)
    }

    private func get(_ path: String, _ endpoint: Endpoint) async throws -> String {
        try await ServerHarness.exchange("GET \(path) HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", with: endpoint)
    }
}
