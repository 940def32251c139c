import Testing

@testable import EventLoops
@testable import Proxy

/// Backend connections pinned by NTLM authentication, tested with a manual clock.
@Suite struct PinnedConnectionsTests {
    private static let login = "GET /a HTTP/1.1\r\nHost: a\r\nAuthorization: NTLM TlRM\r\n\r\n"
    private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

    /// Sends an NTLM request, and returns the client and backend connections.
    private func logIn(_ stage: ProxyHarness) throws -> (client: FakeConnection, backend: FakeConnection) {
        let client = try stage.client()
        client.send(Self.login)
        stage.settle()
        let backend = try #require(try stage.accept())
        return (client, backend)
    }

    @Test func they_are_kept_beyond_the_number_that_others_are_kept_of() throws {
        let stage = try ProxyHarness(", algorithm: ip_hash, keepalive: 1")
        let pairs = try (0..<3).map { _ in
            let pair = try self.logIn(stage)
            pair.backend.send(Self.ok)
            stage.settle()
            return pair
        }
        stage.pass(.seconds(5))
        #expect(pairs.allSatisfy { !$0.backend.isClosed })
        for (client, backend) in pairs {
            _ = backend.takeText()
            client.send("GET /b HTTP/1.1\r\nHost: a\r\n\r\n")
            stage.settle()
            #expect(backend.takeText().hasPrefix("GET /b "))
            client.close()
            stage.settle()
            #expect(backend.isClosed)
        }
        stage.end()
        #expect(stage.worker.extraConnections == 0)
    }

    @Test func a_late_answer_to_a_client_that_has_logged_in_is_waited_for() throws {
        let stage = try ProxyHarness(", retries: {per_try_timeout: 1s, hedge: true}")
        let (client, backend) = try self.logIn(stage)
        stage.pass(.seconds(2))
        #expect(stage.connector.openings.isEmpty)
        backend.send(Self.ok)
        stage.settle()
        #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
        stage.end()
    }

    @Test func a_connection_that_was_in_use_when_its_client_went_is_not_kept() throws {
        let stage = try ProxyHarness(", retries: {on: [503]}")
        let (client, first) = try self.logIn(stage)
        first.send("HTTP/1.1 503 Busy\r\nContent-Length: 4\r\n\r\nbu")
        stage.settle()
        let second = try #require(try stage.accept())
        second.send(Self.ok)
        stage.settle()
        #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
        client.close()
        stage.settle()
        // The rest of the discarded response, after which the connection would be reusable.
        first.send("sy")
        stage.settle()
        #expect(first.isClosed && second.isClosed)
        stage.end()
    }
}
