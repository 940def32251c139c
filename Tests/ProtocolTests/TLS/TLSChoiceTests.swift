import TestTraits
import Testing

@testable import Harness

@Suite("Negotiation from the ClientHello", .sockets)
struct TLSChoiceTests {
    private let admin = #"admin: {address: "127.0.0.1:0"}"#

    @Test("each client gets a key type it supports, in any certificate order")
    func keyKinds() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let ecdsa = try testCA.issue("ecdsa", "DNS:a.example")
        let rsa = try testCA.issue("rsa", "DNS:a.example", key: ["rsa:2048"])
        for order in [[ecdsa, rsa], [rsa, ecdsa]] {
            let list = order.map(\.yaml).joined(separator: ", ")
            try await serve(.responding(), listener: "tls: {certificates: [\(list)]}") { node in
                let port = node.port
                let old = ["-tls1_2", "-cipher"]
                let clients = [
                    ("rsa", try OpenSSLClient.report(port, old[0], old[1], "ECDHE-RSA-AES128-GCM-SHA256")),
                    ("ecdsa", try OpenSSLClient.report(port, old[0], old[1], "ECDHE-ECDSA-AES128-GCM-SHA256")),
                    ("rsa", try OpenSSLClient.report(port, "-tls1_3", "-sigalgs", "rsa_pss_rsae_sha256")),
                    ("ecdsa", try OpenSSLClient.report(port, "-tls1_3", "-sigalgs", "ecdsa_secp256r1_sha256")),
                ]
                for (name, report) in clients { #expect(report.contains("subject=CN = \(name)"), "\(report)") }
                let client = try OpenSSLClient(port, ["-tls1_3", "-sigalgs", "rsa_pss_rsae_sha256"])
                #expect(try client.get().status == 200)
            }
        }
    }

    @Test("a client that disconnects during its ClientHello is counted at once")
    func goneClient() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let list = [try testCA.issue("a", "DNS:a.example"), try testCA.issue("b", "DNS:b.example")]
            .map(\.yaml).joined(separator: ", ")
        try await serve(.responding(), listener: "tls: {certificates: [\(list)]}", rest: admin) { node in
            let half = try node.client()
            try half.send([0x16, 3, 1])
            half.finish()
            #expect((try? half.hasEnded()) != false)
            try await node.until(#"apus_tls_handshake_failures_total{listener="web",reason="client_gone"}"#, is: 1)
        }
    }

    @Test("a TCP listener negotiates its configured ALPN protocols and rejects others")
    func applicationProtocols() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let listener = "protocol: tcp\ntls: {certificates: [\(issued.yaml)], alpn: [postgresql, h2]}"
        try await serve(.responding(), listener: listener, rest: admin) { node in
            let agreed = try OpenSSLClient.report(node.port, "-alpn", "h2,postgresql")
            #expect(agreed.contains("ALPN protocol: postgresql"))
            #expect(try OpenSSLClient.report(node.port).contains("No ALPN negotiated"))
            let refused = try OpenSSLClient.report(node.port, "-alpn", "http/1.1")
            #expect(refused.contains("Cipher is (NONE)"))
            let metric = #"apus_tls_handshake_failures_total{listener="web",reason="no_application_protocol"}"#
            try await node.until(metric, is: 1)
        }
    }

    @Test("a request for another certificate's host is misdirected, unless a trusted proxy sends it")
    func misdirected() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let list = [try testCA.issue("a", "DNS:a.example"), try testCA.issue("b", "DNS:b.example")]
            .map(\.yaml).joined(separator: ", ")
        func statuses(_ more: String) async throws -> [String] {
            try await serve(.responding(), listener: "tls: {certificates: [\(list)]}\(more)") { node in
                try [("--http2", "a"), ("--http2", "b"), ("--http2", "c"), ("--http1.1", "b")].map { version, host in
                    try curl(
                        testCA,
                        version,
                        "--resolve",
                        "a.example:\(node.port):127.0.0.1",
                        "--output",
                        "/dev/null",
                        "--write-out",
                        "%{http_code}",
                        "--header",
                        "Host: \(host).example",
                        "https://a.example:\(node.port)/"
                    ).text
                }
            }
        }
        #expect(try await statuses("") == ["200", "421", "200", "200"])
        #expect(try await statuses("\ntrusted_proxies: [127.0.0.1]") == ["200", "200", "200", "200"])
    }

    @Test("each backend of a pool chooses the version of HTTP")
    func chosenVersions() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("b", "IP:127.0.0.1")
        for (words, version) in [("http2", "HTTP/2.0"), ("", "HTTP/1.1")] {
            let backend = try NginxTLSBackend(issued, "add_header X-Version $server_protocol;", listen: words)
            defer { backend.stop() }
            let yaml = """
                listeners: {web: {address: "127.0.0.1:0", pool: main}}
                pools:
                  main:
                    protocol: auto
                    tls: {ca: \(testCA.certificate)}
                    health_check: {path: /, interval: 1s}
                    backends: ["\(backend.address)"]
                """
            try await serve(yaml: yaml) { node in
                let client = try node.client()
                for _ in 0..<3 { #expect(try client.get()["x-version"] == version) }
            }
        }
    }
}
