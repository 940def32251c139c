import TestTraits
import Testing

@testable import Harness

@Suite("TLS to backends", .sockets)
struct TLSBackendTests {
    /// A configuration with one pool whose backends speak TLS.
    private func yaml(_ addresses: [String], tls: String, _ more: String = "") -> String {
        """
        listeners:
          web: {address: "127.0.0.1:0", pool: main}
        admin: {address: "127.0.0.1:0"}
        pools:
          main:
            backends: [\(addresses.map { "\"\($0)\"" }.joined(separator: ", "))]
            tls: \(tls)
            \(more)
        """
    }

    /// Runs nginx with a certificate for these names, and passes it and its CA to `body`.
    private func secured(
        _ names: String,
        _ more: (OpenSSLTestCA) -> String = { _ in "" },
        _ body: (NginxTLSBackend, OpenSSLTestCA) async throws -> Void
    ) async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let backend = try NginxTLSBackend(try testCA.issue("backend", names), more(testCA))
        defer { backend.stop() }
        try await body(backend, testCA)
    }

    @Test("a backend connection sends SNI, is verified by the pool's CA and is reused")
    func verified() async throws {
        try await secured("DNS:app.example") { backend, testCA in
            let tls = "{ca: \(testCA.certificate), server_name: app.example}"
            try await serve(yaml: yaml([backend.address], tls: tls)) { node in
                let responses = try (0..<3).map { _ in try node.get() }
                #expect(responses.allSatisfy { $0.status == 200 })
                let parts = responses.map { $0.text.split(separator: "|").map(String.init) }
                #expect(Set(parts.map { $0.first }).count == 1, "one connection serves all: \(parts)")
                #expect(parts.allSatisfy { $0.last == "app.example" })
                #expect(try await node.admin("/v1/pools").text.contains(#""tls":"verified""#))
            }
        }
    }

    @Test("the certificate must match the backend's host name, or else its IP address")
    func names() async throws {
        try await secured("DNS:localhost") { backend, testCA in
            let tls = "{ca: \(testCA.certificate)}"
            try await serve(yaml: yaml(["localhost:\(backend.port)"], tls: tls)) { node in
                let response = try node.get()
                #expect(response.status == 200)
            }
            try await serve(yaml: yaml([backend.address], tls: tls)) { node in
                let response = try node.get()
                #expect(response.status == 502)
                #expect(response["proxy-status"]?.contains("error=tls_certificate_error") == true)
            }
        }
        try await secured("IP:127.0.0.1") { backend, testCA in
            try await serve(yaml: yaml([backend.address], tls: "{ca: \(testCA.certificate)}")) { node in
                let response = try node.get()
                #expect(response.status == 200)
            }
        }
    }

    @Test("an IP address or common name in the certificate does not match a host name")
    func addressIsNoName() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        for (file, names) in [("address", "IP:127.0.0.1"), ("common", "")] {
            for host in ["localhost", "app.example"] {
                let issued = try testCA.issue(file, names, subject: "/CN=\(host)")
                let backend = try NginxTLSBackend(issued)
                defer { backend.stop() }
                let tls = "{ca: \(testCA.certificate), server_name: \(host)}"
                let bare = "{ca: \(testCA.certificate)}"
                for (address, tls) in [(backend.address, tls), ("localhost:\(backend.port)", bare)] {
                    try await serve(yaml: yaml([address], tls: tls)) { node in
                        let response = try node.get()
                        #expect(response.status == 502, "\(file) \(host) \(address)")
                        #expect(response["proxy-status"]?.contains("error=tls_certificate_error") == true)
                    }
                }
            }
        }
    }

    @Test("wildcards and upper case match, other names do not")
    func wildcards() async throws {
        try await secured("DNS:*.App.Example,IP:127.0.0.1") { backend, testCA in
            for (name, status) in [
                ("a.app.example", 200), ("A.APP.example", 200), ("app.example", 502), ("a.b.app.example", 502),
            ] {
                let tls = "{ca: \(testCA.certificate), server_name: \(name)}"
                try await serve(yaml: yaml([backend.address], tls: tls)) { node in
                    let response = try node.get()
                    #expect(response.status == status, "\(name)")
                }
            }
        }
    }

    @Test("a missing client certificate is reported even though the alert follows the handshake")
    func refusedLate() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let demand = "-tls1_3 -www -Verify 1 -verify_return_error -CAfile \(testCA.certificate)"
        let server = try OpenSSLServer(issued, in: testCA.directory, demand)
        defer { server.stop() }
        let tls = "{ca: \(testCA.certificate), server_name: a.example}"
        try await serve(yaml: yaml([server.address], tls: tls)) { node in
            let response = try node.get()
            #expect(response.status == 502)
            #expect(response["proxy-status"]?.contains("error=tls_alert_received") == true, "\(response)")
            try node.waitForWarning("requires a trusted client certificate")
        }
    }

    @Test("an untrusted or mismatched certificate gets 502, and another backend is tried")
    func unverified() async throws {
        let other = try OpenSSLTestCA("Another")
        defer { other.remove() }
        try await secured("DNS:app.example") { backend, testCA in
            for tls in [
                "{ca: \(other.certificate), server_name: app.example}", "{server_name: app.example}",
                "{ca: \(testCA.certificate), server_name: other.example}",
            ] {
                try await serve(yaml: yaml([backend.address], tls: tls)) { node in
                    let response = try node.get()
                    #expect(response.status == 502)
                    #expect(response["proxy-status"]?.contains("error=tls_certificate_error") == true, "\(response)")
                    let series = #"apus_errors_total{pool="main",reason="tls_certificate_error"}"#
                    #expect(try await node.metric(series) == 1)
                }
            }
            let untrustedBackend = try NginxTLSBackend(try other.issue("stranger", "DNS:app.example"))
            defer { untrustedBackend.stop() }
            let tls = "{ca: \(testCA.certificate), server_name: app.example}"
            try await serve(yaml: yaml([untrustedBackend.address, backend.address], tls: tls)) { node in
                // A POST is retried too, since nothing was sent to the unverified backend.
                let posts = try (0..<4).map { _ in try node.exchange(Request.with("POST", body: "x")).status }
                #expect(posts == [200, 200, 200, 200])
            }
        }
    }

    @Test("without verification, any certificate is accepted and a warning is logged")
    func withoutVerification() async throws {
        try await secured("DNS:other.example") { backend, _ in
            try await serve(yaml: yaml([backend.address], tls: "{verify: false}")) { node in
                let response = try node.get()
                #expect(response.status == 200)
                #expect(try await node.admin("/v1/pools").text.contains(#""tls":"unverified""#))
            }
        }
    }

    @Test("the client certificate is presented when a backend requests one")
    func clientCertificate() async throws {
        let demand: (OpenSSLTestCA) -> String = { "ssl_client_certificate \($0.certificate); ssl_verify_client on;" }
        try await secured("DNS:app.example", demand) { backend, testCA in
            let clientIdentity = try testCA.issue("mine", "DNS:node.example")
            let tls = "ca: \(testCA.certificate), server_name: app.example"
            try await serve(yaml: yaml([backend.address], tls: "{\(tls)}")) { node in
                let response = try node.get()
                #expect(response.status == 400)
            }
            let shown = "{\(tls), certificate: \(clientIdentity.certificate), key: \(clientIdentity.key)}"
            try await serve(yaml: yaml([backend.address], tls: shown)) { node in
                let response = try node.get()
                #expect(response.status == 200 && response.text.hasSuffix("|CN=mine"))
                let series =
                    #"apus_tls_certificate_expiry_timestamp_seconds{pool="main",certificate="\#(clientIdentity.certificate)"}"#
                #expect(try await node.metric(series) > 1_700_000_000)
            }
        }
    }

    @Test("a plaintext backend gets 502 and a silent one 504")
    func noHandshake() async throws {
        let plain = try Backend { connection in
            _ = try? connection.stream.fill()
            try connection.send("HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n")
        }
        let tls = "{verify: false}"
        try await serve(yaml: yaml([plain.address], tls: tls), stopping: [plain]) { node in
            let response = try node.get()
            #expect(response.status == 502)
            #expect(response["proxy-status"]?.contains("error=tls_protocol_error") == true)
        }
        let silent = try Backend { $0.waitForEnd() }
        let short = yaml([silent.address], tls: tls, "timeouts: {connect: 200ms}")
        try await serve(yaml: short, stopping: [silent]) { node in
            let response = try node.get()
            #expect(response.status == 504)
            #expect(response["proxy-status"]?.contains("error=connection_timeout") == true)
            try node.waitForWarning("handshake timed out")
            try silent.record.wait("the connection's end") { $0.ended.count == $0.connections }
        }
        let gone = try Backend { _ in }
        try await serve(yaml: yaml([gone.address], tls: tls), stopping: [gone]) { node in
            let response = try node.get()
            #expect(response.status == 502)
            try node.waitForWarning("connection closed during the handshake")
        }
    }

    @Test("checks are made over TLS, and a certificate that does not verify fails them", arguments: ["http", "tcp"])
    func checks(type: String) async throws {
        let other = try OpenSSLTestCA("Another")
        defer { other.remove() }
        try await secured("DNS:app.example") { backend, testCA in
            let check = "health_check: {type: \(type), interval: 100ms, timeout: 10s, unhealthy_threshold: 1}"
            let good = "{ca: \(testCA.certificate), server_name: app.example}"
            try await serve(yaml: yaml([backend.address], tls: good, check)) { node in
                try await node.untilReady()
                #expect(try await node.admin("/v1/pools").text.contains(#""state":"up""#))
                #expect(try node.get().status == 200)
            }
            let bad = "{ca: \(other.certificate), server_name: app.example}"
            try await serve(yaml: yaml([backend.address], tls: bad, check)) { node in
                try await node.untilReady()
                #expect(try await node.admin("/v1/pools").text.contains(#""state":"down""#))
                #expect(try node.get().status == 503)
            }
        }
    }

    @Test("a close-delimited body without close_notify counts as truncated")
    func untilClose() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let size = 16 << 20
        _ = try testCA.directory.write("large", String(repeating: "x", count: size))
        let server = try OpenSSLServer(issued, in: testCA.directory, "-WWW -naccept 2")
        defer { server.stop() }
        try await serve(yaml: yaml([server.address], tls: "{verify: false}")) { node in
            let whole = try node.get("/large")
            #expect(whole.status == 200 && whole.body.count == size)
            let client = try Client(node.endpoint, receiveBuffer: 1 << 16)
            try client.send(Request.get("/large"))
            var response = try #require(try client.stream.readHead())
            #expect(response.status == 200)
            server.stop()
            #expect(throws: WireError.truncated) { try client.stream.readBody(of: &response) }
        }
    }
}

extension RunningNode {
    /// Waits for a handshake warning that contains `text`.
    fileprivate func waitForWarning(_ text: String) throws {
        try self.warnings.wait("a line in the log") { $0.contains { $0.contains(text) } }
    }
}
