import TestTraits
import Testing

@testable import Harness

@Suite("UDP session limit", .sockets)
struct SessionLimitTests {
    private static func lost(_ reason: String) -> String {
        #"apus_udp_datagrams_lost_total{listener="dns",reason="\#(reason)"}"#
    }
    private static let replaced = #"apus_udp_sessions_ended_total{listener="dns",reason="replaced"}"#
    private static let open = #"apus_listener_connections{listener="dns"}"#

    @Test("a new session evicts the oldest unconfirmed one, never a confirmed one")
    func newcomers() async throws {
        let backend = try DatagramBackend.echoing("one")
        try await serveDatagrams(backend, listener: "sessions: {limit: 3}") { node in
            let old = try node.datagramClient()
            _ = try old.exchange("a")
            // Replying to a response confirms the session.
            _ = try old.exchange("b")
            let port = try #require(backend.requests.now.last?.port)
            let (first, second) = (try node.datagramClient(), try node.datagramClient())
            _ = try first.exchange("first")
            _ = try second.exchange("second")
            _ = try node.datagramClient().exchange("third")
            #expect(try await node.metric(Self.replaced) == 1)
            // The second client keeps its session. The first gets a new one, which evicts the third.
            _ = try second.exchange("second")
            _ = try first.exchange("first")
            let requests = backend.requests.now
            #expect(Set(requests.filter { $0.text == "second" }.map(\.port)).count == 1)
            #expect(Set(requests.filter { $0.text == "first" }.map(\.port)).count == 2)
            #expect(try old.exchange("c") == "one:c")
            #expect(backend.requests.now.last?.port == port)
            #expect(try await node.metric(Self.open) == 3)
        }
    }

    @Test("new clients are rejected when all sessions are confirmed")
    func proven() async throws {
        let backend = try DatagramBackend.echoing("one")
        try await serveDatagrams(backend, listener: "sessions: {limit: 2}") { node in
            let clients = try (0..<2).map { _ in try node.datagramClient() }
            for client in clients { for text in ["a", "b"] { _ = try client.exchange(text) } }
            try node.datagramClient().send("new")
            try await node.until(Self.lost("session_limit"), is: 1)
            for client in clients { #expect(try client.exchange("c") == "one:c") }
            #expect(!backend.requests.now.contains { $0.text == "new" })
            #expect(try await node.metric(Self.replaced) == 0)
        }
    }

    @Test("a flood of new sources does not evict an active session")
    func flood() async throws {
        let backend = try DatagramBackend("one") { $0 == "flood" ? [] : ["one:\($0)"] }
        try await serveDatagrams(backend, listener: "sessions: {limit: 64}") { node in
            let client = try node.datagramClient()
            _ = try client.exchange("a")
            _ = try client.exchange("b")
            for _ in 0..<20 {
                for _ in 0..<50 { try node.datagramClient().send("flood") }
                #expect(try client.exchange("c") == "one:c")
            }
            #expect(Set(backend.requests.now.filter { $0.text != "flood" }.map(\.port)).count == 1)
            #expect(try await node.metric(Self.open) == 64)
            // Fewer than 936 when the kernel gave a port twice.
            #expect(try await node.metric(Self.replaced) > 800)
        }
    }
}
