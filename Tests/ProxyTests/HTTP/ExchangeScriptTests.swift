import NIOCore
import NIOEmbedded
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

/// Scripted exchanges, without sockets and with a manual clock.
@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct ExchangeScriptTests {
    private static let get = "GET /a HTTP/1.1\r\nHost: a\r\n\r\n"
    private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

    /// Runs a script and checks that nothing leaks.
    private func runScript(_ keys: String = "", listener: String = "", _ script: (ProxyHarness) throws -> Void) throws {
        let harness = try ProxyHarness(keys, listener: listener)
        try script(harness)
        harness.end()
        #expect(harness.inFlight == [0, 0, 0])
        #expect(harness.worker.inFlightCount == 0 && harness.worker.requestBufferUsage.bufferedBytes == 0)
    }

    /// Sends a request, and returns the client and backend connections.
    private func sendRequest(_ harness: ProxyHarness, _ request: String = Self.get) throws -> (
        client: FakeConnection, backend: FakeConnection
    ) {
        let client = try harness.client()
        client.send(request)
        harness.settle()
        let backend = try #require(try harness.accept())
        return (client, backend)
    }

    // MARK: One backend

    @Test func request_and_response_are_forwarded() throws {
        try self.runScript { harness in
            let (client, backend) = try self.sendRequest(harness)
            #expect(backend.takeText().hasPrefix("GET /a HTTP/1.1\r\n"))
            #expect(harness.inFlight.reduce(0, +) == 1)
            backend.send(Self.ok)
            harness.settle()
            #expect(client.takeText().hasSuffix("\r\n\r\nok"))
            #expect(harness.inFlight == [0, 0, 0] && harness.worker.inFlightCount == 0)
            // Both connections are kept alive.
            client.send(Self.get)
            harness.settle()
            #expect(harness.connector.pendingConnects.count + (backend.text.isEmpty ? 0 : 1) == 1)
        }
    }

    @Test func pipelined_requests_get_responses_in_order() throws {
        try self.runScript(", algorithm: ip_hash") { harness in
            let (client, backend) = try self.sendRequest(harness, Self.get + Self.get.replacing("/a", with: "/b"))
            #expect(backend.takeText().contains("/a") && backend.text.isEmpty)
            backend.send(Self.ok.replacing("ok", with: "1."))
            harness.settle()
            #expect(backend.takeText().contains("/b"))
            backend.send(Self.ok.replacing("ok", with: "2."))
            harness.settle()
            let text = client.takeText()
            #expect(text.contains("1.HTTP/1.1 200") && text.hasSuffix("2."))
        }
    }

    @Test func client_back_pressure_pauses_backend_reads() throws {
        try self.runScript(", algorithm: ip_hash") { harness in
            let (client, backend) = try self.sendRequest(harness)
            client.pause()
            backend.send("HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nab")
            harness.settle()
            backend.send("cd")
            backend.send("ef")
            harness.settle()
            client.resume()
            harness.settle()
            #expect(client.takeText().hasSuffix("\r\n\r\nabcdef"))
            client.pause()
            client.send(Self.get)
            harness.settle()
            backend.send(Self.ok)
            client.send(Self.get)
            harness.settle()
            // No new request starts while the client is not reading.
            #expect(harness.worker.inFlightCount == 0)
        }
    }

    @Test func stalled_client_is_disconnected() throws {
        try self.runScript { harness in
            let (client, backend) = try self.sendRequest(harness)
            client.pause()
            backend.send("HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nab")
            harness.advanceTime(.seconds(130))
            #expect(client.isClosed && backend.isClosed && harness.inFlight == [0, 0, 0])
        }
    }

    // MARK: Several backends

    @Test func refused_connection_is_retried_on_another_backend() throws {
        try self.runScript(", retries: {wait: 0s}") { harness in
            let client = try harness.client()
            client.send(Self.get)
            harness.settle()
            let first = harness.connector.pendingConnects.first?.port
            harness.refuse()
            #expect(
                harness.connector.pendingConnects.count == 1 && harness.connector.pendingConnects.first?.port != first
            )
            harness.refuse()
            harness.refuse()
            #expect(client.takeText().hasPrefix("HTTP/1.1 502 "))
        }
    }

    @Test func stale_connection_retries_get_but_fails_post() throws {
        for method in ["GET", "POST"] {
            try self.runScript(", algorithm: ip_hash") { harness in
                let (client, backend) = try self.sendRequest(harness)
                backend.send(Self.ok)
                harness.settle()
                _ = (client.takeText(), backend.takeText())
                client.send("\(method) /b HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n")
                harness.settle()
                #expect(backend.takeText().hasPrefix(method))
                backend.close()
                harness.settle()
                if method == "GET" {
                    let other = try #require(try harness.accept())
                    #expect(other.takeText().hasPrefix(method))
                    other.send(Self.ok)
                    harness.settle()
                    #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
                } else {
                    #expect(harness.connector.pendingConnects.isEmpty && client.takeText().hasPrefix("HTTP/1.1 502 "))
                }
            }
        }
    }

    @Test func configured_status_is_retried_on_another_backend() throws {
        try self.runScript(", retries: {on: [503]}") { harness in
            let (client, first) = try self.sendRequest(harness)
            first.send("HTTP/1.1 503 Busy\r\nContent-Length: 4\r\n\r\nbusy")
            harness.settle()
            let second = try #require(try harness.accept())
            second.send(Self.ok)
            harness.settle()
            #expect(client.takeText().hasPrefix("HTTP/1.1 200 ") && !first.isClosed)
        }
    }

    @Test(arguments: [false, true])
    func first_hedged_response_wins(isEarlierFirst: Bool) throws {
        try self.runScript(", retries: {per_try_timeout: 1s, hedge: true}") { harness in
            let (client, earlier) = try self.sendRequest(harness)
            harness.advanceTime(.seconds(2))
            let later = try #require(try harness.accept())
            #expect(harness.inFlight.reduce(0, +) == 2)
            #expect(later.takeText().hasPrefix("GET /a "))
            let (winner, loser) = isEarlierFirst ? (earlier, later) : (later, earlier)
            winner.send("HTTP/1.1 200 OK\r\nContent-")
            harness.settle()
            #expect(!loser.isClosed)
            winner.send("Length: 2\r\n\r\nok")
            harness.settle()
            #expect(client.takeText().hasSuffix("\r\n\r\nok"))
            #expect(loser.isClosed && !winner.isClosed && harness.inFlight == [0, 0, 0])
        }
    }

    @Test func failed_hedge_falls_back_to_the_other_attempt() throws {
        try self.runScript(", retries: {per_try_timeout: 1s, hedge: true}") { harness in
            let (client, earlier) = try self.sendRequest(harness)
            harness.advanceTime(.seconds(2))
            let later = try #require(try harness.accept())
            later.close()
            harness.settle()
            #expect(harness.inFlight.reduce(0, +) == 1 && client.text.isEmpty)
            earlier.send(Self.ok)
            harness.settle()
            #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
        }
    }

    @Test func requests_fail_over_when_a_backend_is_marked_down() throws {
        try self.runScript { harness in
            let (client, first) = try self.sendRequest(harness)
            let index = try #require(harness.inFlight.firstIndex(of: 1))
            harness.publish(down: [index])
            #expect(first.isClosed)
            let second = try #require(try harness.accept())
            second.send(Self.ok)
            harness.settle()
            #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
        }
    }

    // MARK: Time

    @Test func response_timeout_returns_504() throws {
        try self.runScript(", timeouts: {response: 3s}") { harness in
            let (client, backend) = try self.sendRequest(harness)
            harness.advanceTime(.milliseconds(2_900))
            #expect(client.text.isEmpty)
            harness.advanceTime(.milliseconds(200))
            #expect(client.takeText().hasPrefix("HTTP/1.1 504 ") && backend.isClosed)
        }
    }

    @Test func idle_connections_use_the_keepalive_timeout() throws {
        try self.runScript(", timeouts: {idle: 60s, keepalive: 2s}") { harness in
            let (_, backend) = try self.sendRequest(harness)
            backend.send("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\no")
            harness.advanceTime(.seconds(10))
            #expect(!backend.isClosed)
            backend.send("k")
            harness.advanceTime(.seconds(1))
            #expect(!backend.isClosed)
            harness.advanceTime(.seconds(2))
            #expect(backend.isClosed)
        }
    }

    // MARK: Waiting

    @Test func queued_request_gets_the_freed_slot() throws {
        try self.runScript(", max_connections: 1, algorithm: ip_hash") { harness in
            let (first, backend) = try self.sendRequest(harness)
            let second = try harness.client()
            second.send(Self.get.replacing("/a", with: "/b"))
            harness.settle()
            #expect(harness.pool.admission.hasQueuedRequests && harness.connector.pendingConnects.isEmpty)
            backend.send(Self.ok)
            harness.settle()
            #expect(first.takeText().hasSuffix("ok") && !harness.pool.admission.hasQueuedRequests)
            #expect(backend.takeText().contains("/b"))
            backend.send(Self.ok)
            harness.settle()
            #expect(second.takeText().hasSuffix("ok"))
        }
    }

    @Test func disconnected_client_leaves_the_queue() throws {
        try self.runScript(", max_connections: 1") { harness in
            let (_, backend) = try self.sendRequest(harness)
            let gone = try harness.client()
            gone.send(Self.get)
            gone.finish()
            harness.settle()
            #expect(!harness.pool.admission.hasQueuedRequests && gone.isClosed && harness.worker.inFlightCount == 1)
            backend.send(Self.ok)
            harness.settle()
            #expect(harness.connector.pendingConnects.isEmpty)
        }
    }

    @Test func reload_moves_queued_requests_to_the_new_pool() throws {
        try self.runScript(", max_connections: 1") { harness in
            let (first, backend) = try self.sendRequest(harness)
            let second = try harness.client()
            second.send(Self.get)
            harness.settle()
            try harness.reload("")
            let other = try #require(try harness.accept())
            other.send(Self.ok)
            harness.settle()
            #expect(second.takeText().hasPrefix("HTTP/1.1 200 "))
            backend.send(Self.ok)
            harness.settle()
            // The earlier request completes normally, but its connection is not reused.
            #expect(first.takeText().hasPrefix("HTTP/1.1 200 ") && backend.isClosed)
        }
    }

    // MARK: Clients that close first

    @Test(arguments: [false, true])
    func half_closed_client_gets_its_response_unless_abort_on_close(isAborted: Bool) throws {
        try self.runScript(", abort_on_close: \(isAborted)") { harness in
            let (client, backend) = try self.sendRequest(harness)
            client.finish()
            harness.settle()
            #expect(client.isClosed == isAborted && backend.isClosed == isAborted)
            guard !isAborted else { return }
            backend.send(Self.ok)
            harness.settle()
            #expect(client.takeText().hasSuffix("ok"))
        }
    }

    @Test func uploading_client_gets_an_early_response() throws {
        try self.runScript { harness in
            let (client, backend) = try self.sendRequest(
                harness,
                "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 30\r\n\r\n"
            )
            backend.send("HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n")
            harness.settle()
            #expect(client.isOutputEnded)
            for _ in 0..<3 {
                harness.advanceTime(.seconds(8))
                client.send("0123456789")
                harness.settle()
                #expect(!client.isClosed)
            }
            #expect(client.takeText().hasPrefix("HTTP/1.1 413 "))
            harness.advanceTime(.seconds(6))
            #expect(client.isClosed)
        }
    }

    @Test func draining_closes_connections_after_their_responses() throws {
        try self.runScript { harness in
            let (client, backend) = try self.sendRequest(harness)
            harness.worker.beginDraining()
            backend.send(Self.ok)
            harness.settle()
            #expect(client.takeText().contains("Connection: close\r\n") && client.isClosed)
        }
    }

    // MARK: Bodies and tunnels

    @Test func buffered_slow_upload_holds_no_backend() throws {
        try self.runScript(", request_buffering: true") { harness in
            let client = try harness.client()
            client.send("POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 6\r\n\r\n")
            harness.settle()
            #expect(client.takeText() == "HTTP/1.1 100 Continue\r\n\r\n")
            for part in ["ab", "cd"] {
                client.send(part)
                harness.advanceTime(.seconds(5))
                #expect(harness.connector.pendingConnects.isEmpty && harness.inFlight == [0, 0, 0])
            }
            client.send("ef")
            harness.settle()
            let backend = try #require(try harness.accept())
            #expect(backend.text.hasSuffix("\r\n\r\nabcdef") && !backend.text.contains("xpect"))
            backend.send(Self.ok)
            harness.settle()
            #expect(client.takeText().hasSuffix("ok"))
        }
    }

    @Test func either_side_of_a_tunnel_may_finish_first() throws {
        let request = "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"
        for isClientFirst in [false, true] {
            try self.runScript { harness in
                let (client, backend) = try self.sendRequest(harness, request)
                backend.send("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nhi")
                harness.settle()
                #expect(client.takeText().hasSuffix("\r\n\r\nhi"))
                _ = backend.takeText()
                let (first, second) = isClientFirst ? (client, backend) : (backend, client)
                first.send("bye")
                first.finish()
                harness.settle()
                #expect(second.takeText() == "bye" && second.isOutputEnded && !second.isClosed)
                second.send("bye yourself")
                second.finish()
                harness.settle()
                #expect(first.takeText() == "bye yourself")
                #expect(first.isClosed && second.isClosed)
            }
        }
    }
}
