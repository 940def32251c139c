import FoundationEssentials
import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("HTTP/2 streams", .sockets)
struct HTTP2StreamTests {
    @Test("an early response is delivered in full, and then the stream is reset with NO_ERROR")
    func earlyResponse() async throws {
        let backend = try Backend { connection in
            _ = try connection.head()
            try connection.send(RawResponse.ok("enough"))
            connection.waitForEnd()
        }
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let stream = try client.begin(RawHTTP2Peer.request("POST"), isLast: false)
            try client.sendData("abc", on: stream)
            try client.read { $0.partial(on: stream).reset != nil }
            let response = client.partial(on: stream)
            #expect(response.text == "enough" && response.isComplete && response.reset == 0)
            // Data that was in transit is not an error.
            try client.sendData("def", on: stream, isLast: true)
            #expect(try client.exchange(RawHTTP2Peer.request("GET", "/")).reset == nil)
        }
    }

    @Test("a large response head is split into CONTINUATION frames")
    func largeHead() async throws {
        let cookie = "Set-Cookie: a=\(String(repeating: "x", count: 4_000))\r\n"
        let head = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\(String(repeating: cookie, count: 12))\r\n"
        try await serve(.responding(head)) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let response = try client.exchange(RawHTTP2Peer.request())
            #expect(response.status == 200 && response.headers?.filter { $0.name == "set-cookie" }.count == 12)
        }
    }

    @Test("a malformed request gets 400, affects only its stream and reaches no backend")
    func malformed() async throws {
        let backend = try Backend.responding()
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let refused: [(String, String)] = [
                ("transfer-encoding", "chunked"), ("X-Upper", "1"), ("x", "1\r\ny: 2"), ("content-length", "1"),
                ("host", "b.example"), ("connection", "close"),
            ]
            for field in refused {
                let response = try client.exchange(RawHTTP2Peer.request("GET", "/", field))
                #expect(
                    response.status == 400 && response["proxy-status"] == "test-node; error=http_request_error",
                    "\(field)"
                )
            }
            let open = try client.begin(RawHTTP2Peer.request("POST", "/", (":path", "/b")), isLast: false)
            try client.read { $0.partial(on: open).reset != nil }
            #expect(client.partial(on: open).status == 400 && client.partial(on: open).reset == 1)
            #expect(try client.exchange(RawHTTP2Peer.request("GET", "/", ("x", "ok"))).status == 200)
            #expect(client.goAways.isEmpty)
            #expect(backend.requests.map { $0["x"] } == ["ok"])
        }
    }

    @Test("a body that contradicts Content-Length never completes at the backend")
    func wrongLength() async throws {
        let backend = try Backend { connection in
            while try connection.request() != nil { try connection.send(RawResponse.ok()) }
        }
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            for data in ["ab", "abcd"] {
                let stream = try client.begin(RawHTTP2Peer.request("POST", "/", ("content-length", "3")), isLast: false)
                try client.sendData(data, on: stream, isLast: true)
                #expect(try client.response(on: stream).status == 400)
            }
            #expect(backend.requests.isEmpty)
        }
    }

    @Test("a client's stream reset aborts the backend request")
    func clientReset() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            connection.waitForEnd()
        }
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let stream = try client.begin(RawHTTP2Peer.request())
            try backend.record.wait("the request") { $0.requests.count == 1 }
            try client.reset(stream, 8)
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
        }
    }

    @Test("a truncated response resets its stream")
    func brokenResponse() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc")
        }
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let response = try client.exchange(RawHTTP2Peer.request())
            #expect(response.status == 200 && !response.isComplete && response.reset == 2)
        }
    }

    @Test("upload flow control follows the backend's reads")
    func upload() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            _ = try connection.head()
            try latch.wait()
            _ = try connection.stream.read(40_000_000)
            try connection.send(RawResponse.ok("all"))
        }
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let fields = RawHTTP2Peer.request("POST", "/", ("content-length", "40000000"))
            let stream = try client.begin(fields, isLast: false)
            let chunk = String(repeating: "x", count: 16_000)
            var sent = 0
            /// Sends as much as the windows allow, up to the whole.
            func sendMore() throws {
                while sent < 40_000_000 {
                    let availableWindow = min(
                        65_535 + client.granted[stream, default: 0] - sent,
                        65_535 + client.granted[0, default: 0] - sent
                    )
                    let count = min(availableWindow, 16_000, 40_000_000 - sent)
                    guard count > 0 else { return }
                    sent += count
                    try client.sendData(String(chunk.prefix(count)), on: stream, isLast: sent == 40_000_000)
                }
            }
            try sendMore()
            // Send until the kernel and node buffers are full and a PING round trip brings no window update.
            var before = -1
            while before != sent {
                before = sent
                // A window update may follow the first PING reply, but precedes the second.
                for _ in 0..<2 {
                    let pongs = client.pingAckCount
                    try client.send(Frame(type: Frame.Kind.ping, payload: Frame.number(0, 8)))
                    try client.read { $0.pingAckCount > pongs }
                }
                try sendMore()
            }
            #expect(sent < 30_000_000)
            latch.open()
            while !client.partial(on: stream).isComplete {
                let granted = client.granted[stream, default: 0]
                try client.read { $0.granted[stream, default: 0] > granted || $0.partial(on: stream).isComplete }
                try sendMore()
            }
            #expect(client.partial(on: stream).text == "all")
        }
    }

    @Test("a closed stream window blocks its backend but not other streams")
    func download() async throws {
        let size = 40_000_000
        let sent = Monitor(0)
        let backend = try Backend { connection in
            while let request = try connection.request() {
                guard request.target == "/large" else {
                    try connection.send(RawResponse.ok())
                    continue
                }
                try connection.send("HTTP/1.1 200 OK\r\nContent-Length: \(size)\r\n\r\n")
                let chunk = [UInt8](repeating: 0x78, count: 1_000_000)
                for _ in 0..<(size / chunk.count) {
                    try connection.send(chunk)
                    sent.update { $0 += chunk.count }
                }
            }
        }
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            try client.grant(1 << 30, on: 0)
            let stream = try client.begin(RawHTTP2Peer.request("GET", "/large"))
            try client.read { $0.partial(on: stream).body.count == 65_535 }
            // Wait until the backend sends nothing during several other requests.
            var before = -1
            while before != sent.now {
                before = sent.now
                for _ in 0..<50 { #expect(try client.exchange(RawHTTP2Peer.request("GET", "/small")).text == "ok") }
            }
            #expect(before < 30_000_000)
            try client.grant(size, on: stream)
            #expect(try client.response(on: stream).body.count == size)
        }
    }

    @Test("one-byte chunks are coalesced into frames")
    func smallChunks() async throws {
        let body = String(repeating: "1\r\nx\r\n", count: 5_000)
        try await serve(.responding(RawResponse.chunked + body + "0\r\n\r\n")) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let response = try client.exchange(RawHTTP2Peer.request())
            #expect(response.body.count == 5_000 && response.isComplete)
            #expect(client.dataFrames < 100)
        }
    }

    @Test("the access log names the protocol, and counts requests and not connections")
    func accessLog() async throws {
        struct Line: Decodable { var `protocol`: String?, host: String?, status: Int, client: String, reason: String? }
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        try await serve(.responding(), rest: "log: {access: \"\(directory.path)/log\"}") { node in
            let client = try RawHTTP2Peer(node.endpoint)
            #expect(try client.exchange(RawHTTP2Peer.request()).status == 200)
            #expect(try client.exchange(RawHTTP2Peer.request("GET", "/", ("te", "x"))).status == 400)
            client.stream.close()
            await node.beginShutdown()
            try node.untilEnded()
        }
        let lines = try directory.text(of: "log").split(separator: "\n")
            .map { try JSONDecoder().decode(Line.self, from: Data($0.utf8)) }
        #expect(lines.map(\.protocol) == ["HTTP/2", nil] && lines.map(\.status) == [200, 400])
        #expect(lines.map(\.host) == ["a.example", nil] && lines.map(\.client) == ["127.0.0.1", "127.0.0.1"])
        #expect(lines.last?.reason == "malformed_request")
    }

    @Test("a reset that races with the response affects only its stream")
    func crossedReset() async throws {
        let backend = try Backend { connection in
            while let request = try connection.head() {
                if request.method == "POST" { connection.waitForEnd() } else { try connection.send(RawResponse.ok()) }
            }
        }
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let fields = RawHTTP2Peer.request("POST", "/", ("content-length", "1"))
            let stream = try client.begin(fields, isLast: false)
            try backend.record.wait("the request") { $0.requests.count == 1 }
            // These arrive in one read, so the stream is already reset when the node rejects the body.
            try client.send(
                Frame(type: Frame.Kind.data, stream: stream, payload: [1, 2]),
                Frame(type: Frame.Kind.reset, stream: stream, payload: Frame.number(8, 4))
            )
            #expect(try client.exchange(RawHTTP2Peer.request()).status == 200)
            #expect(client.goAways.isEmpty)
        }
    }
}
