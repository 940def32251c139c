import TestTraits
import Testing

@testable import Harness

@Suite("Aborted exchanges", .sockets)
struct BrokenExchangeTests {
    @Test("an early response to an unfinished upload reaches the client")
    func earlyResponse() async throws {
        let backend = try Backend { connection in
            _ = try connection.head()
            try connection.send(RawResponse.status("413 Content Too Large", "too much", "Connection: close"))
        }
        try await serve(backend) { node in
            let client = try node.client()
            try client.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 100000000\r\n\r\nsome")
            let response = try client.response()
            #expect(response.status == 413 && response.text == "too much" && response["connection"] == "close")
            #expect(try client.hasEnded())
        }
    }

    @Test("an early response is not lost while the client keeps sending")
    func earlyResponseWhileSending() async throws {
        let backend = try Backend { connection in
            _ = try connection.head()
            _ = try connection.stream.read(100_000)
            try connection.send(RawResponse.status("403 Forbidden", "no", "Connection: close"))
            connection.finish()
            connection.waitForEnd()
        }
        try await serve(backend) { node in
            let client = try node.client()
            startThread {
                try? client.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 20000000\r\n\r\n")
                try? client.send([UInt8](repeating: 120, count: 20_000_000))
                client.finish()
            }
            let response = try client.response()
            #expect(response.status == 403 && response.text == "no")
        }
    }

    @Test("body bytes after an early response are not mistaken for the next request")
    func bodyAfterResponse() async throws {
        let backend = try Backend { connection in
            _ = try connection.head()
            try connection.send(RawResponse.ok("early"))
            connection.waitForEnd()
        }
        try await serve(backend) { node in
            let client = try node.client()
            let smuggled = Request.get("/smuggled")
            try client.send("POST /early HTTP/1.1\r\nHost: a\r\nContent-Length: \(smuggled.utf8.count)\r\n\r\n")
            #expect(try client.response().text == "early")
            try client.send(smuggled)
            #expect(try client.hasEnded())
            #expect(backend.record.now.targets == ["/early"])
        }
    }

    @Test("a client disconnect during the request body closes the upstream connection", arguments: [true, false])
    func clientGoneInBody(resets: Bool) async throws {
        let backend = try Backend { connection in
            _ = try connection.head()
            connection.waitForEnd()
        }
        try await serve(backend) { node in
            let client = try node.client()
            try client.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\n\r\nabc")
            try backend.record.wait("the beginning of the body") { $0.bytes.suffix(3).elementsEqual("abc".utf8) }
            if resets { client.reset() } else { client.close() }
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
        }
    }

    @Test("a client reset before the response closes the upstream connection")
    func clientResetWhileWaiting() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            connection.waitForEnd()
        }
        try await serve(backend) { node in
            let client = try node.client()
            try client.send(Request.get())
            try backend.record.wait("the request") { $0.requests.count == 1 }
            client.reset()
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
        }
    }

    @Test("a client disconnect during the response closes the upstream connection", arguments: [true, false])
    func clientGoneInResponse(resets: Bool) async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.1 200 OK\r\nContent-Length: 1000000000\r\n\r\n")
            let chunk = [UInt8](repeating: 120, count: 65_536)
            while true { try connection.send(chunk) }
        }
        try await serve(backend) { node in
            let client = try node.client()
            try client.send(Request.get())
            _ = try client.stream.read(100_000)
            if resets { client.reset() } else { client.close() }
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
        }
    }

    @Test("a connection with extra bytes after its response is not reused")
    func extraBytes() async throws {
        let backend = try Backend { connection in
            while try connection.request() != nil { try connection.send(RawResponse.ok() + RawResponse.ok("stolen")) }
        }
        try await serve(backend) { node in
            let client = try node.client()
            for _ in 0..<3 { #expect(try client.get().text == "ok") }
            #expect(backend.record.now.connections == 3)
        }
    }

    @Test("a connection that sends data while idle is not reused")
    func unsolicitedBytes() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send(RawResponse.ok())
            if connection.index == 0 {
                try latch.wait()
                try connection.send(RawResponse.ok("stolen"))
            }
            connection.waitForEnd()
        }
        try await serve(backend) { node in
            let client = try node.client()
            #expect(try client.get().text == "ok")
            latch.open()
            try backend.record.wait("the connection's end") { $0.ended == [0] }
            #expect(try client.get().text == "ok")
            #expect(backend.record.now.connections == 2)
        }
    }

    @Test("an idle client connection times out")
    func idleClient() async throws {
        try await serve(.responding(), listener: "timeouts: {idle: 100ms}") { node in
            let client = try node.client()
            #expect(try client.get().status == 200)
            #expect(try client.hasEnded())
        }
    }

    @Test("a silent client times out without a response")
    func silentClient() async throws {
        try await serve(.responding(), listener: "timeouts: {head: 100ms}") { node in
            let client = try node.client()
            #expect(try client.hasEnded())
        }
    }
}
