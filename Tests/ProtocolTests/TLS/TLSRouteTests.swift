import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Harness

@Suite("Routes and clients of listeners with TLS", .sockets)
struct TLSRouteTests {
    /// Runs a node with TLS and routes.
    private func secured(
        _ routes: [String],
        tls: String = "",
        listener: String = "",
        pool: String = "",
        _ body: (RunningNode, Backend) async throws -> Void
    ) async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let backend = try Backend.responding(
            "HTTP/1.1 200 OK\r\nStrict-Transport-Security: max-age=1\r\nContent-Length: 0\r\n\r\n"
        )
        let keys = "tls: {certificates: [\(issued.yaml)]\(tls)}\(listener)"
        try await serve(routes: routes, pools: ["main": backend], listener: keys, pool: pool) {
            try await body($0, backend)
        }
    }

    @Test("TLS variables have values on a listener with one certificate")
    func variables() async throws {
        try await secured(["{request_headers: {set: {x-tls: '${tls:version} ${tls:sni}'}}, pool: main}"]) {
            node,
            backend in
            let client = try OpenSSLClient(node.port, name: "B.example", ["-tls1_2"])
            #expect(try client.get("/").status == 200)
            #expect(backend.requests.last?.values("x-tls") == ["TLSv1.2 b.example"])
        }
    }

    @Test("an HTTPS redirect skips HTTPS clients, and other redirects keep the scheme and port")
    func redirects() async throws {
        let routes = [
            "{redirect: {scheme: https}}", "{match: {path: /old}, redirect: {path: /new}}",
            "{match: {path: /plain}, redirect: {scheme: http}}", "{pool: main}",
        ]
        try await secured(routes) { node, backend in
            let client = try OpenSSLClient(node.port)
            #expect(try client.get("/").status == 200)
            #expect(backend.requests.last?.values("x-forwarded-proto") == ["https"])
            let request = "GET /old?q HTTP/1.1\r\nHost: a.example:8443\r\n\r\n"
            #expect(try client.exchange(request)["location"] == "https://a.example:8443/new?q")
            #expect(try client.get("/plain")["location"] == "http://a.example/plain")
        }
    }

    @Test("a client's scheme comes from a trusted proxy, or else from its connection")
    func trustedProxy() async throws {
        let routes = ["{redirect: {scheme: https}}", "{match: {path: /old}, redirect: {path: /new}}", "{pool: main}"]
        let backend = try Backend.responding()
        let listener = "trusted_proxies: [127.0.0.2]"
        try await serve(routes: routes, pools: ["main": backend], listener: listener) { node in
            let proxy = try Client(node.endpoint, from: .ip("127.0.0.2", port: 0))
            let (secure, plain) = ("X-Forwarded-Proto: https", "X-Forwarded-Proto: http")
            #expect(try proxy.get("/", secure).status == 200)
            #expect(try proxy.get("/old", secure)["location"] == "https://a.example/new")
            #expect(try proxy.get("/", "\(secure) , http").status == 200)
            #expect(try proxy.get("/", "\(plain),https").status == 301)
            #expect(try proxy.get("/", plain)["location"] == "https://a.example/")
            #expect(try proxy.get("/")["location"] == "https://a.example/")
            #expect(try node.client().get("/", secure)["location"] == "https://a.example/")
        }
        try await secured(routes, listener: "\n    trusted_proxies: [127.0.0.1]") { node, _ in
            let proxy = try OpenSSLClient(node.port)
            #expect(try proxy.get("/").status == 200)
            #expect(try proxy.exchange(Request.get("/", "X-Forwarded-Proto: http")).status == 301)
        }
    }

    @Test("local responses carry Strict-Transport-Security unless the route overrides it")
    func strictTransport() async throws {
        func match(_ path: String) -> String { "match: {path: \(path)}" }
        let routes = [
            "{\(match("/redirect")), redirect: {path: /new}}", "{\(match("/fixed")), respond: {body: x}}",
            "{\(match("/own")), respond: {headers: {strict-transport-security: max-age=5}}}",
            "{\(match("/set")), response_headers: {set: {Strict-Transport-Security: max-age=6}}, pool: main}",
            "{\(match("/remove")), response_headers: {remove: [strict-transport-security]}, pool: main}",
            "{\(match("/other")), response_headers: {set: {x-a: b}}, pool: main}",
            "{\(match("/gone")), response_headers: {remove: strict-transport-security}, redirect: {path: /new}}",
            "{\(match("/pool")), pool: main}",
        ]
        try await secured(routes, tls: ", hsts: {max_age: 60s}") { node, _ in
            let client = try OpenSSLClient(node.port)
            let expected: KeyValuePairs = [
                "/redirect": ["max-age=60"], "/fixed": ["max-age=60"], "/own": ["max-age=5"], "/set": ["max-age=6"],
                "/remove": [], "/other": ["max-age=60"], "/gone": [], "/pool": ["max-age=60"], "/none": ["max-age=60"],
            ]
            for (path, values) in expected {
                #expect(try client.get(path).values("strict-transport-security") == values, "\(path)")
            }
        }
    }

    @Test("the sticky cookie is Secure")
    func cookie() async throws {
        try await secured(["{pool: main}"], pool: "sticky: {cookie: {}}") { node, _ in
            let client = try OpenSSLClient(node.port)
            #expect(try client.get()["set-cookie"]?.hasSuffix("; Secure") == true)
        }
    }

    @Test("a trusted proxy's certificate header is forwarded only if the listener requests no certificate")
    func clientCertificate() async throws {
        let forwardedHeader = "X-Forwarded-Client-Cert: Hash=1"
        let backend = try Backend.responding()
        let listed = "trusted_headers: x-forwarded-client-cert"
        try await serve(backend, listener: "trusted_proxies: [127.0.0.2]\n\(listed)") { node in
            let proxy = try Client(node.endpoint, from: .ip("127.0.0.2", port: 0))
            _ = try proxy.get("/", forwardedHeader)
            _ = try node.client().get("/", forwardedHeader)
            #expect(backend.requests.map { $0.values("x-forwarded-client-cert") } == [["Hash=1"], []])
        }
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let clientAuth = ", client_certificates: {ca: \(testCA.certificate), mode: optional}"
        let trusting = "\n    trusted_proxies: [127.0.0.1]\n    \(listed)"
        try await secured(["{pool: main}"], tls: clientAuth, listener: trusting) { node, backend in
            let proxy = try OpenSSLClient(node.port)
            #expect(try proxy.exchange(Request.get("/", forwardedHeader)).status == 200)
            #expect(backend.requests.last?.values("x-forwarded-client-cert") == [])
        }
    }

    @Test("the certificate header includes By, and a route can use the subject")
    func names() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let own = try testCA.issue("a", "DNS:a.example,URI:spiffe://example/web")
        let clientIdentity = try testCA.issue("client", "")
        let backend = try Backend.responding()
        let route = "{request_headers: {set: {x-subject: \"${certificate_subject}\"}}, pool: main}"
        let clientAuth = "client_certificates: {ca: \(testCA.certificate), mode: required}"
        let listener = "tls: {certificates: [\(own.yaml)], \(clientAuth)}"
        try await serve(routes: [route], pools: ["main": backend], listener: listener) {
            (node: RunningNode) async throws in
            let client = try OpenSSLClient(
                node.port,
                ["-cert", clientIdentity.certificate, "-key", clientIdentity.key]
            )
            #expect(try client.get().status == 200)
            let request = try #require(backend.requests.last)
            #expect(request["x-subject"] == "CN=client")
            #expect(request["x-forwarded-client-cert"]?.hasPrefix("By=spiffe://example/web;Hash=") == true)
        }
    }
}
