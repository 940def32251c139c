import ApusConfiguration
import Testing

@testable import Proxy

/// When a TCP stream delays the backend handshake's final ACK until the client's first bytes.
@Suite struct FirstBytesTests {
    private static func stage(_ poolKeys: String = "") throws -> ProxyHarness {
        let yaml = """
            listeners: {db: {address: "127.0.0.1:0", protocol: tcp, pool: main, timeouts: {idle: 4s}}}
            pools: {main: {backends: ["192.0.2.9:1"]\(poolKeys)}}
            """
        return try ProxyHarness(Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
    }

    /// Opens a stream whose client has not sent anything yet.
    private static func stream(on stage: ProxyHarness) throws -> (client: FakeConnection, backend: FakeConnection) {
        (try stage.client(), try #require(try stage.accept()))
    }

    /// Runs a stream on which the client speaks first.
    private static func ask(on stage: ProxyHarness) throws {
        let (client, backend) = try self.stream(on: stage)
        client.send("question")
        stage.settle()
        backend.send("answer")
        stage.settle()
        #expect(backend.text.hasSuffix("question") && client.text == "answer")
    }

    @Test func it_waits_for_a_moment_at_a_backend_that_has_only_answered() throws {
        let stage = try Self.stage()
        defer { stage.end() }
        #expect(try !Self.stream(on: stage).backend.isHandshakeHeld)
        try Self.ask(on: stage)
        let backend = try Self.stream(on: stage).backend
        #expect(backend.isHandshakeHeld)
        stage.pass(.milliseconds(30))
        #expect(!backend.isHandshakeHeld && !backend.isClosed)
        // The idle timeout follows.
        stage.pass(.seconds(6))
        #expect(backend.isClosed)
    }

    @Test func it_never_waits_again_at_a_backend_that_has_spoken_first() throws {
        let stage = try Self.stage()
        defer { stage.end() }
        try Self.ask(on: stage)
        let (client, backend) = try Self.stream(on: stage)
        stage.pass(.milliseconds(30))
        backend.send("greeting")
        stage.settle()
        #expect(client.text == "greeting")
        try Self.ask(on: stage)
        #expect(try !Self.stream(on: stage).backend.isHandshakeHeld)
    }

    @Test func it_does_not_wait_at_a_backend_that_has_closed_without_an_answer() throws {
        let stage = try Self.stage()
        defer { stage.end() }
        try Self.ask(on: stage)
        try Self.stream(on: stage).backend.finish()
        stage.settle()
        #expect(try !Self.stream(on: stage).backend.isHandshakeHeld)
    }

    @Test func a_proxy_header_does_not_wait() throws {
        let stage = try Self.stage(", send_proxy: v1")
        defer { stage.end() }
        try Self.ask(on: stage)
        let backend = try Self.stream(on: stage).backend
        #expect(!backend.isHandshakeHeld && backend.text.hasPrefix("PROXY TCP4 "))
    }
}
