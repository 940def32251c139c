import Glibc
import TestTraits
import Testing

@testable import Harness

/// Triggers each locally generated status through its real cause.
@Suite("Local responses", .sockets)
struct LocalResponseStatusTests {
    /// Checks the headers common to all local responses.
    static func expect(
        _ response: Message,
        _ status: Int,
        _ error: String,
        closes: Bool = false,
        hasBody: Bool = true,
        _ location: SourceLocation = #_sourceLocation
    ) {
        #expect(
            response.mismatches(asLocal: status, error, closes: closes, hasBody: hasBody) == [],
            sourceLocation: location
        )
    }

    @Test(
        "a malformed request gets 400 and the connection closes",
        arguments: [
            "GET / HTTP/1.1\r\n\r\n",
            "GET / HTTP/1.1\r\nHost: a\r\nHost: a\r\n\r\n",
            "GET  / HTTP/1.1\r\nHost: a\r\n\r\n",
            "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n",
            "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nZ\r\n",
        ]
    )
    func malformed(request: String) async throws {
        try await serve(.responding()) { node in
            let client = try node.client()
            Self.expect(try client.exchange(request), 400, "http_request_error", closes: true)
            #expect(try client.hasEnded())
        }
    }

    @Test("an unrouted request gets 404 and the connection stays open", arguments: ["GET", "HEAD"])
    func noRoute(method: String) async throws {
        let backend = try Backend.responding()
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                routes: [{match: {path: /only}, pool: main}]
            pools:
              main: {backends: ["\(backend.address)"]}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            let client = try node.client()
            let response = try client.exchange("\(method) /other HTTP/1.1\r\nHost: a\r\n\r\n")
            Self.expect(response, 404, "destination_not_found", hasBody: method == "GET")
            #expect(try client.get("/only").status == 200)
        }
    }

    @Test("an incomplete head times out with 408")
    func slowHead() async throws {
        try await serve(.responding(), listener: "timeouts: {head: 100ms}") { node in
            let client = try node.client()
            Self.expect(try client.exchange("GET / HTTP/1.1\r\nHost:"), 408, "http_request_error", closes: true)
            #expect(try client.hasEnded())
        }
    }

    @Test("trickled bytes do not extend the head timeout")
    func trickledHead() async throws {
        try await serve(.responding(), listener: "timeouts: {head: 200ms}") { node in
            let client = try node.client()
            let hasResponded = Monitor(false)
            startThread {
                try? client.send("GET / HTTP/1.1\r\nHost: a\r\nX: ")
                while !hasResponded.now, (try? client.send("a")) != nil { usleep(1_000) }
            }
            let response = try client.response()
            hasResponded.update { $0 = true }
            Self.expect(response, 408, "http_request_error", closes: true)
        }
    }

    @Test("a stalled body gets 408")
    func slowBody() async throws {
        let backend = try Backend { connection in
            _ = try connection.head()
            connection.waitForEnd()
        }
        try await serve(backend, listener: "timeouts: {body: 100ms}") { node in
            let client = try node.client()
            try client.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\n\r\nabc")
            Self.expect(try client.response(), 408, "http_request_error", closes: true)
            #expect(try client.hasEnded())
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
        }
    }

    @Test("an oversized Content-Length gets 413 without reaching a backend")
    func announcedTooLarge() async throws {
        let backend = try Backend.responding()
        try await serve(backend, listener: "limits: {body_size: 10B}") { node in
            let client = try node.client()
            try client.send(Request.with("POST", body: "01234567890"))
            Self.expect(try client.response(), 413, "http_request_error", closes: true)
            #expect(try client.hasEnded())
            #expect(try node.exchange(Request.with("POST", body: "0123456789")).status == 200)
            #expect(backend.requests.map(\.text) == ["0123456789"])
        }
    }

    @Test("an oversized chunked body gets 413")
    func chunkedTooLarge() async throws {
        try await serve(.responding(), listener: "limits: {body_size: 10B}") { node in
            let client = try node.client()
            try client.send(
                "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n6\r\nabcdef\r\n5\r\nghijk\r\n"
            )
            Self.expect(try client.response(), 413, "http_request_error", closes: true)
            #expect(try client.hasEnded())
        }
    }

    @Test("too many or too large headers get 431, and a long target gets 414")
    func headTooLarge() async throws {
        try await serve(.responding(), listener: "limits: {header_size: 1KiB, header_count: 5}") { node in
            let long = try node.exchange(Request.get("/", "X: \(String(repeating: "x", count: 1_024))"))
            Self.expect(long, 431, "http_request_error", closes: true)
            let endless = try node.client()
            try endless.send("GET /\(String(repeating: "x", count: 2_000))")
            Self.expect(try endless.response(), 414, "http_request_error", closes: true)
            let many = try node.exchange(Request.get("/", (1...5).map { "X-\($0): 1" }.joined(separator: "\r\n")))
            Self.expect(many, 431, "http_request_error", closes: true)
            let fits = try node.exchange(Request.get("/", (1...4).map { "X-\($0): 1" }.joined(separator: "\r\n")))
            #expect(fits.status == 200)
        }
    }

    @Test(
        "unimplemented methods and transfer codings get 501",
        arguments: [
            "CONNECT a.example:443 HTTP/1.1\r\nHost: a.example:443\r\n\r\n",
            "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
        ]
    )
    func notImplemented(request: String) async throws {
        try await serve(.responding()) { node in
            Self.expect(try node.exchange(request), 501, "http_request_error", closes: true)
        }
    }

    @Test("another major HTTP version gets 505", arguments: ["HTTP/2.0", "HTTP/0.9", "HTTP/3.1"])
    func otherVersion(version: String) async throws {
        try await serve(.responding()) { node in
            let response = try node.exchange("GET / \(version)\r\nHost: a\r\n\r\n")
            Self.expect(response, 505, "http_request_error", closes: true)
        }
    }
}
