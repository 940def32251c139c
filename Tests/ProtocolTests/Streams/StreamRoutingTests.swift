import ApusConfiguration
import TestTraits
import Testing

@testable import Harness

@Suite("TCP routing by SNI", .sockets)
struct StreamRoutingTests {
    private func yaml(_ routes: [String], _ pools: KeyValuePairs<String, String>, listener: String = "") -> String {
        """
        listeners:
          web:
            address: "127.0.0.1:0"
            protocol: tcp
            \(listener)
            routes:
        \(routes.map { "      - \($0)" }.joined(separator: "\n"))
        admin: {address: "127.0.0.1:0"}
        pools:
        \(pools.map { "  \($0): {backends: [\"\($1)\"]}" }.joined(separator: "\n"))
        """
    }

    /// Returns a ClientHello with this SNI name, split into records of `size` bytes.
    private static func hello(_ name: String, recordsOf size: Int = 1_000) -> [UInt8] {
        func vector(_ lengthBytes: Int, _ content: [UInt8]) -> [UInt8] {
            let shifts = (0..<lengthBytes).reversed().map { 8 * $0 }
            let length: [UInt8] = shifts.map { UInt8(truncatingIfNeeded: content.count >> $0) }
            return length + content
        }
        func joined(_ parts: [UInt8]...) -> [UInt8] { Array(parts.joined()) }
        let sniExtension = joined([0, 0], vector(2, vector(2, joined([0], vector(2, Array(name.utf8))))))
        let random = [UInt8](repeating: 7, count: 32)
        let start = joined([3, 3], random, [0], vector(2, [0x13, 1]), vector(1, [0]))
        let message = joined([1], vector(3, joined(start, vector(2, sniExtension))))
        return stride(from: 0, to: message.count, by: size).flatMap { start in
            let record = Array(message[start..<min(message.count, start + size)])
            return joined([22, 3, 1], vector(2, record))
        }
    }

