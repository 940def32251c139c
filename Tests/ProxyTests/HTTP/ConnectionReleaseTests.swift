import TestTraits
import Testing

@testable import Proxy

@Suite("Releasing client connections", .sockets)
struct ConnectionReleaseTests {
    private static let response = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"

    /// Completes one exchange, and returns whether its response closes the client's connection.
    private func closes(
        _ client: FakeConnection,
        in harness: ProxyHarness,
        headers: String = "",
        response: String = Self.response
    ) throws -> Bool {
        client.send("GET / HTTP/1.1\r\nHost: a\r\n\(headers)\r\n")
        harness.settle()
        try #require(try harness.accept()).send(response)
        harness.settle()
        #expect(client.takeText().hasPrefix(response.prefix(12)))
        return client.isClosed || client.isOutputEnded
    }

    private func http2Clients(_ count: Int, in harness: ProxyHarness) throws -> [SimulatedHTTP2Peer] {
        defer { harness.settle() }
        return try (0..<count).map { _ in SimulatedHTTP2Peer(try harness.client(), isServer: false) }
    }

    private func goAwayCount(_ clients: [SimulatedHTTP2Peer], in harness: ProxyHarness) -> Int {
        harness.settle()
        for client in clients { client.read() }
        return clients.count(where: \.isGoingAway)
    }

    @Test(arguments: [
        ("", false), (", limits: {requests_per_connection: 3}", true), (", limits: {connection_age: 30s}", true),
    ])
    func the_response_at_a_limit_closes_the_connection(limits: String, isClosed: Bool) throws {
        let harness = try ProxyHarness(listener: limits)
        defer { harness.end() }
        let client = try harness.client()
        for expected in [false, false, isClosed] {
            #expect(try self.closes(client, in: harness) == expected)
            harness.advanceTime(.seconds(15), step: .seconds(1))
        }
    }

    @Test func an_NTLM_challenge_keeps_the_connection() throws {
        let harness = try ProxyHarness(listener: ", limits: {requests_per_connection: 1}")
        defer { harness.end() }
        let (client, headers) = (try harness.client(), "Authorization: NTLM TlRMTVNTUAAB\r\n")
        let challenge = Self.response.replacing("200 OK", with: "401 Unauthorized")
        #expect(try !self.closes(client, in: harness, headers: headers, response: challenge))
        #expect(try self.closes(client, in: harness, headers: headers))
    }

    @Test func jitter_spreads_the_maximum_age() throws {
        let harness = try ProxyHarness(listener: ", limits: {connection_age: 5s}")
        defer { harness.end() }
        harness.advanceTime(.seconds(5))
        let clients = try self.http2Clients(40, in: harness)
        for (milliseconds, expected) in [(3_990, 0...0), (510, 8...32), (500, 40...40)] {
            harness.advanceTime(.milliseconds(milliseconds))
            harness.worker.closeExpiredConnections()
            #expect(expected.contains(self.goAwayCount(clients, in: harness)))
        }
    }

    @Test func a_drain_spreads_releases_and_closes_idle_connections_last() throws {
        let harness = try ProxyHarness()
        defer { harness.end() }
        let (clients, idle) = (try self.http2Clients(40, in: harness), try harness.client())
        for (milliseconds, expected) in [(900, 0...0), (1_100, 8...32), (2_000, 40...40), (1_000, 40...40)] {
            #expect(!idle.isClosed)
            harness.advanceTime(.milliseconds(milliseconds))
            harness.worker.closeConnectionsGracefully(drainStartedAt: 0, spreadOver: 4_000_000_000)
            #expect(expected.contains(self.goAwayCount(clients, in: harness)))
        }
        #expect(idle.isClosed)
    }

