import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Harness

@Suite("Routes by the client's address", .sockets)
struct ClientRouteTests {
    private static let network = "{match: {client: [127.0.0.2, 203.0.113.0/24]}, pool: inside}"

    @Test("HTTP requests are routed by the real client address")
    func requests() async throws {
        let (inside, outside) = (try Backend.responding(), try Backend.responding())
        try await serve(
            routes: [Self.network, "{match: {client: {not: 127.0.0.3}}, pool: outside}"],
            pools: ["inside": inside, "outside": outside],
            listener: "trusted_proxies: 127.0.0.4"
        ) { (node: RunningNode) async throws in
            func status(from address: String, _ fields: String = "") throws -> Int {
                try Client(node.endpoint, from: .ip(address, port: 0)).get("/\(address)", fields).status
            }
            #expect(try status(from: "127.0.0.2") == 200)
            #expect(try status(from: "127.0.0.1", "X-Forwarded-For: 203.0.113.9") == 200)
            #expect(try status(from: "127.0.0.3") == 404)
            #expect(try status(from: "127.0.0.4", "X-Forwarded-For: 203.0.113.9") == 200)
            #expect(try status(from: "127.0.0.4", "X-Forwarded-For: 192.0.2.1") == 200)
        }
        #expect(inside.record.now.targets == ["/127.0.0.2", "/127.0.0.4"])
        #expect(outside.record.now.targets == ["/127.0.0.1", "/127.0.0.4"])
    }

    @Test("TCP connections are routed by client address, without waiting for an unneeded SNI name")
    func streams() async throws {
        let (inside, outside, named) = (
            try Backend.lineEcho("inside"), try Backend.lineEcho("outside"), try Backend.lineEcho("named")
        )
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                protocol: tcp
                accept_proxy: 127.0.0.5
                timeouts: {head: 24h}
                routes:
                  - \(Self.network)
                  - match: {client: {not: 127.0.0.3}, sni: shop.example}
                    pool: named
                  - match: {client: 127.0.0.3}
                    pool: outside
            pools:
              inside: {backends: ["\(inside.address)"]}
              outside: {backends: ["\(outside.address)"]}
              named: {backends: ["\(named.address)"]}
            """
        try await serve(yaml: yaml, stopping: [inside, outside, named]) { (node: RunningNode) async throws in
            func first(from address: String, _ header: [UInt8] = []) throws -> String? {
                let client = try Client(node.endpoint, from: .ip(address, port: 0))
                if !header.isEmpty { try client.stream.send(header) }
                return try client.line()
            }
            // These backends speak first, and the ClientHello timeout never expires.
            #expect(try first(from: "127.0.0.2") == "inside")
            #expect(try first(from: "127.0.0.3") == "outside")
            #expect(try first(from: "127.0.0.5", Array("PROXY TCP4 203.0.113.7 127.0.0.1 1 2\r\n".utf8)) == "inside")
            // The downstream proxy terminated TLS and reports the client's SNI and ALPN.
            let signature: [UInt8] = [13, 10, 13, 10, 0, 13, 10, 0x51, 0x55, 0x49, 0x54, 10]
            let tlvs: [UInt8] = [1, 0, 2] + Array("h2".utf8) + [2, 0, 12] + Array("shop.example".utf8)
            let payload: [UInt8] = [192, 0, 2, 1, 127, 0, 0, 1, 0, 1, 0, 2] + tlvs
            #expect(
                try first(from: "127.0.0.5", signature + [0x21, 0x11, 0, UInt8(payload.count)] + payload) == "named"
            )
        }
    }

    @Test("UDP datagrams are routed by client address and dropped if no route matches")
    func datagrams() async throws {
        let (inside, outside) = (try DatagramBackend.echoing("inside"), try DatagramBackend.echoing("outside"))
        defer { for backend in [inside, outside] { backend.stop() } }
        let yaml = """
            listeners:
              dns:
                address: "127.0.0.1:0"
                protocol: udp
                routes: [\(Self.network), {match: {client: {not: 127.0.0.3}}, pool: outside}]
            pools:
              inside: {backends: ["\(inside.address)"]}
              outside: {backends: ["\(outside.address)"]}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml) { node in
            try await node.untilReady()
            #expect(try node.datagramClient(from: "127.0.0.2").exchange("a") == "inside:a")
            #expect(try node.datagramClient(from: "127.0.0.1").exchange("b") == "outside:b")
            try node.datagramClient(from: "127.0.0.3").send("c")
            try await node.until(#"apus_udp_datagrams_lost_total{listener="dns",reason="no_route"}"#, is: 1)
        }
    }
}
