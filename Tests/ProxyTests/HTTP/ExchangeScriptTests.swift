import NIOCore
import NIOEmbedded
import Testing

@testable import EventLoops
@testable import Proxy

/// Scripted exchanges, without sockets and with a manual clock.
@Suite struct ExchangeScriptTests {
    private static let get = "GET /a HTTP/1.1\r\nHost: a\r\n\r\n"
    private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

    /// Runs a script and checks that nothing leaks.
    private func play(_ keys: String = "", listener: String = "", _ script: (ProxyHarness) throws -> Void) throws {
        let stage = try ProxyHarness(keys, listener: listener)
        try script(stage)
        stage.end()
        #expect(stage.inFlight == [0, 0, 0])
        #expect(stage.worker.exchangeCount == 0 && stage.worker.heldBytes == 0)
    }

    /// Sends a request, and returns the client and backend connections.
    private func ask(_ stage: ProxyHarness, _ request: String = Self.get) throws -> (client: FakeConnection, backend: FakeConnection) {
        let client = try stage.client()
        client.send(request)
        stage.settle()
        let backend = try #require(try stage.accept())
        return (client, backend)
    }

    // MARK: One backend

    @Test func a_request_and_its_answer() throws {
        try self.play { stage in
            let (client, backend) = try self.ask(stage)
            #expect(backend.takeText().hasPrefix("GET /a HTTP/1.1\r\n"))
            #expect(stage.inFlight.reduce(0, +) == 1)
            backend.send(Self.ok)
            stage.settle()
            #expect(client.takeText().hasSuffix("\r\n\r\nok"))
            #expect(stage.inFlight == [0, 0, 0] && stage.worker.exchangeCount == 0)
            // Both connections are kept alive.
            client.send(Self.get)
            stage.settle()
            #expect(stage.connector.openings.count + (backend.text.isEmpty ? 0 : 1) == 1)
        }
    }

    @Test func requests_ahead_of_their_turn_are_answered_in_order() throws {
        try self.play(", algorithm: ip_hash") { stage in
            let (client, backend) = try self.ask(stage, Self.get + Self.get.replacing("/a", with: "/b"))
            #expect(backend.takeText().contains("/a") && backend.text.isEmpty)
            backend.send(Self.ok.replacing("ok", with: "1."))
            stage.settle()
            #expect(backend.takeText().contains("/b"))
            backend.send(Self.ok.replacing("ok", with: "2."))
            stage.settle()
            let text = client.takeText()
            #expect(text.contains("1.HTTP/1.1 200") && text.hasSuffix("2."))
        }
    }

    @Test func what_a_client_does_not_read_is_not_read_from_the_backend() throws {
        try self.play(", algorithm: ip_hash") { stage in
            let (client, backend) = try self.ask(stage)
            client.pause()
            backend.send("HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nab")
            stage.settle()
            backend.send("cd")
            backend.send("ef")
            stage.settle()
            client.resume()
            stage.settle()
            #expect(client.takeText().hasSuffix("\r\n\r\nabcdef"))
            client.pause()
            client.send(Self.get)
            stage.settle()
            backend.send(Self.ok)
            client.send(Self.get)
            stage.settle()
            // No new request starts while the client is not reading.
            #expect(stage.worker.exchangeCount == 0)
        }
    }

    @Test func a_client_that_reads_nothing_loses_its_connection() throws {
        try self.play { stage in
            let (client, backend) = try self.ask(stage)
            client.pause()
            backend.send("HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nab")
            stage.pass(.seconds(130))
            #expect(client.isClosed && backend.isClosed && stage.inFlight == [0, 0, 0])
        }
    }

    // MARK: Several backends

    @Test func a_refused_connection_sends_the_request_elsewhere() throws {
        try self.play(", retries: {wait: 0s}") { stage in
            let client = try stage.client()
            client.send(Self.get)
            stage.settle()
            let first = stage.connector.openings.first?.port
            stage.refuse()
            #expect(stage.connector.openings.count == 1 && stage.connector.openings.first?.port != first)
            stage.refuse()
            stage.refuse()
            #expect(client.takeText().hasPrefix("HTTP/1.1 502 "))
        }
    }

    @Test func a_stale_connection_costs_a_get_nothing_and_a_post_its_answer() throws {
        for method in ["GET", "POST"] {
            try self.play(", algorithm: ip_hash") { stage in
                let (client, backend) = try self.ask(stage)
                backend.send(Self.ok)
                stage.settle()
                _ = (client.takeText(), backend.takeText())
                client.send("\(method) /b HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n")
                stage.settle()
                #expect(backend.takeText().hasPrefix(method))
                backend.close()
                stage.settle()
                if method == "GET" {
                    let other = try #require(try stage.accept())
                    #expect(other.takeText().hasPrefix(method))
                    other.send(Self.ok)
                    stage.settle()
                    #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
                } else {
                    #expect(stage.connector.openings.isEmpty && client.takeText().hasPrefix("HTTP/1.1 502 "))
                }
            }
        }
    }

