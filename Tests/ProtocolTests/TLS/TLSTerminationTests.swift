import TestTraits
import Testing

@testable import Harness

@Suite("TLS termination", .sockets)
struct TLSTerminationTests {
    @Test("curl is served, and the backend learns of TLS")
    func curlIsServed() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let backend = try Backend.responding(RawResponse.ok("secret"))
        try await serve(backend, listener: "tls: {certificates: [\(issued.yaml)]}") { node in
            let port = node.port
            let response = try curl(
                testCA,
                "--resolve",
                "a.example:\(port):127.0.0.1",
                "https://a.example:\(port)/x"
            )
            #expect(response.status == 0 && response.text == "secret", "\(response)")
            #expect(backend.requests.first?["x-forwarded-proto"] == "https")
            #expect(backend.requests.first?["x-forwarded-client-cert"] == nil)
        }
    }

    @Test("TLS 1.2 and 1.3 are accepted but not 1.1, and the minimum can be raised to 1.3")
    func versions() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        func yaml(_ more: String) -> String { "tls: {certificates: [\(issued.yaml)]\(more)}" }
        let admin = #"admin: {address: "127.0.0.1:0"}"#
        try await serve(.responding(), listener: yaml(""), rest: admin) { node in
            for version in ["-tls1_2", "-tls1_3"] {
                let client = try OpenSSLClient(
                    node.port,
                    [version, "-CAfile", testCA.certificate, "-verify_return_error"]
                )
                #expect(try client.get().status == 200)
            }
            #expect(try OpenSSLClient.report(node.port, "-tls1_2").contains("Cipher is ECDHE-ECDSA-"))
            let old = try OpenSSLClient.report(node.port, "-tls1_1", "-cipher", "ALL:@SECLEVEL=0")
            #expect(old.contains("Cipher is (NONE)"))
            try await node.until(
                #"apus_tls_handshake_failures_total{listener="web",reason="protocol_version"}"#,
                is: 1
            )
            #expect(try await node.metric(#"apus_tls_handshakes_total{listener="web"}"#) == 3)
        }
        try await serve(.responding(), listener: yaml(", minimum_version: 1.3")) { node in
            let older = try OpenSSLClient.report(node.port, "-tls1_2")
            #expect(older.contains("Cipher is (NONE)"))
            let newer = try OpenSSLClient.report(node.port)
            #expect(newer.contains("TLS_AES_"))
        }
    }

    @Test("only the configured TLS 1.2 cipher suites are negotiated")
    func ciphers() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let listener = "tls: {certificates: [\(issued.yaml)], ciphers: [ECDHE-ECDSA-AES256-SHA]}"
        try await serve(.responding(), listener: listener) { node in
            #expect(try OpenSSLClient.report(node.port, "-tls1_2").contains("Cipher is ECDHE-ECDSA-AES256-SHA\n"))
            let other = try OpenSSLClient.report(node.port, "-tls1_2", "-cipher", "ECDHE-ECDSA-AES128-GCM-SHA256")
            #expect(other.contains("Cipher is (NONE)"))
        }
    }

    @Test("SNI selects an exact match, then a wildcard, then the first certificate")
    func serverNames() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let first = try testCA.issue("first", "DNS:first.example,DNS:www.first.example")
        let wild = try testCA.issue("wild", "DNS:*.b.example")
        let exact = try testCA.issue("exact", "DNS:x.b.example")
        let listener = "tls: {certificates: [\(first.yaml), \(wild.yaml), \(exact.yaml)]}"
        try await serve(.responding(), listener: listener) { node in
            let expected: [(name: String?, certificate: String)] = [
                ("first.example", "first"), ("www.first.example", "first"), ("y.b.example", "wild"),
                ("Y.B.example", "wild"), ("x.b.example", "exact"), ("z.y.b.example", "first"), ("b.example", "first"),
                ("unknown.example", "first"), (nil, "first"),
            ]
            for (name, certificate) in expected {
                #expect(try OpenSSLClient.certificate(node.port, name: name) == certificate, "\(name ?? "no name")")
            }
            // The key goes with the certificate.
            let client = try OpenSSLClient(node.port, name: "x.b.example", ["-CAfile", testCA.certificate])
            #expect(try client.get().status == 200)
        }
    }

    @Test("certificate and key may be in one file")
    func oneFile() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let directory = testCA.directory
        let both = try directory.write("both.pem", directory.text(of: "a.key") + directory.text(of: "a.pem"))
        try await serve(.responding(), listener: "tls: {certificates: [\(both), \(issued.yaml)]}") { node in
            let client = try OpenSSLClient(node.port)
            #expect(try client.get().status == 200)
        }
    }

    @Test("a session is resumed, by TLS 1.2 and 1.3", arguments: ["-tls1_2", "-tls1_3"])
    func resumption(version: String) async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let other = try testCA.issue("b", "DNS:b.example")
        let session = "\(testCA.directory.path)/session"
        let listener = "tls: {certificates: [\(issued.yaml), \(other.yaml)]}"
        try await serve(.responding(), listener: listener) { node in
            // TLS 1.3 tickets follow the handshake, so wait for a response.
            let first = try OpenSSLClient(node.port, name: "b.example", [version, "-sess_out", session])
            #expect(try first.exchange(Request.get("/", "Connection: close")).status == 200)
            _ = try first.peer.waitForExit()
            let again = try OpenSSLClient.report(node.port, name: "b.example", version, "-sess_in", session)
            #expect(again.contains("Reused, TLS"))
            // A reload without TLS changes keeps sessions valid.
            await node.reloadUnchanged()
            let later = try OpenSSLClient.report(node.port, name: "b.example", version, "-sess_in", session)
            #expect(later.contains("Reused, TLS"))
        }
    }

    @Test("Strict-Transport-Security is set on local responses and replaces the backend's")
    func strictTransport() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let backend = try Backend.responding(RawResponse.ok("ok", "strict-transport-security: max-age=1"))
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                routes: [{match: {path_prefix: /api}, pool: main}]
                tls:
                  certificates: [\(issued.yaml)]
                  hsts: {max_age: 8760h, include_subdomains: true, preload: true}
              plain: {address: "127.0.0.1:0", pool: main}
            pools:
              main: {backends: ["\(backend.address)"]}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let expected = ["max-age=31536000; includeSubDomains; preload"]
            let client = try OpenSSLClient(node.port)
            #expect(try client.get("/api").values("strict-transport-security") == expected)
            let own = try client.get("/other")
            #expect(own.status == 404 && own.values("strict-transport-security") == expected)
            let plain = try Client(node.endpoint("plain")).get("/api")
            #expect(plain.values("strict-transport-security") == ["max-age=1"])
        }
    }
}
