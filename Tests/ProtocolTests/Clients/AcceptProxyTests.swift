import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Harness

@Suite("Accepting the PROXY protocol", .sockets)
struct AcceptProxyTests {
    private static let line = "PROXY TCP4 203.0.113.9 198.51.100.2 4711 80\r\n"
    private static let signature: [UInt8] = [13, 10, 13, 10, 0, 13, 10, 0x51, 0x55, 0x49, 0x54, 10]

    /// Runs a node whose downstream proxy connects from 127.0.0.2.
    private func serveFront(
        _ listener: String = "",
        _ body: (RunningNode, Backend) async throws -> Void
    ) async throws {
        let backend = try Backend.responding()
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", pool: main, accept_proxy: [127.0.0.2]\(listener)}
            pools:
              main: {backends: ["\(backend.address)"]}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml, stopping: [backend]) { try await body($0, backend) }
    }

    private func front(_ node: RunningNode) throws -> Client {
        try Client(node.endpoint, from: .ip("127.0.0.2", port: 0))
    }

    private static let refused = #"apus_listener_errors_total{listener="web",reason="malformed_proxy_header"}"#

    @Test("the PROXY header's client applies to all requests on the connection")
    func line() async throws {
        try await serveFront { node, backend in
            let front = try front(node)
            #expect(try front.exchange(Self.line + Request.get("/one")).status == 200)
            #expect(try front.get("/two", "X-Forwarded-For: 192.0.2.66").status == 200)
            #expect(backend.requests.map { $0.values("x-forwarded-for") } == [["203.0.113.9"], ["203.0.113.9"]])
        }
    }

    @Test("a v2 header with IPv6 addresses and TLVs is accepted")
    func binary() async throws {
        try await serveFront { node, backend in
            let address: [UInt8] = [0x20, 0x01, 0x0D, 0xB8] + Array(repeating: 0, count: 11) + [7]
            let payload = address + address + [0x12, 0x34, 0, 80, 0x04, 0, 2, 0xAA, 0xBB]
            let front = try front(node)
            try front.send(Self.signature + [0x21, 0x21, 0, UInt8(payload.count)] + payload)
            #expect(try front.get().status == 200)
            #expect(backend.requests.last?.values("x-forwarded-for") == ["2001:db8::7"])
        }
    }

    @Test("the PROXY header conveys the client's use of TLS and its host")
    func secure() async throws {
        let backend = try Backend.responding()
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                accept_proxy: 127.0.0.1
                routes: [{redirect: {scheme: https}}, {pool: main}]
            pools:
              main: {backends: ["\(backend.address)"]}
            """
        let addresses: [UInt8] = [203, 0, 113, 9, 198, 51, 100, 2, 0x12, 0x67, 0, 80]
        let host = Array("shop.example".utf8)
        try await serve(yaml: yaml, stopping: [backend]) { (node: RunningNode) async throws in
            for (flags, status) in [(0, 301), (1, 200), (5, 200)] as [(UInt8, Int)] {
                let values: [UInt8] = [0x20, 0, 5, flags, 0, 0, 0, 0, 0x02, 0, UInt8(host.count)] + host
                let payload = addresses + values
                let front = try node.client()
                try front.send(Self.signature + [0x21, 0x11, 0, UInt8(payload.count)] + payload)
                #expect(try front.get().status == status)
                guard status == 200 else { continue }
                #expect(backend.requests.last?.values("x-forwarded-proto") == ["https"])
                #expect(backend.requests.last?.values("x-forwarded-port") == ["443"])
                #expect(try front.exchange("GET / HTTP/1.0\r\n\r\n").status == 200)
                #expect(backend.requests.last?["host"] == "shop.example")
            }
        }
    }

    @Test("a header without addresses makes the proxy the client", arguments: ["local", "unspecified", "unknown"])
    func local(kind: String) async throws {
        try await serveFront { node, backend in
            let front = try front(node)
            switch kind {
            case "local": try front.send(Self.signature + [0x20, 0x11, 0, 2, 9, 9])
            case "unspecified": try front.send(Self.signature + [0x21, 0x00, 0, 0])
            default: try front.send("PROXY UNKNOWN 1.2.3.4\r\n")
            }
            #expect(try front.get().status == 200)
            #expect(backend.requests.last?.values("x-forwarded-for") == ["127.0.0.2"])
        }
    }

    @Test("a header may arrive byte by byte and share a read with the request")
    func drops() async throws {
        try await serveFront { node, backend in
            let front = try front(node)
            for byte in Array((Self.line + "GET / HT").utf8) {
                try front.send([byte])
                await Task.yield()
            }
            try front.send("TP/1.1\r\nHost: a.example\r\n\r\n" + Request.get("/second"))
            #expect(try front.response().status == 200)
            #expect(try front.response().status == 200)
            #expect(backend.requests.map(\.target) == ["/", "/second"])
        }
    }

    @Test(
        "a proxy without a valid header gets no response",
        arguments: [
            Request.get(), "PROXY TCP4 203.0.113.9 198.51.100.2 4711\r\n",
            "PROXY " + String(repeating: "x", count: 200),
            "\r\n\r\n\u{0}\r\nQUIX\n",
        ]
    )
    func otherwise(text: String) async throws {
        try await serveFront { node, backend in
            let front = try front(node)
            try front.send(text)
            do {
                #expect(try front.hasEnded())
            } catch WireError.reset {
                // What had not been read when it was closed.
            }
            #expect(backend.record.now.connections == 0)
            try await node.until(Self.refused, is: 1)
        }
    }

    @Test("other peers need no PROXY header and may not send one")
    func others() async throws {
        try await serveFront { node, backend in
            #expect(try node.exchange(Self.line + Request.get()).status == 400)
            let client = try node.client()
            try client.send(Self.signature + [0x20, 0x00, 0, 0])
            #expect(try client.response().status == 400)
            #expect(try node.get().status == 200)
            #expect(backend.requests.map { $0.values("x-forwarded-for") } == [["127.0.0.1"]])
        }
    }

    @Test("the head timeout applies to the PROXY header")
    func slow() async throws {
        try await serveFront(", timeouts: {head: 100ms}") { node, backend in
            for start in ["", "PROXY TCP4 "] {
                let front = try front(node)
                if !start.isEmpty { try front.send(start) }
                #expect(try front.hasEnded())
            }
            #expect(backend.record.now.connections == 0)
        }
    }

    @Test("trusted_proxies is matched against the address in the PROXY header")
    func trustedBehind() async throws {
        try await serveFront(", trusted_proxies: [203.0.113.9]") { node, backend in
            let front = try front(node)
            let fields = "X-Forwarded-For: 192.0.2.7\r\nX-Forwarded-Proto: https"
            #expect(try front.exchange(Self.line + Request.get("/", fields)).status == 200)
            #expect(backend.requests.last?.values("x-forwarded-for") == ["192.0.2.7, 203.0.113.9"])
            #expect(backend.requests.last?.values("x-forwarded-proto") == ["https"])
            // This does not make the header's sender trusted.
            let local = try self.front(node)
            #expect(try local.exchange("PROXY UNKNOWN\r\n" + Request.get("/", fields)).status == 200)
            #expect(backend.requests.last?.values("x-forwarded-for") == ["127.0.0.2"])
        }
    }

    @Test("ip_hash uses the client in the PROXY header")
    func hash() async throws {
        let backends = try (0..<4).map { _ in try Backend.responding() }
        let list = backends.map { "\"\($0.address)\"" }.joined(separator: ", ")
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", pool: main, accept_proxy: [127.0.0.1]}
            pools:
              main: {algorithm: ip_hash, backends: [\(list)]}
            """
        try await serve(yaml: yaml, stopping: backends) { (node: RunningNode) async throws in
            for number in 0..<20 {
                let line = "PROXY TCP4 203.0.113.\(number) 198.51.100.2 \(1_000 + number) 80\r\n"
                let before = backends.map(\.requests.count)
                for _ in 0..<2 { #expect(try node.exchange(line + Request.get()).status == 200) }
                let grown = backends.indices.filter { backends[$0].requests.count > before[$0] }
                #expect(grown.count == 1)
            }
            #expect(backends.count { !$0.requests.isEmpty } > 1)
        }
    }
}
