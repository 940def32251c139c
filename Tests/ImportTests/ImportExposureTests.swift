import ApusConfiguration
import Testing

@testable import Import

@Suite("Imports do not widen access") struct ImportExposureTests {
    @Test(
        "an IPv6-only nginx socket rejects IPv4 clients",
        arguments: [
            ("listen [::]:81;", true), ("listen [::]:81 ipv6only=off;", false), ("listen 81; listen [::]:81;", false),
        ]
    )
    func nginxSockets(listen: String, isClosed: Bool) throws {
        let listeners = try nginx("server { \(listen) return 204; }").configuration.listeners
        #expect(listeners.map { !$0.allowedPeers.isEmpty } == [isClosed])
    }

    @Test("an HAProxy v6only bind rejects IPv4 clients", arguments: [("v6only", true), ("v4v6", false)])
    func haproxySockets(option: String, isClosed: Bool) throws {
        let imported = try haproxy("listen a\n bind :::81 \(option)\n server a 10.0.0.1:80\n")
        #expect(imported.configuration.listeners.map { !$0.allowedPeers.isEmpty } == [isClosed])
    }

    @Test("keeps nginx's certificate verification depth", arguments: [("", 1), ("_verify_depth 3;", 3)])
    func depth(directive: String, depth: Int) throws {
        let (clients, backends) = directive.isEmpty ? ("", "") : ("ssl" + directive, "proxy_ssl" + directive)
        let text = """
            server {
                listen 443 ssl; ssl_certificate /a.pem; ssl_client_certificate /a.pem; ssl_verify_client on; \(clients)
                proxy_ssl_verify on; proxy_ssl_trusted_certificate /a.pem; \(backends)
                location / { proxy_pass https://app.example; }
            }
            """
        let configuration = try nginx(text, others: ["/a.pem": ""]).configuration
        #expect(configuration.listeners.first?.tls?.clientCertificates?.verifyDepth == depth)
        #expect(configuration.pools.first?.tls?.verifyDepth == depth)
    }
}
