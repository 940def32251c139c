import TestTraits
import Testing

@testable import Harness

@Suite("Client certificates", .sockets)
struct TLSClientCertificateTests {
    /// Runs a node that requests client certificates from a test CA.
    private func withClientAuth(
        _ backend: Backend,
        mode: String,
        _ body: (RunningNode, OpenSSLTestCA, [String]) async throws -> Void
    ) async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let clientIdentity = try testCA.issue(
            "client",
            "DNS:client.example,URI:spiffe://example/one",
            subject: "/C=CH/O=Swifts, Inc/CN=client \"one\""
        )
        let listener = """
            tls:
              certificates: [\(issued.yaml)]
              client_certificates: {ca: \(testCA.certificate), mode: \(mode)}
            """
        let admin = #"admin: {address: "127.0.0.1:0"}"#
        try await serve(backend, listener: listener, rest: admin) { node in
            try await body(node, testCA, ["-cert", clientIdentity.certificate, "-key", clientIdentity.key])
        }
    }

    private let spoofed = "X-Forwarded-Client-Cert: Subject=\"CN=root\""

    @Test("a client's certificate names are forwarded and replace a spoofed header")
    func shown() async throws {
        let backend = try Backend.responding()
        try await withClientAuth(backend, mode: "required") { node, _, clientIdentity in
            for version in ["-tls1_2", "-tls1_3"] {
                let client = try OpenSSLClient(node.port, clientIdentity + [version])
                #expect(try client.exchange(Request.get("/", spoofed)).status == 200)
            }
            for request in backend.requests {
                let values = request.values("x-forwarded-client-cert")
                #expect(values.count == 1)
                let value = values.first ?? ""
                let names =
                    #"Subject="CN=client \"one\",O=Swifts\, Inc,C=CH";"#
                    + "URI=spiffe://example/one;DNS=client.example"
                #expect(value.hasPrefix("Hash=") && value.hasSuffix(names), "\(value)")
                #expect(value.split(separator: ";").first?.count == 5 + 64)
            }
            #expect(backend.requests.count == 2)
        }
    }

    @Test(
        "a subject is written as openssl writes it",
        arguments: [
            "/DC=org/DC=example/serialNumber=42/businessCategory=b/street=s/UID=u/emailAddress=a@b/CN=one",
            "/GN=g/SN=s/title=t/postalCode=p/pseudonym=ps/dnQualifier=dq/initials=i/description=d/CN=x",
            #"/C=CH/O=a;b<c>\\=d,e /CN= #\"one\" \+ two"#, "/CN=\u{e4}\u{65e5}\u{672c}/O=\u{7f}", "/O=a/OU=b+CN=c",
        ]
    )
    func attributes(subject: String) async throws {
        let backend = try Backend.responding()
        try await withClientAuth(backend, mode: "required") { node, testCA, _ in
            let clientIdentity = try testCA.issue("other", "", subject: subject)
            let client = try OpenSSLClient(
                node.port,
                ["-cert", clientIdentity.certificate, "-key", clientIdentity.key]
            )
            #expect(try client.get().status == 200)
            let value = backend.requests.first?["x-forwarded-client-cert"] ?? ""
            let words = [
                "openssl", "x509", "-in", clientIdentity.certificate, "-noout", "-subject", "-nameopt", "RFC2253",
            ]
            let expected = try ExternalProgram(command: words).waitForExit().text.dropFirst("subject=".count).split(
                separator: "\n"
            ).first
            #expect(value.hasSuffix(#";Subject="\#(try #require(expected))";URI="#), "\(value)")
        }
    }

    @Test("an attribute unknown to Envoy is written as an OID and hexadecimal bytes")
    func unnamed() async throws {
        let backend = try Backend.responding()
        try await withClientAuth(backend, mode: "required") { node, testCA, _ in
            let clientIdentity = try testCA.issue("other", "", subject: "/organizationIdentifier=id/CN=one")
            let client = try OpenSSLClient(
                node.port,
                ["-cert", clientIdentity.certificate, "-key", clientIdentity.key]
            )
            #expect(try client.get().status == 200)
            let value = backend.requests.first?["x-forwarded-client-cert"] ?? ""
            #expect(value.hasSuffix(#"Subject="CN=one,2.5.4.97=#0C026964";URI="#), "\(value)")
        }
    }

    @Test("a session is not resumed after its client certificate expires")
    func expired() async throws {
        let backend = try Backend.responding()
        try await withClientAuth(backend, mode: "required") { node, testCA, _ in
            let session = "\(testCA.directory.path)/session"
            let clientIdentity = try testCA.issue("short", seconds: 8)
            let words = ["-cert", clientIdentity.certificate, "-key", clientIdentity.key]
            let first = try OpenSSLClient(node.port, words + ["-sess_out", session])
            #expect(try first.exchange(Request.get("/", "Connection: close")).status == 200)
            _ = try first.peer.waitForExit()
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            var count = 1
            while true {
                try #require(ContinuousClock.now < deadline, "sessions go on")
                let next = try OpenSSLClient(node.port, ["-sess_in", session])
                try? next.send(Request.get())
                guard let response = try unlessClosed({ try next.response() }) else { break }
                #expect(response.status == 200)
                count += 1
            }
            #expect(backend.requests.count == count)
            try await node.until(
                #"apus_tls_handshake_failures_total{listener="web",reason="client_certificate"}"#,
                is: 1
            )
        }
    }

    @Test("a resumed session keeps its client certificate")
    func resumed() async throws {
        let backend = try Backend.responding()
        try await withClientAuth(backend, mode: "required") { node, testCA, clientIdentity in
            let session = "\(testCA.directory.path)/session"
            let first = try OpenSSLClient(node.port, clientIdentity + ["-sess_out", session])
            #expect(try first.exchange(Request.get("/", "Connection: close")).status == 200)
            _ = try first.peer.waitForExit()
            let second = try OpenSSLClient(node.port, ["-sess_in", session])
            #expect(try second.get().status == 200)
            let values = backend.requests.map { $0["x-forwarded-client-cert"] }
            #expect(values.count == 2 && values[0] != nil && values[0] == values[1])
        }
    }

    @Test("a client without a certificate is rejected only if one is required")
    func none() async throws {
        let failures = #"apus_tls_handshake_failures_total{listener="web",reason="client_certificate"}"#
        let backend = try Backend.responding()
        try await withClientAuth(backend, mode: "required") { node, _, _ in
            let client = try OpenSSLClient(node.port)
            try? client.send(Request.get())
            #expect(try unlessClosed { try client.response() } == nil)
            try await node.until(failures, is: 1)
        }
        let other = try Backend.responding()
        try await withClientAuth(other, mode: "optional") { node, _, clientIdentity in
            let without = try OpenSSLClient(node.port)
            #expect(try without.exchange(Request.get("/", spoofed)).status == 200)
            let with = try OpenSSLClient(node.port, clientIdentity)
            #expect(try with.get().status == 200)
            let values = other.requests.map { $0.values("x-forwarded-client-cert").count }
            #expect(values == [0, 1])
        }
        #expect(backend.requests.isEmpty)
    }

    @Test("a certificate from another CA is rejected, even in optional mode", arguments: ["required", "optional"])
    func wrongAuthority(mode: String) async throws {
        let untrustedCA = try OpenSSLTestCA("Stranger")
        defer { untrustedCA.remove() }
        let theirs = try untrustedCA.issue("theirs", "DNS:client.example")
        let backend = try Backend.responding()
        try await withClientAuth(backend, mode: mode) { node, _, _ in
            let client = try OpenSSLClient(node.port, ["-cert", theirs.certificate, "-key", theirs.key])
            try? client.send(Request.get())
            #expect(try unlessClosed { try client.response() } == nil)
            try await node.until(
                #"apus_tls_handshake_failures_total{listener="web",reason="client_certificate"}"#,
                is: 1
            )
        }
        #expect(backend.requests.isEmpty)
    }

    @Test("a spoofed certificate header is removed without TLS too")
    func plain() async throws {
        let backend = try Backend.responding()
        try await serve(backend) { node in
            _ = try node.exchange(Request.get("/", spoofed))
            #expect(backend.requests.first.map { $0["x-forwarded-client-cert"] == nil } == true)
        }
    }
}