    @Test("TLS passthrough routes by SNI and ALPN")
    func passthrough() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let backends = try ["one", "two", "rest"].map { name in
            try NginxTLSBackend(try testCA.issue(name, "DNS:\(name).example"))
        }
        defer { for backend in backends { backend.stop() } }
        let routes = [
            "{match: {sni: one.example}, pool: one}", #"{match: {sni: "*.two.example", alpn: [http/1.1]}, pool: two}"#,
            "{match: {alpn: x-two}, pool: two}", "{pool: rest}",
        ]
        let pools: KeyValuePairs = [
            "one": backends[0].address, "two": backends[1].address, "rest": backends[2].address,
        ]
        try await serve(yaml: yaml(routes, pools)) { node in
            #expect(try OpenSSLClient.certificate(node.port, name: "ONE.example") == "one")
            #expect(try OpenSSLClient.certificate(node.port, name: "a.two.example") == "rest")
            #expect(try OpenSSLClient.certificate(node.port, name: nil) == "rest")
            let web = try OpenSSLClient.report(node.port, name: "a.two.example", "-alpn", "http/1.1")
            #expect(web.contains("subject=CN = two"))
            let other = try OpenSSLClient.report(node.port, name: nil, "-alpn", "x-two,http/1.1")
            #expect(other.contains("subject=CN = two"))
            // The backend terminates TLS and handles the traffic inside it.
            let client = try OpenSSLClient(node.port, name: "one.example")
            #expect(try client.get().text.hasSuffix("|one.example|"))
            client.stop()
        }
    }

    @Test("a fragmented ClientHello is routed and forwarded in full")
    func drops() async throws {
        let backends = try ["named", "rest"].map { name in
            try Backend { connection in
                while let bytes = try connection.stream.readSome() { try connection.send("\(name) \(bytes.count)\n") }
            }
        }
        let pools: KeyValuePairs = ["named": backends[0].address, "rest": backends[1].address]
        let routes = ["{match: {sni: a.example}, pool: named}", "{pool: rest}"]
        try await serve(yaml: yaml(routes, pools), stopping: backends) { node in
            for size in [1, 7, 1_000] {
                let hello = Self.hello("a.example", recordsOf: size)
                let before = backends[0].record.now.byteCount
                let client = try node.client()
                for byte in hello {
                    try client.send([byte])
                    await Task.yield()
                }
                try backends[0].record.wait("the whole hello") { $0.byteCount == before + hello.count }
                #expect(backends[0].record.now.bytes.suffix(hello.count) == hello[...])
            }
            #expect(backends[1].record.now.connections == 0)
        }
    }

    @Test("non-TLS clients take the default route at once, and silent ones after a timeout")
    func plain() async throws {
        let backend = try Backend.lineEcho("a")
        let routes = ["{match: {sni: a.example}, pool: nobody}", "{pool: main}"]
        let pools: KeyValuePairs = ["nobody": "127.0.0.1:1", "main": backend.address]
        try await serve(yaml: yaml(routes, pools, listener: "timeouts: {head: 1h}"), stopping: [backend]) { node in
            let client = try node.client()
            try client.send("EHLO\r\n")
            #expect(try client.line() == "a")
            #expect(try client.line() == "a: EHLO")
            let ended = try node.client()
            try ended.send([22, 3, 1])
            ended.finish()
            #expect(try ended.line() == "a")
        }
        let other = try Backend.lineEcho("b")
        let pool: KeyValuePairs = ["nobody": "127.0.0.1:1", "main": other.address]
        try await serve(yaml: yaml(routes, pool, listener: "timeouts: {head: 50ms}"), stopping: [other]) { node in
            let found = try node.client().line()
            #expect(found == "b")
        }
    }

    @Test("where no route matches the client is reset")
    func noRoute() async throws {
        let backend = try Backend.lineEcho("a")
        let pools: KeyValuePairs = ["main": backend.address]
        try await serve(yaml: yaml(["{match: {sni: a.example}, pool: main}"], pools), stopping: [backend]) { node in
            let client = try node.client()
            try client.send(Self.hello("b.example"))
            #expect(try client.isReset())
            #expect(try await node.metric(#"apus_listener_errors_total{listener="web",reason="no_route"}"#) == 1)
        }
    }

    @Test("SNI routing also works with TLS termination")
    func terminated() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let backends = try ["one", "two"].map { try Backend.lineEcho($0) }
        let pools: KeyValuePairs = ["one": backends[0].address, "two": backends[1].address]
        let listener = "tls: {certificates: [\(issued.yaml)]}"
        let routes = ["{match: {sni: one.example}, pool: one}", "{pool: two}"]
        try await serve(yaml: yaml(routes, pools, listener: listener), stopping: backends) { node in
            for (sniName, name) in [("one.example", "one"), ("a.example", "two")] {
                let client = try OpenSSLClient(node.port, name: sniName)
                #expect(try client.peer.stream.readLine() == name)
                try client.send("x\r\n")
                #expect(try client.peer.stream.readLine() == "\(name): x")
                client.stop()
            }
            let plain = try node.client()
            try plain.send("no TLS\r\n")
            try unlessClosed { try plain.stream.readToEnd() }
            try await node.until(#"apus_tls_handshakes_total{listener="web"}"#, is: 2)
            let failures = #"apus_tls_handshake_failures_total{listener="web",reason="protocol_error"}"#
            try await node.until(failures, is: 1)
        }
    }

    @Test("backends may speak TLS with clients that do not")
    func securedBackend() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let backend = try NginxTLSBackend(try testCA.issue("a", "DNS:app.example"), listen: "proxy_protocol")
        defer { backend.stop() }
        let tls = "tls: {ca: \(testCA.certificate), server_name: app.example}, send_proxy: v2"
        try await serve(yaml: streamYAML(["\"\(backend.address)\""], pool: tls)) { node in
            let client = try node.client()
            #expect(try client.get().text.hasSuffix("|app.example|"))
            #expect(try client.get().status == 200)
        }
        let wrong = "tls: {ca: \(testCA.certificate), server_name: other.example}, send_proxy: v2"
        try await serve(yaml: streamYAML(["\"\(backend.address)\""], pool: wrong)) { node async throws in
            #expect(try node.client().isReset())
            try await node.until(#"apus_errors_total{pool="main",reason="tls_certificate_error"}"#, is: 1)
        }
    }
}
