import TestTraits
import Testing

@testable import Harness

@Suite("Failed TLS handshakes", .sockets)
struct TLSHandshakeTests {
    private let admin = #"admin: {address: "127.0.0.1:0"}"#

    private func failures(_ reason: String) -> String {
        #"apus_tls_handshake_failures_total{listener="web",reason="\#(reason)"}"#
    }

    /// Runs a node whose clients speak TLS.
    private func secured(_ more: String = "", _ body: (RunningNode) async throws -> Void) async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let listener = "tls: {certificates: [\(issued.yaml)]\(more)}"
        try await serve(.responding(), listener: listener, rest: admin, body)
    }

    @Test("a plaintext request is redirected to HTTPS and affects only its connection")
    func plainRequest() async throws {
        try await secured { node in
            let secure = try OpenSSLClient(node.port)
            #expect(try secure.get().status == 200)
            let plain = try node.client()
            try plain.send("GET /a%20b?c=1 HTTP/1.1\r\nHost: a.example:8443\r\n")
            try plain.send("Accept: */*\r\n\r\nmore")
            let response = String(decoding: try plain.stream.readToEnd(), as: UTF8.self)
            #expect(
                response.hasPrefix("HTTP/1.1 307 ")
                    && response.contains("\r\nLocation: https://a.example:8443/a%20b?c=1\r\n")
            )
            let probe = try node.exchange("GET / HTTP/1.0\r\n\r\n")
            #expect(probe.status == 400 && probe.text.contains("https"))
            try await node.until(failures("plain_http"), is: 2)
            #expect(try secure.get().status == 200)
        }
    }

    @Test("invalid TLS closes the connection")
    func garbage() async throws {
        try await secured { node in
            let client = try node.client()
            try client.send([0x16, 3, 1, 0, 4, 9, 9, 9, 9])
            try unlessClosed { try client.stream.readToEnd() }
            try await node.until(failures("protocol_error"), is: 1)
        }
    }

    @Test("a silent or stalled handshake times out")
    func silence() async throws {
        try await secured(", handshakes: {timeout: 1s}") { node in
            let silent = try node.client()
            let slow = try node.client()
            try slow.send([0x16, 3, 1])
            #expect((try? silent.hasEnded()) != false)
            #expect((try? slow.hasEnded()) != false)
            try await node.until(failures("timeout"), is: 2)
            // The timeout applies only to the handshake.
            let client = try OpenSSLClient(node.port)
            #expect(try client.get().status == 200)
        }
    }

    @Test("a disconnect during the handshake is counted and leaks nothing")
    func goneClient() async throws {
        try await secured { node in
            let gone = try node.client()
            try gone.send([0x16, 3, 1])
            gone.close()
            try await node.until(failures("client_gone"), is: 1)
            let half = try node.client()
            try half.send([0x16, 3, 1])
            half.finish()
            #expect((try? half.hasEnded()) != false)
            try await node.until(failures("client_gone"), is: 2)
            try await node.until(#"apus_listener_connections{listener="web"}"#, is: 0)
        }
    }

    @Test("an empty probe is not counted", arguments: ["http", "tcp"], ["", "PROXY UNKNOWN\r\n"])
    func emptyProbe(kind: String, header: String) async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let listener = """
            protocol: \(kind)
            tls: {certificates: [\(try testCA.issue("a", "DNS:a.example").yaml)]}
            \(header.isEmpty ? "" : "accept_proxy: [127.0.0.1]")
            """
        try await serve(.responding(), listener: listener, rest: admin) { node in
            let connections = #"apus_listener_connections{listener="web"}"#
            for resets in [false, true] {
                let probe = try node.client()
                if !header.isEmpty { try probe.send(header) }
                try await node.until(connections, is: 1)
                if resets { probe.reset() } else { probe.close() }
                try await node.until(connections, is: 0)
            }
            #expect(try await node.metric(failures("client_gone")) == 0)
            #expect(try await node.metric(#"apus_listener_errors_total{listener="web",reason="client_gone"}"#) == 0)

            // Some of these are reset before the node has accepted them.
            for _ in 0..<50 {
                let probe = try node.client()
                if !header.isEmpty { try probe.send(header) }
                probe.reset()
            }
            let last = try node.client()
            try last.send(Array(header.utf8) + [0x16, 3, 1])
            last.finish()
            try await node.until(failures("client_gone"), is: 1)
            try await node.until(connections, is: 0)
            for reason in ["proxy_header", "protocol_error"] { #expect(try await node.metric(failures(reason)) == 0) }
            #expect(try await node.metric(failures("client_gone")) == 1)
        }
    }

    @Test("the oldest handshake is dropped at the limit, so silent clients cannot block others")
    func tooMany() async throws {
        try await secured(", handshakes: {limit: 2}") { node in
            let silent = try (0..<3).map { _ in try node.client() }
            #expect((try? silent[0].hasEnded()) != false)
            let client = try OpenSSLClient(node.port)
            #expect(try client.get().status == 200)
            #expect((try? silent[1].hasEnded()) != false)
            try await node.until(failures("limit"), is: 2)
            // Established connections do not count toward the limit.
            let others = try (0..<2).map { _ in try node.client() }
            #expect(try client.get().status == 200)
            for other in others + silent { other.close() }
        }
    }

    @Test("a client that rejects the certificate is counted")
    func rejection() async throws {
        try await secured { node in
            let testCA = try OpenSSLTestCA("Another")
            defer { testCA.remove() }
            // With TLS 1.3, curl sends its alert unencrypted, so the server does not recognize it as an alert.
            let response = try curl(
                testCA,
                "--tls-max",
                "1.2",
                "--resolve",
                "a.example:\(node.port):127.0.0.1",
                "https://a.example:\(node.port)/"
            )
            #expect(response.status == 60)
            try await node.until(failures("alert_received"), is: 1)
        }
    }
}
