import TestTraits
import Testing

@testable import Proxy

/// The harness's clients connect from 192.0.2.1.
@Suite("Access rules that change while a client is connected", .sockets)
struct ChangedAccessTests {
    private static let get = "GET / HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: 198.51.100.1\r\n"
    private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"

    private func send(_ text: String, from wire: FakeConnection, _ harness: ProxyHarness) {
        wire.send(text)
        harness.settle()
    }

    @Test("a removed address finishes its request, and its next one is rejected")
    func requests() throws {
        let harness = try ProxyHarness()
        defer { harness.end() }
        let client = try harness.client()
        send(Self.get + "\r\n", from: client, harness)
        try harness.reload(ProxyHarness.configuration("", listener: ", accept_from: 192.0.2.2"))
        send(Self.ok, from: try #require(try harness.accept()), harness)
        #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
        send(Self.get + "\r\n", from: client, harness)
        #expect(client.takeText().hasPrefix("HTTP/1.1 403 "))
        #expect(client.isClosed || client.isOutputEnded)
    }

    @Test("only a removed address loses its tunnels", arguments: ["tcp", "websocket", "upgrading"], [1, 2])
    func tunnels(kind: String, allowed: Int) throws {
        let keys = kind == "tcp" ? ", protocol: tcp" : ""
        let harness = try ProxyHarness(listener: keys)
        defer { harness.end() }
        let (client, upgrade) = (try harness.client(), "Connection: upgrade\r\nUpgrade: websocket\r\n\r\n")
        send(Self.get + upgrade, from: client, harness)
        let backend = try #require(try harness.accept())
        if kind == "websocket" { send("HTTP/1.1 101 X\r\n" + upgrade, from: backend, harness) }
        try harness.reload(ProxyHarness.configuration("", listener: keys + ", accept_from: 192.0.2.\(allowed)"))
        if kind == "upgrading" { send("HTTP/1.1 101 X\r\n" + upgrade, from: backend, harness) }
        send("more", from: client, harness)
        #expect(backend.takeText().hasSuffix("more") == (allowed == 1))
        #expect(backend.isClosed == (allowed == 2))
    }

    @Test("the next request follows the new trusted proxies", arguments: [true, false])
    func trustedProxies(becomesTrusted: Bool) throws {
        let trust = ", trusted_proxies: 192.0.2.1"
        let harness = try ProxyHarness(listener: becomesTrusted ? "" : trust)
        defer { harness.end() }
        let client = try harness.client()
        try harness.reload(ProxyHarness.configuration("", listener: becomesTrusted ? trust : ""))
        send(Self.get + "\r\n", from: client, harness)
        #expect(try #require(try harness.accept()).takeText().contains("198.51.100.1") == becomesTrusted)
    }
}