    @Test func a_status_sends_the_request_elsewhere_where_the_pool_says_so() throws {
        try self.play(", retries: {on: [503]}") { stage in
            let (client, first) = try self.ask(stage)
            first.send("HTTP/1.1 503 Busy\r\nContent-Length: 4\r\n\r\nbusy")
            stage.settle()
            let second = try #require(try stage.accept())
            second.send(Self.ok)
            stage.settle()
            #expect(client.takeText().hasPrefix("HTTP/1.1 200 ") && !first.isClosed)
        }
    }

    @Test(arguments: [false, true])
    func the_first_of_two_answers_serves(isEarlierFirst: Bool) throws {
        try self.play(", retries: {per_try_timeout: 1s, hedge: true}") { stage in
            let (client, earlier) = try self.ask(stage)
            stage.pass(.seconds(2))
            let later = try #require(try stage.accept())
            #expect(stage.inFlight.reduce(0, +) == 2)
            #expect(later.takeText().hasPrefix("GET /a "))
            let (winner, loser) = isEarlierFirst ? (earlier, later) : (later, earlier)
            winner.send("HTTP/1.1 200 OK\r\nContent-")
            stage.settle()
            #expect(!loser.isClosed)
            winner.send("Length: 2\r\n\r\nok")
            stage.settle()
            #expect(client.takeText().hasSuffix("\r\n\r\nok"))
            #expect(loser.isClosed && !winner.isClosed && stage.inFlight == [0, 0, 0])
        }
    }

    @Test func a_backend_that_breaks_leaves_the_other_one_the_request() throws {
        try self.play(", retries: {per_try_timeout: 1s, hedge: true}") { stage in
            let (client, earlier) = try self.ask(stage)
            stage.pass(.seconds(2))
            let later = try #require(try stage.accept())
            later.close()
            stage.settle()
            #expect(stage.inFlight.reduce(0, +) == 1 && client.text.isEmpty)
            earlier.send(Self.ok)
            stage.settle()
            #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
        }
    }

    @Test func a_backend_that_checks_find_down_loses_its_requests() throws {
        try self.play { stage in
            let (client, first) = try self.ask(stage)
            let place = try #require(stage.inFlight.firstIndex(of: 1))
            stage.publish(down: [place])
            #expect(first.isClosed)
            let second = try #require(try stage.accept())
            second.send(Self.ok)
            stage.settle()
            #expect(client.takeText().hasPrefix("HTTP/1.1 200 "))
        }
    }

    // MARK: Time

    @Test func an_answer_that_does_not_come_ends_in_504() throws {
        try self.play(", timeouts: {response: 3s}") { stage in
            let (client, backend) = try self.ask(stage)
            stage.pass(.milliseconds(2_900))
            #expect(client.text.isEmpty)
            stage.pass(.milliseconds(200))
            #expect(client.takeText().hasPrefix("HTTP/1.1 504 ") && backend.isClosed)
        }
    }

    @Test func idle_connections_are_kept_for_their_own_time() throws {
        try self.play(", timeouts: {idle: 60s, keepalive: 2s}") { stage in
            let (_, backend) = try self.ask(stage)
            backend.send("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\no")
            stage.pass(.seconds(10))
            #expect(!backend.isClosed)
            backend.send("k")
            stage.pass(.seconds(1))
            #expect(!backend.isClosed)
            stage.pass(.seconds(2))
            #expect(backend.isClosed)
        }
    }

    // MARK: Waiting

    @Test func a_request_that_waits_gets_the_place_that_ends() throws {
        try self.play(", max_connections: 1, algorithm: ip_hash") { stage in
            let (first, backend) = try self.ask(stage)
            let second = try stage.client()
            second.send(Self.get.replacing("/a", with: "/b"))
            stage.settle()
            #expect(stage.pool.hasWaiting && stage.connector.openings.isEmpty)
            backend.send(Self.ok)
            stage.settle()
            #expect(first.takeText().hasSuffix("ok") && !stage.pool.hasWaiting)
            #expect(backend.takeText().contains("/b"))
            backend.send(Self.ok)
            stage.settle()
            #expect(second.takeText().hasSuffix("ok"))
        }
    }

