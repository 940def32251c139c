import ApusConfiguration
import Base
import Glibc
import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("Reloading UDP listeners", .sockets)
struct DatagramReloadTests {
    @Test("sessions stay at their backends while others come and go")
    func sessionsStay() async throws {
        let (one, two) = (try DatagramBackend.echoing("one"), try DatagramBackend.echoing("two"))
        try await serveDatagrams(one, two) { node in
            let clients = try (0..<2).map { _ in try node.datagramClient() }
            #expect(try clients.map { try $0.exchange("a") }.sorted() == ["one:a", "two:a"])
            let port = try #require(one.requests.now.last?.port)
            // The backend's index and the pool's algorithm both change.
            let three = try DatagramBackend.echoing("three")
            defer { three.stop() }
            try await node.reload(datagramConfiguration([three, one], pool: "algorithm: least_connections"))
            #expect(try clients.map { try $0.exchange("b") }.sorted() == ["one:b", "three:b"])
            #expect(one.requests.now.last?.port == port)
            #expect(try await node.metric(#"apus_backend_in_flight{pool="main",backend="one"}"#) == 1)
        }
    }

    @Test("a limit added by a reload counts existing sessions, and removing it releases them")
    func limits() async throws {
        let backend = try DatagramBackend.echoing("one")
        try await serveDatagrams(backend) { node in
            let (client, other) = (try node.datagramClient(), try node.datagramClient())
            _ = try client.exchange("a")
            try await node.reload(datagramConfiguration([backend], pool: "max_connections: 1"))
            #expect(try client.exchange("b") == "one:b")
            try other.send("c")
            try await node.until(#"apus_udp_datagrams_lost_total{listener="dns",reason="no_backend"}"#, is: 1)
            try await node.reload(datagramConfiguration([backend]))
            #expect(try client.exchange("d") == "one:d")
            #expect(try other.exchange("e") == "one:e")
            try await node.reload(datagramConfiguration([backend], pool: "max_connections: 3"))
            for one in [client, other, try node.datagramClient()] { #expect(try one.exchange("f") == "one:f") }
        }
    }

    @Test("listeners can be added and removed")
    func listeners() async throws {
        let backend = try DatagramBackend.echoing("one")
        let once = "sessions: {responses: 1}"
        try await serveDatagrams(backend, listener: once) { node in
            let both = datagramConfiguration([backend], listener: once)
                .replacing(
                    "\npools:",
                    with: "\n  more: {address: \"127.0.0.1:0\", protocol: udp, pool: main, \(once)}\npools:"
                )
            try await node.reload(both)
            guard case .ip(let host, let port) = node.endpoint("more") else { throw WireError.malformed("no listener") }
            let client = try DatagramSocket(to: .ip(host, port: port))
            #expect(try client.exchange("a") == "one:a")
            try await node.reload(datagramConfiguration([backend], listener: once))
            // Nobody listens there any more.
            #expect(try unlessClosed { try client.exchange("b") } == nil)
            #expect(try node.datagramClient().exchange("c") == "one:c")
        }
    }

    @Test("the first UDP listener honors earlier backend overrides")
    func lateListener() async throws {
        let (one, two) = (try DatagramBackend.echoing("one"), try DatagramBackend.echoing("two"))
        defer { for backend in [one, two] { backend.stop() } }
        let udp = datagramConfiguration([one, two])
        try await serve(yaml: udp.replacing(", protocol: udp", with: "")) { node in
            try await node.untilReady()
            #expect(try await node.put("/v1/pools/main/backends/one", #"{"drain": true}"#).status == 200)
            try await node.until(backend: "one", isUp: false)
            try await node.reload(udp)
            for _ in 0..<4 { #expect(try node.datagramClient().exchange("a") == "two:a") }
        }
    }

    @Test("a port changes from TCP to UDP")
    func anotherProtocol() async throws {
        let backend = try DatagramBackend.echoing("one")
        defer { backend.stop() }
        // A dedicated address, so that no other test has the port for UDP.
        let host = "127.0.0.77"
        let reservation = try RefusingPort(host: host)
        defer { withExtendedLifetime(reservation) {} }
        let port = reservation.number
        let udp = datagramConfiguration([backend], address: "\(host):\(port)")
        try await serve(yaml: udp.replacing(", protocol: udp", with: "")) { node in
            try await node.untilReady()
            #expect(try unlessClosed { try node.datagramClient(at: host).exchange("a") } == nil)
            try await node.reload(udp)
            #expect(try node.datagramClient(at: host).exchange("b") == "one:b")
        }
    }
}
