import TestTraits
import Testing

@testable import Harness

@Suite("TLS to backends that serve many sites, or only know old ciphers", .sockets)
struct TLSBackendHostTests {
    private func yaml(_ address: String, tls: String, _ more: String = "") -> String {
        """
        listeners:
          web: {address: "127.0.0.1:0", pool: main}
        admin: {address: "127.0.0.1:0"}
        pools:
          main:
            backends: ["\(address)"]
            tls: {\(tls)}
            \(more)
        """
    }

    /// Requests a host from nginx and returns the status, connection number and SNI name.
    private func sendRequest(_ client: Client, _ host: String) throws -> (
        status: Int, connection: Substring, name: Substring
    ) {
        let response = try client.exchange("GET / HTTP/1.1\r\nHost: \(host)\r\n\r\n")
        let parts = response.text.split(separator: "|", omittingEmptySubsequences: false)
        return (response.status, parts[0], parts.count > 1 ? parts[1] : "")
    }

    @Test(
        "a backend that requires Host to match SNI serves all its sites",
        arguments: ["http1", "h2", "auto"]
    )
    func sites(spoken: String) async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("sites", "DNS:*.sites.example,IP:127.0.0.1")
        let strict = "if ($ssl_server_name != $host) { return 421; }"
        let backend = try NginxTLSBackend(issued, strict, listen: spoken == "http1" ? "" : "http2")
        defer { backend.stop() }
        let ca = "ca: \(testCA.certificate)"
        let more = "protocol: \(spoken)\n    keepalive: 2"
        try await serve(yaml: yaml(backend.address, tls: "\(ca), server_name: \"${host}\"", more)) { node in
            let client = try node.client()
            var connections: [String: Substring] = [:]
            for host in ["a.sites.example", "b.sites.example", "A.Sites.example:8443", "b.sites.example."] {
                let response = try sendRequest(client, host)
                #expect(response.status == 200, "\(host)")
                let site = String(host.lowercased().prefix(1))
                #expect(response.name == "\(site).sites.example")
                #expect(
                    connections[site] == nil || connections[site] == response.connection,
                    "a connection is kept by name"
                )
                connections[site] = response.connection
            }
            #expect(Set(connections.values).count == 2)
            // A third name evicts the least recently used connection.
            #expect(try sendRequest(client, "c.sites.example").status == 200)
            #expect(try sendRequest(client, "b.sites.example").connection == connections["b"])
            #expect(try sendRequest(client, "a.sites.example").connection != connections["a"])
            // The certificate does not cover this name.
            #expect(try sendRequest(client, "a.other.example").status == 502)
        }
        try await serve(yaml: yaml(backend.address, tls: "\(ca), server_name: a.sites.example")) { node in
            let client = try node.client()
            #expect(try sendRequest(client, "a.sites.example").status == 200)
            #expect(try sendRequest(client, "b.sites.example").status == 421)
        }
    }

    @Test("a TLS 1.2 backend without ECDHE works if the pool lists its cipher suite")
    func oldCiphers() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("old", "DNS:old.example", key: ["rsa:2048"])
        let server = try OpenSSLServer(issued, in: testCA.directory, "-tls1_2 -cipher AES128-GCM-SHA256 -www")
        defer { server.stop() }
        let tls = "ca: \(testCA.certificate), server_name: old.example"
        try await serve(yaml: yaml(server.address, tls: tls)) { node in
            let response = try node.get()
            #expect(response.status == 502)
            #expect(response["proxy-status"]?.contains("error=tls_alert_received") == true, "\(response)")
        }
        try await serve(yaml: yaml(server.address, tls: "\(tls), ciphers: [AES128-GCM-SHA256]")) { node in
            let response = try node.get()
            #expect(response.status == 200)
        }
    }
}
