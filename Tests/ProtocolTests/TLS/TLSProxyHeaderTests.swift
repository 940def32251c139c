import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Harness

@Suite("PROXY headers and TLS", .sockets)
struct TLSProxyHeaderTests {
    /// An nginx configuration that echoes the PROXY client.
    ///
    /// `/strict` fails for any but 127.0.0.3.
    private static let who = """
        location /who { return 200 $proxy_protocol_addr; }
        location /strict { if ($proxy_protocol_addr != 127.0.0.3) { return 500; } return 200; }
        """

    /// Runs an nginx that expects a PROXY header followed by TLS.
    private func announced(_ body: (NginxTLSBackend, _ pool: String) async throws -> Void) async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("backend", "DNS:app.example")
        let backend = try NginxTLSBackend(issued, Self.who, listen: "proxy_protocol")
        defer { backend.stop() }
        let tls = "{ca: \(testCA.certificate), server_name: app.example}"
        try await body(backend, "backends: [\"\(backend.address)\"], tls: \(tls)")
    }

    @Test("the PROXY header precedes the handshake, whose timeout starts after it")
    func fromFront() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let backend = try Backend.responding(RawResponse.ok("secret"))
        let listener = """
            accept_proxy: [127.0.0.2]
            tls: {certificates: [\(issued.yaml)], handshakes: {limit: 1, timeout: 1s}}
            """
        func failures(_ reason: String) -> String {
            #"apus_tls_handshake_failures_total{listener="web",reason="\#(reason)"}"#
        }
        let admin = #"admin: {address: "127.0.0.1:0"}"#
        try await serve(backend, listener: listener, rest: admin) { node in
            let silent = try Client(node.endpoint, from: .ip("127.0.0.2", port: 0))
            // Other clients' handshakes do not evict the waiting connection.
            for _ in 0..<2 {
                let response = try curl(
                    testCA,
                    "--haproxy-protocol",
                    "--interface",
                    "127.0.0.2",
                    "--resolve",
                    "a.example:\(node.port):127.0.0.1",
                    "https://a.example:\(node.port)/x"
                )
                #expect(response.status == 0 && response.text == "secret", "\(response)")
            }
            #expect(backend.requests.last?["x-forwarded-proto"] == "https")
            let other = try OpenSSLClient(node.port)
            #expect(try other.get().status == 200)
            #expect(try await node.metric(failures("limit")) == 0)
            #expect(try await node.metric(failures("timeout")) == 0)
            try silent.send("PROXY TCP4 203.0.113.9 198.51.100.2 4711 443\r\n")
            #expect((try? silent.hasEnded()) != false)
            try await node.until(failures("timeout"), is: 1)
        }
    }

    @Test(
        "backends get the PROXY header before the handshake, and connections are reused per client",
        arguments: ["v1", "v2"]
    )
    func toBackend(version: String) async throws {
        try await announced { backend, pool in
            let yaml = """
                listeners:
                  web: {address: "127.0.0.1:0", pool: main}
                pools:
                  main: {\(pool), send_proxy: \(version), health_check: {path: /who, interval: 100ms}}
                """
            try await serve(yaml: yaml) { node in
                try await node.untilReady()
                for host in ["127.0.0.3", "127.0.0.4", "127.0.0.3"] {
                    let client = try Client(node.endpoint, from: .ip(host, port: 0))
                    let texts = try (0..<2).map { _ in try client.get("/who").text }
                    #expect(texts == [host, host])
                    let numbers = try (0..<2).map { _ in try client.get("/").text }
                    #expect(Set(numbers).count == 1)
                }
            }
        }
    }

    @Test("mirrors use the PROXY protocol and TLS too", arguments: ["", ", send_proxy: v1", ", send_proxy: v2"])
    func mirrored(more: String) async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("backend", "DNS:app.example")
        let isAnnounced = !more.isEmpty
        let shadow = try NginxTLSBackend(
            issued,
            isAnnounced ? Self.who : "",
            listen: isAnnounced ? "proxy_protocol" : ""
        )
        defer { shadow.stop() }
        let main = try Backend.responding()
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", routes: [{mirror: {pool: shadow}, pool: main}]}
            admin: {address: "127.0.0.1:0"}
            pools:
              main: {backends: ["\(main.address)"]}
              shadow:
                {backends: ["\(shadow.address)"], tls: {ca: \(testCA.certificate), server_name: app.example}\(more)}
            """
        try await serve(yaml: yaml, stopping: [main]) { node in
            let client = try Client(node.endpoint, from: .ip("127.0.0.3", port: 0))
            for index in 1...3 {
                #expect(try client.get(isAnnounced ? "/strict" : "/").status == 200)
                try await node.until(#"apus_requests_total{pool="shadow",code="200"}"#, is: index)
            }
        }
    }

    @Test("plaintext mirror connections get a PROXY header and are not shared between clients")
    func mirroredInTheClear() async throws {
        let headers = Monitor<[String]>([])
        let shadow = try Backend { connection in
            guard let line = try connection.stream.readLine() else { return }
            headers.update { $0.append(String(line.split(separator: " ")[2])) }
            while try connection.request() != nil { try connection.send(RawResponse.ok()) }
        }
        let main = try Backend.responding()
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", routes: [{mirror: {pool: shadow}, pool: main}]}
            pools:
              main: {backends: ["\(main.address)"]}
              shadow: {backends: ["\(shadow.address)"], send_proxy: v1}
            """
        try await serve(yaml: yaml, stopping: [main, shadow]) { node in
            for (index, host) in ["127.0.0.3", "127.0.0.4"].enumerated() {
                let client = try Client(node.endpoint, from: .ip(host, port: 0))
                #expect(try client.get().status == 200)
                try shadow.record.wait("the copy") { $0.requests.count > index }
            }
            #expect(headers.now == ["127.0.0.3", "127.0.0.4"])
        }
    }
}
