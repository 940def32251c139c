import Glibc
import TestTraits
import Testing

@testable import Harness

/// Bodies, backpressure, and clean and unclean shutdown over TLS.
@Suite("Exchanges over TLS", .sockets)
struct TLSStreamTests {
    private static let total = 32 << 20
    /// What two receive buffers of up to 32 MiB and the send buffers can hold, since Linux grows them on its own.
    private static let maxKernelBytes = 72 << 20

    /// Runs a node whose clients speak TLS.
    private func secured(
        _ backend: Backend,
        listener: String = "",
        rest: String = "",
        _ body: (RunningNode, OpenSSLTestCA) async throws -> Void
    ) async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let tls = "tls: {certificates: [\(issued.yaml)]}\n\(listener)"
        try await serve(backend, listener: tls, rest: rest) { try await body($0, testCA) }
    }

    private func fetch(_ node: RunningNode, _ testCA: OpenSSLTestCA, _ more: String...) throws -> (
        status: CInt, text: String
    ) {
        try ExternalProgram(
            command: [
                "curl", "--silent", "--show-error", "--max-time", "20", "--cacert", testCA.certificate, "--resolve",
                "a.example:\(node.port):127.0.0.1", "https://a.example:\(node.port)/",
            ] + more
        ).waitForExit()
    }

    @Test("large bodies go both ways whole")
    func largeBodies() async throws {
        let body = String(repeating: "0123456789abcdef", count: Self.total / 16)
        let backend = try Backend { connection in
            while let request = try connection.request() {
                try connection.send(RawResponse.ok(request.body == Array(body.utf8) ? body : "other"))
            }
        }
        try await secured(backend) { node, testCA in
            let file = try testCA.directory.write("body", body)
            let got = "\(testCA.directory.path)/got"
            let response = try fetch(node, testCA, "--data-binary", "@\(file)", "--output", got)
            #expect(response.status == 0, "\(response.text)")
            #expect(try ExternalProgram("cmp", file, got).waitForExit().status == 0)
        }
    }

    @Test("a client that does not read applies backpressure to its backend")
    func slowClient() async throws {
        let sent = Monitor(0)
        let stalled = Monitor(false)
        let chunk = [UInt8](repeating: 0x61, count: 1 << 16)
        let backend = try Backend { connection in
            _ = try connection.request()
            TestSocket.set(SO_SNDBUF, to: 1 << 16, on: connection.stream.descriptor)
            try connection.send("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n")
            while sent.now < 2 * Self.maxKernelBytes {
                var descriptor = pollfd(fd: connection.stream.descriptor, events: Int16(POLLOUT), revents: 0)
                if poll(&descriptor, 1, 500) == 0 { break }
                let count = Glibc.send(
                    connection.stream.descriptor,
                    chunk,
                    chunk.count,
                    CInt(MSG_NOSIGNAL) | CInt(MSG_DONTWAIT)
                )
                if count < 0, errno == EAGAIN { continue }
                guard count > 0 else { throw WireError.reset }
                sent.update { $0 += count }
            }
            stalled.update { $0 = true }
            shutdown(connection.stream.descriptor, CInt(SHUT_WR))
            connection.waitForEnd()
        }
        try await secured(backend) { node, _ in
            let client = try OpenSSLClient(node.port)
            try client.send(Request.get())
            try stalled.wait("the backend to be held up") { $0 }
            #expect(sent.now < Self.maxKernelBytes)
            #expect(try client.response().body.count == sent.now)
        }
    }

    @Test("requests follow one another on one connection, pipelined too")
    func keepAlive() async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() { try connection.send(RawResponse.ok(request.target)) }
        }
        try await secured(backend) { node, _ in
            let client = try OpenSSLClient(node.port)
            for path in ["/1", "/2"] { #expect(try client.get(path).text == path) }
            try client.send(Request.get("/3") + Request.get("/4"))
            for path in ["/3", "/4"] { #expect(try client.response().text == path) }
            #expect(backend.record.now.connections == 1)
        }
    }

    @Test("a close-delimited body ends with close_notify only if it is complete")
    func untilClose() async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() {
                try connection.send("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nparts\r\n")
                if request.target == "/whole" { try connection.send("0\r\n\r\n") } else { connection.reset() }
            }
        }
        try await secured(backend) { node, testCA in
            let whole = try fetch(node, testCA, "--http1.0", "--path-as-is", "--request-target", "/whole")
            #expect(whole.status == 0 && whole.text == "parts", "\(whole)")
            let part = try fetch(node, testCA, "--http1.0", "--request-target", "/part")
            #expect(part.status != 0, "\(part)")
            let chunked = try fetch(node, testCA, "--request-target", "/part")
            #expect(chunked.status != 0, "\(chunked)")
        }
    }

    @Test("the node sends close_notify when it closes a connection")
    func orderlyEnd() async throws {
        try await secured(.responding(), listener: "timeouts: {idle: 200ms}") { node, _ in
            // Without close_notify, openssl reports an unexpected EOF and exits with 1.
            let httpClient = try OpenSSLClient(node.port)
            #expect(try httpClient.exchange(Request.get("/", "Connection: close")).status == 200)
            #expect(try httpClient.peer.waitForExit().status == 0)
            let idle = try OpenSSLClient(node.port)
            #expect(try idle.get().status == 200)
            #expect(try idle.peer.waitForExit().status == 0)
        }
    }

    @Test("a drain closes connections after their current request")
    func drain() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            while try connection.request() != nil {
                try latch.wait()
                try connection.send(RawResponse.ok())
            }
        }
        try await secured(backend) { node, _ in
            let busy = try OpenSSLClient(node.port)
            try busy.send(Request.get())
            try backend.record.wait("the request") { $0.requests.count == 1 }
            await node.beginShutdown()
            latch.open()
            #expect(try busy.response().status == 200)
            #expect(try busy.peer.waitForExit().status == 0)
            try node.untilEnded()
        }
    }

    @Test("a client that dies during the response frees its backend")
    func killedClient() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.1 200 OK\r\nContent-Length: \(1 << 40)\r\n\r\n")
            while true { try connection.send([UInt8](repeating: 0x61, count: 1 << 16)) }
        }
        try await secured(backend) { node, _ in
            let client = try OpenSSLClient(node.port)
            try client.send(Request.get())
            #expect(try client.peer.stream.readHead()?.status == 200)
            client.stop()
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
        }
    }
}
