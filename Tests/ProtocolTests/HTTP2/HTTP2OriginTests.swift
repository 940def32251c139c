import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("Client identity over HTTP/2", .sockets)
struct HTTP2OriginTests {
    @Test(
        "a PROXY header applies to all streams, and backend connections are reserved for its client"
    )
    func proxyHeader() async throws {
        let backend = try Backend { connection in
            guard try connection.stream.readLine()?.hasPrefix("PROXY TCP4 192.0.2.1 ") == true else { return }
            while try connection.request() != nil { try connection.send(RawResponse.ok()) }
        }
        try await serve(backend, listener: "accept_proxy: [127.0.0.0/8]", pool: "send_proxy: v1") { node in
            let client = try RawHTTP2Peer(node.endpoint, introduction: "PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n")
            for _ in 0..<3 { #expect(try client.exchange(RawHTTP2Peer.request()).status == 200) }
            #expect(backend.requests.map { $0["x-forwarded-for"] } == ["192.0.2.1", "192.0.2.1", "192.0.2.1"])
            #expect(backend.record.now.connections == 1)
            client.stream.close()
            try backend.record.wait("the end of what was kept for the client") { $0.ended == [0] }
        }
    }

    @Test("a trusted proxy names the client of each stream")
    func trustedProxy() async throws {
        let backend = try Backend.responding()
        try await serve(backend, listener: "trusted_proxies: [127.0.0.0/8]") { node in
            let client = try RawHTTP2Peer(node.endpoint)
            for address in ["192.0.2.1", "192.0.2.2"] {
                let fields = RawHTTP2Peer.request("GET", "/", ("x-forwarded-for", address))
                #expect(try client.exchange(fields).status == 200)
            }
            #expect(backend.requests.map { $0["x-forwarded-for"] } == ["192.0.2.1, 127.0.0.1", "192.0.2.2, 127.0.0.1"])
        }
    }

    @Test("a backend connection with connection-based authentication serves only that client connection")
    func connectionLogin() async throws {
        let backend = try Backend.responding()
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let login = RawHTTP2Peer.request("GET", "/", ("authorization", "Negotiate YII="))
            #expect(try client.exchange(login).status == 200)
            #expect(try node.get().status == 200)
            #expect(try client.exchange(RawHTTP2Peer.request()).status == 200)
            #expect(backend.record.now.requests.map(\.connection) == [0, 1, 0])
            client.stream.close()
            try backend.record.wait("the end of what was kept for the client") { $0.ended == [0] }
        }
    }

    @Test("a client's certificate goes with each of its requests")
    func certificate() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let own = try testCA.issue("client", "")
        let backend = try Backend.responding()
        let tls = "tls: {certificates: [\(issued.yaml)], client_certificates: {ca: \(testCA.certificate)}}"
        try await serve(backend, listener: tls) { node in
            let response = try curl(
                testCA,
                "--write-out",
                "|%{http_version}",
                "--resolve",
                "a.example:\(node.port):127.0.0.1",
                "--cert",
                own.certificate,
                "--key",
                own.key,
                "https://a.example:\(node.port)/"
            )
            #expect(response.text == "ok|2")
            #expect(backend.requests.first?["x-forwarded-client-cert"]?.contains("CN=client") == true)
        }
    }
}