    @Test func a_client_that_has_gone_waits_no_longer() throws {
        try self.play(", max_connections: 1") { stage in
            let (_, backend) = try self.ask(stage)
            let gone = try stage.client()
            gone.send(Self.get)
            gone.finish()
            stage.settle()
            #expect(!stage.pool.hasWaiting && gone.isClosed && stage.worker.exchangeCount == 1)
            backend.send(Self.ok)
            stage.settle()
            #expect(stage.connector.openings.isEmpty)
        }
    }

    @Test func a_reload_takes_those_along_who_wait() throws {
        try self.play(", max_connections: 1") { stage in
            let (first, backend) = try self.ask(stage)
            let second = try stage.client()
            second.send(Self.get)
            stage.settle()
            try stage.reload("")
            let other = try #require(try stage.accept())
            other.send(Self.ok)
            stage.settle()
            #expect(second.takeText().hasPrefix("HTTP/1.1 200 "))
            backend.send(Self.ok)
            stage.settle()
            // The earlier request completes normally, but its connection is not reused.
            #expect(first.takeText().hasPrefix("HTTP/1.1 200 ") && backend.isClosed)
        }
    }

    // MARK: Clients that close first

    @Test(arguments: [false, true])
    func a_client_that_closes_may_still_want_its_answer(isAborted: Bool) throws {
        try self.play(", abort_on_close: \(isAborted)") { stage in
            let (client, backend) = try self.ask(stage)
            client.finish()
            stage.settle()
            #expect(client.isClosed == isAborted && backend.isClosed == isAborted)
            guard !isAborted else { return }
            backend.send(Self.ok)
            stage.settle()
            #expect(client.takeText().hasSuffix("ok"))
        }
    }

    @Test func a_client_that_still_sends_gets_an_early_answer() throws {
        try self.play { stage in
            let (client, backend) = try self.ask(stage, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 30\r\n\r\n")
            backend.send("HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n")
            stage.settle()
            #expect(client.isOutputEnded)
            for _ in 0..<3 {
                stage.pass(.seconds(8))
                client.send("0123456789")
                stage.settle()
                #expect(!client.isClosed)
            }
            #expect(client.takeText().hasPrefix("HTTP/1.1 413 "))
            stage.pass(.seconds(6))
            #expect(client.isClosed)
        }
    }

    @Test func a_drain_ends_connections_with_their_answers() throws {
        try self.play { stage in
            let (client, backend) = try self.ask(stage)
            stage.worker.beginDraining()
            backend.send(Self.ok)
            stage.settle()
            #expect(client.takeText().contains("Connection: close\r\n") && client.isClosed)
        }
    }

    // MARK: Bodies and tunnels

    @Test func a_slow_body_keeps_no_backend_where_it_is_gathered() throws {
        try self.play(", request_buffering: true") { stage in
            let client = try stage.client()
            client.send("POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 6\r\n\r\n")
            stage.settle()
            #expect(client.takeText() == "HTTP/1.1 100 Continue\r\n\r\n")
            for part in ["ab", "cd"] {
                client.send(part)
                stage.pass(.seconds(5))
                #expect(stage.connector.openings.isEmpty && stage.inFlight == [0, 0, 0])
            }
            client.send("ef")
            stage.settle()
            let backend = try #require(try stage.accept())
            #expect(backend.text.hasSuffix("\r\n\r\nabcdef") && !backend.text.contains("xpect"))
            backend.send(Self.ok)
            stage.settle()
            #expect(client.takeText().hasSuffix("ok"))
        }
    }

    @Test func a_body_is_not_gathered_while_other_event_loops_hold_much() throws {
        try self.play(", request_buffering: true") { stage in
            stage.worker.held.change(by: 64 << 20)
            let client = try stage.client()
            client.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 6\r\n\r\nab")
            stage.settle()
            let backend = try #require(try stage.accept())
            client.send("cdef")
            stage.settle()
            #expect(backend.text.hasSuffix("\r\n\r\nabcdef"))
            backend.send(Self.ok)
            stage.settle()
            #expect(client.takeText().hasSuffix("ok"))
        }
    }

    @Test func either_side_of_a_tunnel_may_finish_first() throws {
        let request = "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"
        for isClientFirst in [false, true] {
            try self.play { stage in
                let (client, backend) = try self.ask(stage, request)
                backend.send("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nhi")
                stage.settle()
                #expect(client.takeText().hasSuffix("\r\n\r\nhi"))
                _ = backend.takeText()
                let (first, second) = isClientFirst ? (client, backend) : (backend, client)
                first.send("bye")
                first.finish()
                stage.settle()
                #expect(second.takeText() == "bye" && second.isOutputEnded && !second.isClosed)
                second.send("bye yourself")
                second.finish()
                stage.settle()
                #expect(first.takeText() == "bye yourself")
                #expect(first.isClosed && second.isClosed)
            }
        }
    }
}