    @Test func rebalancing_counts_and_releases_only_active_connections() throws {
        let harness = try ProxyHarness()
        defer { harness.end() }
        let clients = try (0..<10).map { _ in try harness.client() }
        for client in clients { #expect(try !self.closes(client, in: harness)) }
        harness.advanceTime(.seconds(11), step: .seconds(1))
        for client in clients[..<6] { #expect(try !self.closes(client, in: harness)) }
        #expect(harness.worker.closeRandomConnections((count: 2, candidates: 6), onListener: "web") == (0, 0))
        #expect(
            harness.worker.activeConnectionCounts(onListener: "web")
                == ActiveConnectionCounts(keptOpen: 4, markedForClose: 2)
        )
        #expect(harness.worker.activeConnectionCounts(onListener: "other").total == 0)
        #expect(try clients[..<6].count { try self.closes($0, in: harness) } == 2)
    }

    @Test func a_release_during_a_download_only_half_closes() throws {
        let harness = try ProxyHarness(listener: ", limits: {requests_per_connection: 1}")
        defer { harness.end() }
        let client = try harness.client()
        client.bytesInKernel = 1_000_000
        #expect(try self.closes(client, in: harness))
        #expect(!client.isClosed)
    }

    @Test func a_drain_does_not_treat_a_download_as_idle() throws {
        let harness = try ProxyHarness()
        defer { harness.end() }
        let client = try harness.client()
        #expect(try !self.closes(client, in: harness))
        harness.advanceTime(.seconds(6), step: .seconds(1))
        for remaining in [1_000_000, 0] {
            client.bytesInKernel = remaining
            harness.worker.closeConnectionsGracefully(drainStartedAt: 0, spreadOver: 1_000_000_000)
            #expect(client.isClosed == (remaining == 0))
        }
    }

    @Test(arguments: [false, true])
    func a_lingering_close_lasts_while_the_client_reads(isHTTP2: Bool) throws {
        let harness = try ProxyHarness(listener: ", limits: {requests_per_connection: 1}, timeouts: {idle: 10s}")
        defer { harness.end() }
        let client = try isHTTP2 ? self.http2Clients(1, in: harness)[0].wire : harness.client()
        client.bytesInKernel = 1_000_000
        if !isHTTP2 { #expect(try self.closes(client, in: harness)) }
        for _ in 0..<90 {
            client.bytesInKernel -= 1_000
            harness.advanceTime(.seconds(1), step: .seconds(1))
        }
        #expect(client.isOutputEnded && !client.isClosed)
        harness.advanceTime(.seconds(30), step: .seconds(1))
        #expect(client.isClosed)
    }

    private static let frames: [([UInt8], Bool)] = [
        ([], true), ([0x01, 1, 0x88, 0x89, 0], true), ([0x82, 126, 1, 0] + [UInt8](repeating: 8, count: 256), true),
        ([0x82, 127, 0, 0, 0, 0, 0, 0, 0, 1, 8], true), ([0x81], false), ([0x81, 2, 0], false), ([0x88, 0], false),
    ]

    @Test(arguments: Self.frames, [1, 1_000])
    func shutdown_closes_a_WebSocket_only_between_frames(sent: ([UInt8], Bool), chunkSize: Int) throws {
        let harness = try ProxyHarness()
        let (client, upgrade) = (try harness.client(), "Connection: Upgrade\r\nUpgrade: WebSocket\r\n\r\n")
        client.send("GET / HTTP/1.1\r\nHost: a\r\n" + upgrade)
        harness.settle()
        let backend = try #require(try harness.accept())
        backend.send("HTTP/1.1 101 Switching Protocols\r\n" + upgrade)
        harness.settle()
        _ = client.takeBytes()
        for start in stride(from: 0, to: sent.0.count, by: chunkSize) {
            backend.send(Array(sent.0[start...].prefix(chunkSize)))
            harness.settle()
        }
        harness.end()
        let closeFrame: [UInt8] = sent.1 ? [0x88, 2, 0x03, 0xE9] : []
        #expect(client.takeBytes() == sent.0 + closeFrame)
    }

    @Test(arguments: 0...7)
    func shutdown_sends_a_backend_no_Close_frame_inside_a_frame(sentBytes: Int) throws {
        let harness = try ProxyHarness()
        let (client, upgrade) = (try harness.client(), "Connection: Upgrade\r\nUpgrade: WebSocket\r\n\r\n")
        client.send("GET / HTTP/1.1\r\nHost: a\r\n" + upgrade)
        harness.settle()
        let backend = try #require(try harness.accept())
        backend.send("HTTP/1.1 101 Switching Protocols\r\n" + upgrade)
        harness.settle()
        let frame: [UInt8] = [0x81, 0x81, 1, 2, 3, 4, 5]
        for byte in frame.prefix(sentBytes) { client.send([byte]) }
        harness.settle()
        _ = backend.takeBytes()
        harness.end()
        #expect(backend.takeBytes().count == (sentBytes.isMultiple(of: frame.count) ? 8 : 0))
    }
}
