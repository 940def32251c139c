import ApusConfiguration
import Testing

@testable import Proxy

/// When a TCP stream delays the backend handshake's final ACK until the client's first bytes.
@Suite struct FirstBytesTests {
    private static func harness(_ poolKeys: String = "") throws -> ProxyHarness {
        let yaml = """
            listeners: {db: {address: "127.0.0.1:0", protocol: tcp, pool: main, timeouts: {idle: 4s}}}
            pools: {main: {backends: ["192.0.2.9:1"]\(poolKeys)}}
            """
        return try ProxyHarness(Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
    }

    /// Opens a stream whose client has not sent anything yet.
    private static func stream(on harness: ProxyHarness) throws -> (client: FakeConnection, backend: FakeConnection) {
        (try harness.client(), try #require(try harness.accept()))
    }

    /// Runs a stream on which the client speaks first.
    private static func sendRequest(on harness: ProxyHarness) throws {
        let (client, backend) = try self.stream(on: harness)
        client.send("question")
        harness.settle()
        backend.send("answer")
        harness.settle()
        #expect(backend.text.hasSuffix("question") && client.text == "answer")
    }

    @Test func ack_is_delayed_for_a_backend_that_never_spoke_first() throws {
        let harness = try Self.harness()
        defer { harness.end() }
        #expect(try !Self.stream(on: harness).backend.isHandshakeHeld)
        try Self.sendRequest(on: harness)
        let backend = try Self.stream(on: harness).backend
        #expect(backend.isHandshakeHeld)
        harness.advanceTime(.milliseconds(30))
        #expect(!backend.isHandshakeHeld && !backend.isClosed)
        // The idle timeout follows.
        harness.advanceTime(.seconds(6))
        #expect(backend.isClosed)
    }

    @Test func ack_is_never_delayed_once_a_backend_has_spoken_first() throws {
        let harness = try Self.harness()
        defer { harness.end() }
        try Self.sendRequest(on: harness)
        let (client, backend) = try Self.stream(on: harness)
        harness.advanceTime(.milliseconds(30))
        backend.send("greeting")
        harness.settle()
        #expect(client.text == "greeting")
        try Self.sendRequest(on: harness)
        #expect(try !Self.stream(on: harness).backend.isHandshakeHeld)
    }

    @Test func ack_is_not_delayed_after_a_backend_closed_silently() throws {
        let harness = try Self.harness()
        defer { harness.end() }
        try Self.sendRequest(on: harness)
        try Self.stream(on: harness).backend.finish()
        harness.settle()
        #expect(try !Self.stream(on: harness).backend.isHandshakeHeld)
    }

    @Test func a_proxy_header_does_not_wait() throws {
        let harness = try Self.harness(", send_proxy: v1")
        defer { harness.end() }
        try Self.sendRequest(on: harness)
        let backend = try Self.stream(on: harness).backend
        #expect(!backend.isHandshakeHeld && backend.text.hasPrefix("PROXY TCP4 "))
    }
}
