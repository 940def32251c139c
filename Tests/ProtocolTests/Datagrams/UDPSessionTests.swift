import ApusConfiguration
import Base
import Glibc
import NIOCore
import TestTraits
import Testing

@testable import Harness

@Suite("UDP sessions", .sockets)
struct UDPSessionTests {
    private static let open = #"apus_listener_connections{listener="dns"}"#

    private static func ended(_ reason: String) -> String {
        #"apus_udp_sessions_ended_total{listener="dns",reason="\#(reason)"}"#
    }

    @Test("a client keeps its backend and its upstream source port")
    func stable() async throws {
        let (one, two) = (try DatagramBackend.echoing("one"), try DatagramBackend.echoing("two"))
        try await serveDatagrams(one, two) { node in
            let clients = try (0..<4).map { _ in try node.datagramClient() }
            for text in ["a", "b", "c"] {
                for client in clients { #expect(try client.exchange(text).hasSuffix(":\(text)")) }
            }
            #expect(Set(one.requests.now.map(\.port)).count == 2)
            #expect(Set(two.requests.now.map(\.port)).count == 2)
            #expect(one.requests.now.count == 6 && two.requests.now.count == 6)
            #expect(try await node.metric(Self.open) == 4)
            #expect(try await node.metric(#"apus_backend_in_flight{pool="main",backend="one"}"#) == 2)
            #expect(try await node.metric("apus_in_flight") == 4)
        }
    }

    @Test("a backend can send any number of responses")
    func unsolicitedResponses() async throws {
        let backend = try DatagramBackend("one") { text in text == "all" ? ["1", "2", "3"] : [] }
        try await serveDatagrams(backend) { node in
            let client = try node.datagramClient()
            try client.send("nothing")
            #expect(try [client.exchange("all"), client.receive(), client.receive()].sorted() == ["1", "2", "3"])
        }
    }

    @Test("large and empty datagrams pass")
    func sizes() async throws {
        let backend = try DatagramBackend("one") { [$0] }
        try await serveDatagrams(backend) { node in
            let client = try node.datagramClient()
            let large = String(repeating: "x", count: 65_507)
            #expect(try client.exchange(large) == large)
            #expect(try client.exchange("") == "")
        }
    }

    @Test("a response comes from the address that the client sent to", arguments: ["0.0.0.0", "[::]"])
    func localAddresses(listening: String) async throws {
        let backend = try DatagramBackend.echoing("one")
        try await serveDatagrams(backend, address: "\(listening):0") { node in
            // A connected socket receives only from its peer.
            for host in ["127.0.0.1", "127.0.0.2", "127.1.2.3"] + (listening == "[::]" ? ["::1"] : []) {
                #expect(try node.datagramClient(at: host).exchange(host) == "one:\(host)")
            }
            // One port, two addresses: two sessions.
            let source = try DatagramSocket(
                to: .ip("127.0.0.1", port: node.datagramPort),
                from: .ip("127.0.0.1", port: 0)
            )
            _ = try source.exchange("first")
            let again = try TestSocket.address(.ip("127.0.0.2", port: node.datagramPort))
            _ = again.withSockAddr { connect(source.descriptor, $0, socklen_t($1)) }
            #expect(try source.exchange("second") == "one:second")
            let ports = backend.requests.now.suffix(2).map(\.port)
            #expect(Set(ports).count == 2)
        }
    }

    @Test("a session ends after the configured number of responses, and the next datagram is balanced again")
    func responses() async throws {
        let (one, two) = (try DatagramBackend.echoing("one"), try DatagramBackend.echoing("two"))
        try await serveDatagrams(one, two, listener: "sessions: {responses: 1}") { node in
            let client = try node.datagramClient()
            let responses = try (0..<4).map { _ in try client.exchange("q") }
            #expect(responses.sorted() == ["one:q", "one:q", "two:q", "two:q"])
            try await node.until(Self.ended("answered"), is: 4)
            #expect(try await node.metric(Self.open) == 0)
            #expect(try await node.metric("apus_in_flight") == 0)
        }
    }

    @Test("with responses: 0, each datagram is a separate session")
    func noResponses() async throws {
        let (one, two) = (try DatagramBackend("one") { _ in [] }, try DatagramBackend("two") { _ in [] })
        try await serveDatagrams(one, two, listener: "sessions: {responses: 0}") { node in
            let client = try node.datagramClient()
            for number in 0..<10 { try client.send("\(number)") }
            try one.requests.wait("half of the datagrams") { $0.count == 5 }
            try two.requests.wait("the other half") { $0.count == 5 }
            #expect(try await node.metric(Self.open) == 0)
        }
    }

    @Test("an idle session expires")
    func idle() async throws {
        let backend = try DatagramBackend.echoing("one")
        try await serveDatagrams(backend, listener: "timeouts: {idle: 50ms}") { node in
            let client = try node.datagramClient()
            _ = try client.exchange("a")
            try await node.until(Self.ended("idle"), is: 1)
            #expect(try client.exchange("b") == "one:b")
            #expect(Set(backend.requests.now.map(\.port)).count == 2)
        }
    }

    @Test("a session without a response is counted separately")
    func sessionWithoutResponse() async throws {
        let backend = try DatagramBackend("one") { _ in [] }
        let listener = "sessions: {responses: 1}, timeouts: {idle: 50ms}"
        try await serveDatagrams(backend, listener: listener) { node in
            try node.datagramClient().send("q")
            try await node.until(Self.ended("unanswered"), is: 1)
        }
    }
}
