import Glibc
import TestTraits
import Testing

@testable import Harness

@Suite("Upstream keep-alive connections", .sockets)
struct ConnectionReuseTests {
    @Test("requests from different clients reuse a pooled connection")
    func reuse() async throws {
        let backend = try Backend.responding()
        try await serve(backend) { (node: RunningNode) async throws in
            for _ in 0..<5 { #expect(try node.get().status == 200) }
            #expect(backend.record.now.connections == 1)
            #expect(backend.requests.count == 5)
        }
    }

    @Test("with keepalive 0, each connection serves one request and announces its close")
    func noKeepalive() async throws {
        let backend = try Backend.responding()
        try await serve(backend, pool: "keepalive: 0") { node in
            let client = try node.client()
            for _ in 0..<3 { #expect(try client.get().status == 200) }
            #expect(backend.requests.map { $0["connection"] } == ["close", "close", "close"])
            #expect(backend.record.now.connections == 3)
            try backend.record.wait("the connections' end") { $0.ended.count == 3 }
        }
    }

    @Test("Connection: close from a backend does not close the client's connection")
    func backendSaysClose() async throws {
        let backend = try Backend.responding(RawResponse.ok("ok", "Connection: close"))
        try await serve(backend) { node in
            let client = try node.client()
            for _ in 0..<3 {
                let response = try client.get()
                #expect(response.status == 200 && response["connection"] == nil)
            }
            #expect(backend.record.now.connections == 3)
        }
    }

    @Test("an HTTP/1.0 backend's connection is reused only with keep-alive", arguments: [true, false])
    func backendOfHTTP10(keeps: Bool) async throws {
        let field = keeps ? "Connection: keep-alive\r\n" : ""
        let backend = try Backend.responding("HTTP/1.0 200 OK\r\n\(field)Content-Length: 2\r\n\r\nok")
        try await serve(backend) { node in
            let client = try node.client()
            for _ in 0..<3 { #expect(try client.get().text == "ok") }
            #expect(backend.record.now.connections == (keeps ? 1 : 3))
        }
    }

    @Test("a pooled connection closed by the backend is not reused")
    func closedWhileIdle() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send(RawResponse.ok("\(connection.index)"))
            connection.finish()
            connection.waitForEnd()
        }
        try await serve(backend) { node in
            let client = try node.client()
            for number in 0..<3 {
                // Even a non-idempotent request succeeds.
                #expect(try client.exchange(Request.with("POST", body: "x")).text == "\(number)")
                try backend.record.wait("the connection's end") { $0.ended.contains(number) }
            }
        }
    }

    @Test("an idle connection is closed after the pool's idle time")
    func idleTimeout() async throws {
        let backend = try Backend.responding()
        try await serve(backend, pool: "timeouts: {idle: 100ms}") { node in
            #expect(try node.get().status == 200)
            try backend.record.wait("the connection's end") { $0.ended == [0] }
        }
    }

    @Test("idle connections exceed the keepalive limit only briefly")
    func keepaliveLimit() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            while try connection.request() != nil {
                try latch.wait()
                try connection.send(RawResponse.ok())
            }
        }
        try await serve(backend, pool: "keepalive: 2") { node in
            let clients = try (0..<5).map { _ in try node.client() }
            for client in clients { try client.send(Request.get()) }
            try backend.record.wait("all requests") { $0.requests.count == 5 }
            latch.open()
            for client in clients { #expect(try client.response().status == 200) }
            // The next burst of requests reuses them.
            for client in clients { try client.send(Request.get()) }
            for client in clients { #expect(try client.response().status == 200) }
            #expect(backend.record.now.connections == 5)
            try backend.record.wait("the end of three connections") { $0.ended.count == 3 }
            for client in clients { #expect(try client.get().status == 200) }
            #expect(backend.record.now.connections == 5)
        }
    }

    @Test("near the connection limit, surplus idle connections are not kept for every client")
    func extraLimit() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            while try connection.request() != nil {
                try latch.wait()
                try connection.send(RawResponse.ok())
            }
        }
        let rest = "node: {name: test-node, threads: 1, max_connections: 6}"
        try await serve(backend, pool: "keepalive: 2", rest: rest) { node in
            let clients = try (0..<5).map { _ in try node.client() }
            for client in clients { try client.send(Request.get()) }
            try backend.record.wait("all requests") { $0.requests.count == 5 }
            latch.open()
            for client in clients { #expect(try client.response().status == 200) }
            // One slot is free, so one connection is kept beyond the limit of two.
            try backend.record.wait("the end of the others") { $0.ended.count >= 2 }
            #expect(backend.record.now.connections == 5)
        }
    }

    @Test("many concurrent clients all get responses")
    func manyClients() async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() { try connection.send(RawResponse.ok(request.target)) }
        }
        let rest = "node: {name: test-node, threads: 2}"
        try await serve(backend, rest: rest) { node in
            let failures = try await withThrowingTaskGroup(of: Int.self) { group in
                for number in 0..<20 {
                    group.addTask {
                        let client = try node.client()
                        return try (0..<50).count { try client.get("/\(number)/\($0)").text != "/\(number)/\($0)" }
                    }
                }
                return try await group.reduce(0, +)
            }
            #expect(failures == 0)
            #expect(backend.requests.count == 1_000)
        }
    }
}
