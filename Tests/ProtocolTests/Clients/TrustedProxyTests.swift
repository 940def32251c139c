import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Harness

@Suite("Trusted proxies", .sockets)
struct TrustedProxyTests {
    private static let forwardedHeaders = """
        X-Forwarded-For: 192.0.2.66, 203.0.113.9\r
        Forwarded: for=192.0.2.66\r
        X-Forwarded-Proto: https\r
        X-Forwarded-Host: shop.example\r
        X-Forwarded-Port: 443
        """

    @Test("forwarding headers are honored only from a trusted address")
    func believed() async throws {
        let backend = try Backend.responding()
        let trust = "trusted_proxies: [127.0.0.2, 10.0.0.0/8]\ntrusted_headers: [x-forwarded-host, forwarded]"
        try await serve(backend, listener: trust) { node in
            let proxy = try Client(node.endpoint, from: .ip("127.0.0.2", port: 0))
            _ = try proxy.get("/", Self.forwardedHeaders)
            let trusted = try #require(backend.requests.last)
            #expect(trusted.values("x-forwarded-for") == ["192.0.2.66, 203.0.113.9, 127.0.0.2"])
            #expect(trusted.values("forwarded") == ["for=192.0.2.66, for=127.0.0.2"])
            #expect(trusted.values("x-forwarded-proto") == ["https"])
            #expect(trusted.values("x-forwarded-host") == ["shop.example"])
            #expect(trusted.values("x-forwarded-port") == ["443"])
            #expect(trusted.values("x-real-ip") == ["203.0.113.9"])

            _ = try node.client().get("/", Self.forwardedHeaders)
            let other = try #require(backend.requests.last)
            #expect(other.values("x-forwarded-for") == ["127.0.0.1"])
            #expect(other.values("x-forwarded-proto") == ["http"])
            #expect(other.values("x-forwarded-host") == ["a.example"])
            #expect(other["forwarded"] == nil && other.values("x-forwarded-port") == ["80"])
        }
    }

    @Test("the port, prefix and X-Real-IP headers are trusted only if listed")
    func named() async throws {
        let fields = "X-Forwarded-Port: 8443\r\nX-Forwarded-Prefix: /shop\r\nX-Real-IP: 203.0.113.9"
        let names = ["x-forwarded-port", "x-forwarded-prefix", "x-real-ip"]
        for (trusted, expected) in [
            ("", ["80", nil, "127.0.0.1"]),
            (", trusted_headers: [X-Forwarded-Port, x-real-ip]", ["8443", nil, "203.0.113.9"]),
            (", trusted_headers: x-forwarded-prefix", ["80", "/shop", "127.0.0.1"]),
        ] {
            let backend = try Backend.responding()
            let yaml = """
                listeners:
                  web: {address: "127.0.0.1:0", pool: main, trusted_proxies: 127.0.0.1\(trusted)}
                pools:
                  main: {backends: ["\(backend.address)"]}
                """
            try await serve(yaml: yaml, stopping: [backend]) { node in
                _ = try node.client().get("/", fields)
                #expect(names.map { backend.requests.last?[$0] } == expected, "\(trusted)")
            }
        }
    }

