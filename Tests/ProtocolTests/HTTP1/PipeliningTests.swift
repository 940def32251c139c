import TestTraits
import Testing

@testable import Harness

@Suite("Pipelined requests", .sockets)
struct PipeliningTests {
    /// Responds to each request with its target.
    private static func echo() throws -> Backend {
        try Backend { connection in
            while let request = try connection.request() {
                try connection.send(RawResponse.ok(request.target + request.text))
            }
        }
    }

    @Test("two hundred requests in one write get responses in order")
    func manyInOneWrite() async throws {
        let backend = try Self.echo()
        try await serve(backend) { node in
            let client = try node.client()
            try client.send((0..<200).map { Request.get("/\($0)") }.joined())
            for number in 0..<200 { #expect(try client.response().text == "/\(number)") }
            #expect(backend.record.now.targets == (0..<200).map { "/\($0)" })
            #expect(backend.record.now.connections == 1)
        }
    }

    @Test("a client that disconnects after the first response leaks nothing of its second request")
    func clientGoesInBetween() async throws {
        // These sizes fill a read, so the node polls for more input before it continues.
        let backend = try Backend { connection in
            while let request = try connection.request() {
                try connection.send(RawResponse.ok(String(repeating: "x", count: Int(request.target.dropFirst()) ?? 0)))
            }
        }
        try await serve(backend, rest: "admin: {address: \"127.0.0.1:0\"}") { node in
            for number in 0..<200 {
                let client = try node.client()
                try client.send(Request.get("/\(100_000 + number * 2_500)") + Request.get("/0"))
                #expect(try client.response().status == 200)
                client.reset()
            }
            try await node.until("apus_listener_connections{listener=\"web\"}", is: 0)
            try await node.until("apus_backend_in_flight{pool=\"main\",backend=\"\(backend.address)\"}", is: 0)
        }
    }

    @Test("local responses keep their order among proxied ones")
    func ownResponsesInOrder() async throws {
        let backend = try Self.echo()
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                routes: [{match: {path_prefix: /known}, pool: main}]
            pools:
              main: {backends: ["\(backend.address)"]}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let client = try node.client()
            let paths = (0..<60).map { $0 % 3 == 1 ? "/unknown" : "/known/\($0)" }
            try client.send(paths.map { Request.get($0) }.joined())
            for path in paths {
                let response = try client.response()
                #expect(path == "/unknown" ? response.status == 404 : response.text == path)
            }
        }
    }

    @Test("many consecutive local responses do not overflow the stack")
    func manyOwnResponses() async throws {
        let backend = try Self.echo()
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", routes: [{match: {path: /known}, pool: main}]}
            pools:
              main: {backends: ["\(backend.address)"]}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let client = try node.client()
            startThread { try? client.send(String(repeating: Request.get("/unknown"), count: 5_000)) }
            for _ in 0..<5_000 { #expect(try client.response().status == 404) }
        }
    }

    @Test("bodies of pipelined requests belong to their requests")
    func bodies() async throws {
        let backend = try Self.echo()
        try await serve(backend) { node in
            let client = try node.client()
            let chunked = "POST /3 HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nde\r\n0\r\n\r\n"
            try client.send(
                Request.with("POST", "/1", body: "abc") + Request.get("/2") + chunked
                    + Request.with("PUT", "/4", body: "")
                    + Request.get("/5")
            )
            let texts = try (0..<5).map { _ in try client.response().text }
            #expect(texts == ["/1abc", "/2", "/3de", "/4", "/5"])
        }
    }

    @Test("requests pipelined after Connection: close are ignored")
    func behindClose() async throws {
        let backend = try Self.echo()
        try await serve(backend) { node in
            let client = try node.client()
            try client.send(Request.get("/1", "Connection: close") + Request.get("/2"))
            let response = try client.response()
            #expect(response.text == "/1" && response["connection"] == "close")
            #expect(try client.hasEnded())
            #expect(backend.record.now.targets == ["/1"])
        }
    }

    @Test("a half-closed client gets all its responses")
    func halfClosed() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            while let request = try connection.request() {
                try latch.wait()
                try connection.send(RawResponse.ok(request.target))
            }
        }
        try await serve(backend) { node in
            let client = try node.client()
            try client.send(Request.get("/1") + Request.get("/2") + Request.get("/3"))
            client.finish()
            try backend.record.wait("the first request") { !$0.requests.isEmpty }
            latch.open()
            for number in 1...3 { #expect(try client.response().text == "/\(number)") }
            #expect(try client.hasEnded())
        }
    }

    @Test("a half-closed client that sent a large body gets its response")
    func halfClosedWithBody() async throws {
        let backend = try Self.echo()
        try await serve(backend) { node in
            let client = try node.client()
            let body = String(repeating: "x", count: 200_000)
            try client.send(Request.with("POST", "/", body: body))
            client.finish()
            #expect(try client.response().text == "/" + body)
            #expect(try client.hasEnded())
        }
    }
}
