import TestTraits
import Testing

@testable import Harness

@Suite("Timeouts and limits of routes over the wire", .sockets)
struct RouteLimitTests {
    @Test("a route's response timeout overrides the pool's")
    func responseTimeout() async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/slow" { connection.waitForEnd() } else { try connection.send(RawResponse.ok()) }
            }
        }
        let routes = ["{match: {path: /slow}, timeouts: {response: 50ms}, pool: main}", "{pool: main}"]
        try await serve(routes: routes, pools: ["main": backend], pool: "timeouts: {response: 1h}") { node in
            let client = try node.client()
            #expect(try client.get("/slow").status == 504)
            #expect(try client.get("/").status == 200)
        }
    }

    @Test("a route's idle timeout aborts a stalled response")
    func idleTimeout() async throws {
        let backend = try Backend { connection in
            while try connection.request() != nil {
                try connection.send("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nabc")
                connection.waitForEnd()
            }
        }
        let routes = ["{timeouts: {idle: 50ms}, pool: main}"]
        try await serve(routes: routes, pools: ["main": backend], pool: "timeouts: {idle: 1h}") { node in
            let client = try node.client()
            try client.send(Request.get())
            let bytes = try client.stream.readToEnd()
            #expect(String(decoding: bytes, as: UTF8.self).hasSuffix("\r\n\r\nabc"))
        }
    }

    @Test("a route's body timeout overrides the listener's")
    func bodyTimeout() async throws {
        let routes = ["{timeouts: {body: 50ms}, pool: main}"]
        let backend = try Backend.responding()
        try await serve(routes: routes, pools: ["main": backend], listener: "timeouts: {body: 1h}") { node in
            let response = try node.exchange("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\n\r\nabc")
            #expect(response.status == 408)
        }
    }

    @Test("a route's body limit overrides the listener's, whether higher or lower", arguments: [true, false])
    func bodySize(isChunked: Bool) async throws {
        let routes = [
            "{match: {path: /small}, limits: {body_size: 2B}, pool: main}",
            "{match: {path: /large}, limits: {body_size: 10B}, pool: main}",
            "{match: {path: /any}, limits: {body_size: unlimited}, pool: main}", "{pool: main}",
        ]
        let backend = try Backend.responding()
        try await serve(routes: routes, pools: ["main": backend], listener: "limits: {body_size: 5B}") { node in
            func status(_ path: String, _ count: Int) throws -> Int {
                let body = String(repeating: "x", count: count)
                let framed =
                    isChunked
                    ? "Transfer-Encoding: chunked\r\n\r\n\(String(count, radix: 16))\r\n\(body)\r\n0\r\n\r\n"
                    : "Content-Length: \(count)\r\n\r\n\(body)"
                return try node.exchange("PUT \(path) HTTP/1.1\r\nHost: a\r\n\(framed)").status
            }
            let small = [try status("/small", 2), try status("/small", 3)]
            #expect(small == [200, 413])
            let large = [try status("/large", 10), try status("/large", 11)]
            #expect(large == [200, 413])
            let any = try status("/any", 5_000)
            #expect(any == 200)
            let other = [try status("/", 5), try status("/", 6)]
            #expect(other == [200, 413])
        }
    }
}
