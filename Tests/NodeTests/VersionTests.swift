import TestTraits
import Testing

@testable import Harness

@Suite("HTTP/1.0 and unusual targets", .sockets)
struct VersionTests {
    @Test("an HTTP/1.0 connection closes after the response")
    func http10() async throws {
        let backend = try Backend.responding()
        try await serve(backend) { node in
            let client = try node.client()
            try client.send("GET /old HTTP/1.0\r\n\r\n")
            let response = try client.response()
            #expect(response.text == "ok" && response["connection"] == "close")
            #expect(try client.hasEnded())
            let request = backend.requests.first
            #expect(request?.startLine == "GET /old HTTP/1.1")
            #expect(request?["host"] == "127.0.0.1:\(node.port)")
        }
    }

    @Test("an HTTP/1.0 client can request keep-alive")
    func http10KeepAlive() async throws {
        let backend = try Backend.responding()
        try await serve(backend) { node in
            let client = try node.client()
            for number in 0..<3 {
                let response = try client.exchange(
                    "GET /\(number) HTTP/1.0\r\nHost: a\r\nConnection: keep-alive\r\n\r\n"
                )
                #expect(response.text == "ok" && response["connection"]?.lowercased() == "keep-alive")
            }
            #expect(backend.requests.allSatisfy { $0["connection"] == nil && $0["host"] == "a" })
        }
    }

    @Test("a later minor version is served as HTTP/1.1")
    func laterMinorVersion() async throws {
        let backend = try Backend.responding()
        try await serve(backend) { node in
            let client = try node.client()
            for _ in 0..<2 { #expect(try client.exchange("GET / HTTP/1.2\r\nHost: a\r\n\r\n").status == 200) }
            #expect(backend.requests.allSatisfy { $0.startLine == "GET / HTTP/1.1" })
        }
    }

    @Test(
        "an absolute target becomes a path, and its authority the host",
        arguments: [
            ("GET http://b.example:81/x?y=1 HTTP/1.1", "GET /x?y=1 HTTP/1.1", "b.example:81"),
            ("GET HTTP://b.example HTTP/1.1", "GET / HTTP/1.1", "b.example"),
            ("GET https://b.example?q HTTP/1.1", "GET /?q HTTP/1.1", "b.example"),
            ("OPTIONS http://b.example HTTP/1.1", "OPTIONS * HTTP/1.1", "b.example"),
            ("OPTIONS * HTTP/1.1", "OPTIONS * HTTP/1.1", "a.example"),
        ]
    )
    func absoluteForm(sent: String, received: String, host: String) async throws {
        let backend = try Backend.responding()
        try await serve(backend) { node in
            let response = try node.exchange("\(sent)\r\nHost: a.example\r\n\r\n")
            #expect(response.status == 200)
            let request = try #require(backend.requests.first)
            #expect(request.startLine == received)
            #expect(request.values("host") == [host])
            #expect(request["x-forwarded-host"] == host)
        }
    }

    @Test("an empty line before a request is ignored")
    func emptyLine() async throws {
        let backend = try Backend.responding()
        try await serve(backend) { node in
            let client = try node.client()
            #expect(try client.exchange("\r\n" + Request.get("/1")).status == 200)
            #expect(try client.exchange("\r\n" + Request.get("/2")).status == 200)
            #expect(backend.record.now.targets == ["/1", "/2"])
        }
    }

    @Test("unknown methods are forwarded")
    func unknownMethod() async throws {
        let backend = try Backend.responding()
        try await serve(backend) { node in
            let response = try node.exchange("PROPFIND /x HTTP/1.1\r\nHost: a\r\n\r\n")
            #expect(response.status == 200)
            #expect(backend.requests.first?.startLine == "PROPFIND /x HTTP/1.1")
        }
    }
}
