import TestTraits
import Testing

@testable import Harness

/// How each response framing reaches HTTP/1.0 and HTTP/1.1 clients.
@Suite("Response framing", .sockets)
struct ResponseFormTests {
    @Test(
        "a response to HEAD has no body, regardless of its headers",
        arguments: [
            "Content-Length: 1000\r\n", "Transfer-Encoding: chunked\r\n", "",
        ]
    )
    func head(framing: String) async throws {
        let backend = try Backend { connection in
            while try connection.request() != nil { try connection.send("HTTP/1.1 200 OK\r\n\(framing)X: 1\r\n\r\n") }
        }
        try await serve(backend) { node in
            let client = try node.client()
            for _ in 0..<2 {
                let response = try client.exchange("HEAD / HTTP/1.1\r\nHost: a\r\n\r\n")
                #expect(response.status == 200 && response["x"] == "1")
                if framing.hasPrefix("Content") { #expect(response["content-length"] == "1000") }
            }
            #expect(backend.record.now.connections == 1)
        }
    }

    @Test(
        "204 and 304 have no body and keep the connections alive",
        arguments: [
            "204 No Content\r\n", "304 Not Modified\r\nContent-Length: 1000\r\n", "304 Not Modified\r\nETag: \"1\"\r\n",
        ]
    )
    func withoutBody(start: String) async throws {
        let backend = try Backend { connection in
            while try connection.request() != nil { try connection.send("HTTP/1.1 \(start)\r\n") }
        }
        try await serve(backend) { node in
            let client = try node.client()
            for _ in 0..<3 { #expect(try client.get().status == Int(start.prefix(3))) }
            #expect(backend.record.now.connections == 1)
        }
    }

    @Test("an empty body is a body of length 0")
    func emptyBody() async throws {
        try await serve(.responding(RawResponse.ok(""))) { node in
            let response = try node.get()
            #expect(response.status == 200 && response["content-length"] == "0")
        }
    }

    @Test("a close-delimited response becomes chunked")
    func untilCloseBecomesChunked() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.1 200 OK\r\n\r\nfirst ")
            try connection.send("second")
        }
        try await serve(backend) { node in
            let client = try node.client()
            for _ in 0..<2 {
                let response = try client.get()
                #expect(response.isChunked && response.text == "first second" && response["connection"] == nil)
            }
            #expect(backend.record.now.connections == 2)
        }
    }

    @Test("a close-delimited HTTP/1.0 response becomes chunked")
    func untilCloseOfHTTP10() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.0 200 OK\r\n\r\nold")
        }
        try await serve(backend) { node in
            let client = try node.client()
            let response = try client.get()
            #expect(response.isChunked && response.text == "old")
            #expect(try client.get().text == "old")
        }
    }

    @Test(
        "a response of unknown length is close-delimited for an HTTP/1.0 client",
        arguments: [
            "\r\nfirst second",
            "Transfer-Encoding: chunked\r\n\r\n6\r\nfirst \r\n6;x=1\r\nsecond\r\n0\r\nX-Trailer: 1\r\n\r\n",
        ]
    )
    func untilCloseToHTTP10(form: String) async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.1 200 OK\r\n\(form)")
        }
        try await serve(backend) { node in
            let client = try node.client()
            try client.send("GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n")
            let response = try client.response()
            #expect(response.text == "first second")
            #expect(!response.isChunked && response["content-length"] == nil && response["connection"] == "close")
        }
    }

    @Test("a response reset by its backend is not made to look complete")
    func resetUntilClose() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.1 200 OK\r\n\r\nabc")
            try latch.wait()
            connection.reset()
        }
        try await serve(backend) { node in
            let client = try node.client()
            try client.send(Request.get())
            _ = try client.stream.readHead()
            #expect(try client.stream.read(8) == Array("3\r\nabc\r\n".utf8))
            latch.open()
            let rest = try unlessClosed { try client.stream.readToEnd() } ?? []
            #expect(rest.isEmpty)
        }
    }

    @Test(
        "a response cut off by its backend is visibly cut off for the client",
        arguments: [
            "Content-Length: 10\r\n\r\nabc", "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n",
            "Transfer-Encoding: chunked\r\n\r\n9\r\nabc", "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n",
            "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\nX-Trailer: 1\r\n",
        ]
    )
    func truncated(form: String) async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.1 200 OK\r\n\(form)")
        }
        try await serve(backend) { node in
            let client = try node.client()
            try client.send(Request.get())
            let error = #expect(throws: WireError.self) { try client.response() }
            #expect(error == .truncated || error == .reset)
            #expect(backend.record.now.connections == 1)
        }
    }
}