    @Test("redirects, cookies and backends use the forwarded scheme")
    func scheme() async throws {
        let backend = try Backend.responding()
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                trusted_proxies: 127.0.0.1
                trusted_headers: x-forwarded-host
                routes: [{redirect: {scheme: https}}, {pool: main}]
            pools:
              main: {backends: ["\(backend.address)"], sticky: {cookie: {}}, algorithm: round_robin}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let client = try node.client()
            for forwardedHeaders in [
                "X-Forwarded-Proto: https", "Forwarded: for=203.0.113.9;proto=https;host=shop.example",
                "Forwarded: for=203.0.113.9\r\nForwarded: for=203.0.113.9;host=shop.example;proto=https",
            ] {
                let response = try client.get("/", forwardedHeaders)
                #expect(
                    response.status == 200 && response["set-cookie"]?.contains("Secure") == true,
                    "\(forwardedHeaders)"
                )
                #expect(backend.requests.last?.values("x-forwarded-proto") == ["https"])
                #expect(backend.requests.last?.values("x-forwarded-port") == ["443"])
                let host = forwardedHeaders.contains("shop") ? "shop.example" : "a.example"
                #expect(backend.requests.last?.values("x-forwarded-host") == [host])
            }
            #expect(try client.get("/", "X-Forwarded-Proto: http").status == 301)
            #expect(try client.get("/", "Forwarded: proto=http").status == 301)
        }
    }

    @Test("no proxy is trusted by default")
    func nobody() async throws {
        let backend = try Backend.responding()
        try await serve(backend) { node in
            _ = try node.client().get("/", Self.forwardedHeaders)
            let request = try #require(backend.requests.last)
            #expect(request.values("x-forwarded-for") == ["127.0.0.1"])
            #expect(request["forwarded"] == nil && request.values("x-forwarded-port") == ["80"])
        }
    }

    @Test("ip_hash uses the real client of each request")
    func hash() async throws {
        let backends = try (0..<8).map { _ in try Backend.responding() }
        let list = backends.map { "\"\($0.address)\"" }.joined(separator: ", ")
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", pool: main, trusted_proxies: 127.0.0.0/8}
            pools:
              main: {algorithm: ip_hash, backends: [\(list)]}
            """
        func backendIndex(_ client: Client, _ address: String) throws -> Int {
            let before = backends.map(\.requests.count)
            _ = try client.get("/", "X-Forwarded-For: \(address)")
            return try #require(backends.indices.first { backends[$0].requests.count > before[$0] })
        }
        try await serve(yaml: yaml, stopping: backends) { node in
            let client = try node.client()
            let first = try (1...20).map { try backendIndex(client, "203.0.113.\($0)") }
            #expect(Set(first).count > 2)
            // From another proxy, and mapped into IPv6, a client is the same client.
            let other = try Client(node.endpoint, from: .ip("127.0.0.7", port: 0))
            #expect(try (1...20).map { try backendIndex(other, "::ffff:203.0.113.\($0), 127.0.0.9") } == first)
        }
    }

    @Test("the access log has the real client, or the peer for a rejected request")
    func log() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backend = try Backend.responding()
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", pool: main, trusted_proxies: 127.0.0.1}
            pools:
              main: {backends: ["\(backend.address)"]}
            log: {access: "\(directory.path)/access.log"}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let client = try node.client()
            _ = try client.get("/", "X-Forwarded-For: 203.0.113.9")
            _ = try client.get("/")
            _ = try client.get("/", "X-Forwarded-For: 2001:DB8:0::7")
            #expect(try client.exchange("no request\r\n\r\n").status == 400)
            await node.beginShutdown()
            try node.untilEnded()
            let clients = try directory.text(of: "access.log").split(separator: "\n").map { line in
                String((line.firstRange(of: #""client":""#).map { line[$0.upperBound...] } ?? "").prefix { $0 != "\"" })
            }
            #expect(clients == ["203.0.113.9", "127.0.0.1", "2001:db8::7", "127.0.0.1"])
        }
    }

    @Test("a reload changes the trusted proxies for new connections")
    func reload() async throws {
        let backend = try Backend.responding()
        func yaml(_ trusted: String) -> String {
            """
            listeners:
              web: {address: "127.0.0.1:0", pool: main\(trusted)}
            pools:
              main: {backends: ["\(backend.address)"]}
            """
        }
        try await serve(yaml: yaml(""), stopping: [backend]) { node in
            _ = try node.client().get("/", Self.forwardedHeaders)
            #expect(backend.requests.last?.values("x-forwarded-proto") == ["http"])
            try await node.reload(yaml(", trusted_proxies: 127.0.0.1"))
            _ = try node.client().get("/", Self.forwardedHeaders)
            #expect(backend.requests.last?.values("x-forwarded-proto") == ["https"])
        }
    }

    @Test("the entry unix trusts peers on Unix sockets")
    func unix() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backend = try Backend.responding()
        let yaml = """
            listeners:
              web: {address: "unix:\(directory.path)/web", pool: main, trusted_proxies: unix}
            pools:
              main: {backends: ["\(backend.address)"]}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            _ = try node.client().get("/", Self.forwardedHeaders)
            #expect(backend.requests.last?.values("x-forwarded-for") == ["192.0.2.66, 203.0.113.9, unknown"])
            #expect(backend.requests.last?.values("x-forwarded-proto") == ["https"])
        }
    }
}
