import ApusConfiguration
import Base
import Glibc
import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("Graceful shutdown", .sockets)
struct DrainTests {
    /// A dedicated address, so that no other test takes the port of a closed listener.
    private let host = unusedLoopbackAddress()

    /// A backend that responds once the latch opens.
    private static func held(_ latch: ThreadLatch) throws -> Backend {
        try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/held" { try latch.wait() }
                try connection.send(RawResponse.ok(request.target))
            }
        }
    }

    /// Blocks until a listener refuses connections.
    private func untilRefused(_ endpoint: Endpoint) throws {
        let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while ContinuousClock.now < deadline {
            do {
                close(try TestSocket.connect(endpoint))
            } catch WireError.system("connect", ECONNREFUSED) {
                return
            } catch WireError.system("connect", ECONNRESET) {
                // The listener closed in the meantime, so the next attempt is refused.
            }
            usleep(1_000)
        }
        throw WireError.hang("waiting for the listener to refuse")
    }

    @Test("in-flight requests complete with Connection: close, then the node exits")
    func inFlightEnds() async throws {
        let latch = ThreadLatch()
        let backend = try Self.held(latch)
        try await serve(backend, host: self.host) { node in
            let endpoint = node.endpoint
            let client = try node.client()
            try client.send(Request.get("/held"))
            try backend.record.wait("the request") { $0.requests.count == 1 }
            await node.beginShutdown()
            try untilRefused(endpoint)
            latch.open()
            let response = try client.response()
            #expect(response.text == "/held" && response["connection"] == "close")
            #expect(try client.hasEnded())
            try node.untilEnded()
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
        }
    }

    @Test("during the notice period the node keeps accepting and keeps connections alive")
    func notice() async throws {
        try await serve(.responding(), host: self.host, rest: "drain: {notice: 500ms, deadline: 10s}") { node in
            await node.beginShutdown()
            let response = try node.get()
            #expect(response.status == 200 && response["connection"] == nil)
            try untilRefused(node.endpoint)
            try node.untilEnded()
        }
    }

    @Test("idle connections are closed")
    func idleConnections() async throws {
        try await serve(.responding()) { node in
            let (used, fresh) = (try node.client(), try node.client())
            #expect(try used.get().status == 200)
            // A connection counts once the node has accepted it.
            #expect(try fresh.get().status == 200)
            await node.beginShutdown()
            #expect(try used.hasEnded())
            #expect(try fresh.hasEnded())
            try node.untilEnded()
        }
    }

    @Test("a keep-alive connection gets one final response")
    func requestOnKeptConnection() async throws {
        let latch = ThreadLatch()
        let backend = try Self.held(latch)
        try await serve(backend, host: self.host) { node in
            let endpoint = node.endpoint
            let (held, kept) = (try node.client(), try node.client())
            #expect(try kept.get("/1").status == 200)
            try held.send(Request.get("/held"))
            try backend.record.wait("the request") { $0.requests.count == 2 }
            // Start sending, because an idle client gets only one second.
            let request = Request.get("/2")
            try kept.send(String(request.prefix(8)))
            await node.beginShutdown()
            try untilRefused(endpoint)
            try kept.send(String(request.dropFirst(8)))
            let response = try kept.response()
            #expect(response.text == "/2" && response["connection"] == "close")
            #expect(try kept.hasEnded())
            latch.open()
            #expect(try held.response().text == "/held")
            try node.untilEnded()
        }
    }

    @Test("remaining requests are aborted at the deadline")
    func deadline() async throws {
        let backend = try Self.held(ThreadLatch())
        try await serve(backend, rest: "drain: {notice: 0s, deadline: 300ms}") { node in
            let client = try node.client()
            try client.send(Request.get("/held"))
            try backend.record.wait("the request") { $0.requests.count == 1 }
            await node.beginShutdown()
            let rest = try unlessClosed { try client.stream.readToEnd() } ?? []
            #expect(!String(decoding: rest, as: UTF8.self).hasPrefix("HTTP/1.1 200"))
            try node.untilEnded()
        }
    }

    @Test("shutdown waits for an open tunnel")
    func tunnelGoesOn() async throws {
        try await serve(.echoing(), host: self.host) { node in
            let endpoint = node.endpoint
            let client = try node.client()
            let socket = try client.webSocket()
            await node.beginShutdown()
            try untilRefused(endpoint)
            #expect(try socket.exchange("still there") == .text("still there"))
            client.close()
            try node.untilEnded()
        }
    }

    @Test("at the deadline tunnels get a Close frame and end")
    func tunnelDeadline() async throws {
        let backend = try Backend.echoing()
        try await serve(backend, rest: "drain: {notice: 0s, deadline: 300ms}") { node in
            let client = try node.client()
            let socket = try client.webSocket()
            await node.beginShutdown()
            #expect(try socket.next().kind == .close)
            #expect(try client.hasEnded())
            try node.untilEnded()
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
        }
    }

    @Test("graceful shutdown under load loses no request")
    func nothingLostUnderLoad() async throws {
        let backend = try Self.held(ThreadLatch())
        try await serve(backend, host: self.host, rest: "drain: {notice: 200ms, deadline: 10s}") { node in
            let endpoint = node.endpoint
            let lost = Monitor(0)
            let responseCount = Monitor(0)
            let running = Monitor(8)
            for _ in 0..<8 {
                startThread {
                    defer { running.update { $0 -= 1 } }
                    // Each client continues until its connection is refused. Every request sent before then must get a
                    // response.
                    while let client = try? Client(endpoint) {
                        do {
                            while try client.get("/x")["connection"] != "close" { responseCount.update { $0 += 1 } }
                            responseCount.update { $0 += 1 }
                        } catch WireError.truncated {
                            lost.update { $0 += 1 }
                        } catch WireError.reset {
                            lost.update { $0 += 1 }
                        } catch {
                            lost.update { $0 += 1_000 }
                        }
                    }
                }
            }
            try responseCount.wait("traffic") { $0 > 100 }
            await node.beginShutdown()
            try node.untilEnded()
            try running.wait("the clients' end") { $0 == 0 }
            #expect(lost.now == 0)
            #expect(backend.requests.count == responseCount.now)
        }
    }
}
