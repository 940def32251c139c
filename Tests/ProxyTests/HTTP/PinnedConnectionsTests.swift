import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

/// Backend connections pinned by NTLM authentication, tested with a manual clock.
@Suite(.sockets) struct PinnedConnectionsTests {
    private static let login = "GET /a HTTP/1.1\r\nHost: a\r\nAuthorization: NTLM TlRM\r\n\r\n"
    private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

    /// Sends an NTLM request, and returns the client and backend connections.
    private func logIn(_ harness: ProxyHarness) throws -> (client: FakeConnection, backend: FakeConnection) {
        let client = try harness.client()
        client.send(Self.login)
        harness.settle()
        let backend = try #require(try harness.accept())
        return (client, backend)
    }

    @Test func pinned_connections_are_kept_beyond_the_keepalive_limit() throws {
        let harness = try ProxyHarness(", algorithm: ip_hash, keepalive: 1")
        let pairs = try (0..<3).map { _ in
            let pair = try self.logIn(harness)
            pair.backend.send(Self.ok)
            harness.settle()
            return pair
        }
        harness.advanceTime(.seconds(5))
        #expect(pairs.allSatisfy { !$0.backend.isClosed })
        for (client, backend) in pairs {
            _ = backend.takeText()
            client.send("GET /b HTTP/1.1\r\nHost: a\r\n\r\n")
            harness.settle()
            #expect(backend.takeText().hasPrefix("GET /b "))
            client.close()
            harness.settle()
            #expect(backend.isClosed)
        }
        harness.end()
        #expect(harness.worker.idleBudget.idleCount == harness.pool.backends.flatMap(\.idleConnections).count)
    }

    @Test func request_on_a_pinned_connection_is_not_hedged() throws {
        let harness = try ProxyHarness(", retries: {per_try_timeout: 1s, hedge: true}")
        let (client, backend) = try self.logIn(harness)
        harness.advanceTime(.seconds(2))
        #expect(harness.connector.pendingConnects.isEmpty)
        backend.send(Self.ok)
        harness.settle()
        #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
        harness.end()
    }

    @Test func busy_pinned_connection_closes_after_its_client_disconnects() throws {
        let harness = try ProxyHarness(", retries: {on: [503]}")
        let (client, first) = try self.logIn(harness)
        first.send("HTTP/1.1 503 Busy\r\nContent-Length: 4\r\n\r\nbu")
        harness.settle()
        let second = try #require(try harness.accept())
        second.send(Self.ok)
        harness.settle()
        #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
        client.close()
        harness.settle()
        // The rest of the discarded response, after which the connection would be reusable.
        first.send("sy")
        harness.settle()
        #expect(first.isClosed && second.isClosed)
        harness.end()
    }
}
