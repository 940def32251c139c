import HTTPWire
import TestSupport
import Testing

@testable import Multiplexing

@Suite("Sending messages as frames")
struct OutboundMessageTests {
    /// The frames that a client receives for a response written in parts.
    private func response(
        _ slices: [String],
        to method: String = "GET",
        _ more: (String, String)...,
        trailers: String? = nil
    ) -> (response: FramePeer.ReceivedMessage, isTaken: Bool) {
        let client = FramePeer()
        let headers = [(":method", method)] + FramePeer.request.dropFirst() + more
        client.begin(1, headers, isLast: true)
        var isTaken = true
        for chunk in slices where !client.streams[0].write(chunk) { isTaken = false }
        if let trailers { client.streams[0].end(trailers: trailers) }
        client.read()
        return (client.response(1), isTaken)
    }

    private static func text(_ headers: TestHeaderList?) -> String {
        (headers.map { $0.map { "\($0.name)=\($0.value)" } } ?? []).joined(separator: " ")
    }

    @Test("a known length ends the stream with its last byte")
    func length() {
        let head = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nX-A: b  c\r\nConnection: close\r\n\r\n"
        let response = response([head + "ab", "cde"]).response
        #expect(Self.text(response.sections.first) == ":status=200 content-length=5 x-a=b  c")
        #expect(
            response.text == "abcde" && response.isComplete && response.reset == nil && response.sections.count == 1
        )
    }

    @Test("a body shorter than its Content-Length cannot be ended", arguments: ["ab", "abcde"])
    func shortBody(body: String) {
        let response = response(["HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n" + body], trailers: "").response
        #expect(response.sections.map(Self.text) == [":status=200 content-length=5"] && response.text == body)
        #expect(response.isComplete == (body == "abcde"))
    }

    @Test("parsed headers are sent before added ones", arguments: ["HTTP/1.1 426 No", "HTTP/1.0 426"])
    func parsedHeaders(statusLine: String) {
        let lines = "A:1\r\nConnection: b\r\nB: 2\r\nUpgrade: x\r\nC: \t3 \r\nD: 4\r\nE:\r\nContent-Length: 0\r\n"
        let (parser, client) = (HeadParser(), FramePeer())
        let edits = HeaderEdits(droppedNames: ["d"], lines: [("F", "6")])
        var head = [UInt8](repeating: 0, count: 1_024)
        let length = Array("\(statusLine)\r\n\(lines)\r\n".utf8).withUnsafeBytes { raw in
            _ = parser.parseResponse(raw, limits: .responseDefault, requestMethod: .get)
            return head.withUnsafeMutableBytes {
                parser.writeResponse(
                    raw,
                    framing: .asIs,
                    connection: .close,
                    changes: edits,
                    listsCopiedHeaders: true,
                    into: $0
                )
            }
        }
        client.begin(1)
        let heads = Array("HTTP/1.1 100 Continue\r\n\r\n".utf8) + Array(head[..<length])
        let sent = heads.withUnsafeBytes {
            client.streams[0].stream?.sendResponseHeads($0, parsedHeaders: parser.copiedHeaders)
        }
        client.read()
        #expect(sent == heads.count && parser.copiedHeaders.count == 5)
        let sections = client.response(1).sections.map { Self.text($0) }
        #expect(sections == [":status=100", ":status=426 a=1 c=3 e= content-length=0 f=6"])
    }

    @Test("a bodiless response is a single header section")
    func withoutBody() {
        for head in ["200 OK\r\nContent-Length: 0", "204 No Content", "304 Not Modified\r\nContent-Length: 7"] {
            let response = response(["HTTP/1.1 \(head)\r\n\r\n"]).response
            #expect(response.isComplete && response.body.isEmpty && response.sections.count == 1)
        }
        // A body written in response to HEAD is discarded.
        let toHead = response(["HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n", "abcde"], to: "HEAD").response
        #expect(toHead.isComplete && toHead.body.isEmpty)
    }

    @Test("a body of unknown length lasts until it is ended, and trailers become their own section")
    func chunks() {
        let head = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
        let open = response([head, "0\r\n\r\n"]).response
        #expect(open.text == "0\r\n\r\n" && !open.isComplete)
        let plain = response([head, "ab", "cde"], trailers: "").response
        #expect(Self.text(plain.sections.first) == ":status=200" && plain.text == "abcde" && plain.isComplete)
        let call = response([head + "a"], trailers: "Grpc-Status: 0\r\nGrpc-Message: a: b\r\n").response
        #expect(Self.text(call.sections.last) == "grpc-status=0 grpc-message=a: b" && call.isComplete)
    }

    @Test("interim responses come first, and tunnel data follows an upgrade")
    func interim() {
        let early = "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"
        let response = response(["HTTP/1.1 100 Continue\r\n\r\n" + early, "HTTP/1.1 204 No Content\r\n\r\n"]).response
        #expect(response.sections.map { Self.text($0) } == [":status=100", ":status=103 link=</a>", ":status=204"])
        let client = FramePeer()
        client.begin(1, [(":method", "CONNECT"), (":protocol", "a")] + FramePeer.request.dropFirst(), isLast: false)
        let head = "HTTP/1.1 101 Go\r\nConnection: Upgrade\r\nUpgrade: a\r\nSec-WebSocket-Accept: b\r\nX: 1\r\n\r\n"
        for chunk in [head + "HTTP/1.1", "more"] { client.streams[0].write(chunk) }
        client.read()
        #expect(
            Self.text(client.response(1).sections.first) == ":status=200 x=1"
                && client.response(1).text == "HTTP/1.1more"
        )
        client.streams[0].stream?.endTunnelOutput()
        client.streams[0].stream?.flush()
        client.read()
        #expect(client.response(1).isComplete && client.response(1).reset == nil)
    }

    @Test("a failed gRPC call is trailers-only, without Content-Length")
    func failedCall() {
        let head = "HTTP/1.1 200 OK\r\nGrpc-Status: 14\r\nContent-Length: 0\r\n\r\n"
        let response = response([head], to: "POST", ("content-type", "application/grpc")).response
        #expect(Self.text(response.sections.first) == ":status=200 grpc-status=14" && response.isComplete)
    }

    @Test("an aborted gRPC call ends with a status after the partial response")
    func endedCall() {
        let client = FramePeer()
        let headers = [(":method", "POST")] + FramePeer.request.dropFirst() + [("content-type", "application/grpc")]
        client.begin(1, headers, isLast: false)
        client.streams[0].write("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nabc")
        client.streams[0].stream?.abortGRPCCall("grpc-status: 4\r\n")
        client.streams[0].stream?.resetIfStillOpen()
        client.read()
        let response = client.response(1)
        #expect(response.text == "abc" && Self.text(response.sections.last) == "grpc-status=4")
        #expect(response.isComplete && response.reset == 0)
    }

    @Test("malformed output is reported")
    func broken() {
        #expect(!response(["nonsense\r\n\r\n"]).isTaken && !response(["HTTP/1.1 200 OK\r\n\r\n"]).isTaken)
        #expect(!response(["HTTP/1.1 204 No Content\r\nx\r\n\r\n"]).isTaken)
    }

    @Test("a large head is split across frames without loss")
    func longHead() {
        let value = String(repeating: "\\", count: 100_000) + "é"
        let response = response(["HTTP/1.1 204 No Content\r\nX: \(value)\r\n\r\n"]).response
        // The library's decoder is limited to 64 KiB per header.
        #expect(response.sections.isEmpty || response.sections.first?.first(name: "x") == value)
        let cookies = (0..<90).map { "Set-Cookie: c\($0)=\(String(repeating: "x", count: 1_000))\r\n" }.joined()
        #expect(self.response(["HTTP/1.1 204 No Content\r\n\(cookies)\r\n"]).response.sections.first?.count == 91)
    }

    @Test("an early response is delivered in full before the request is reset")
    func early() {
        for head in ["200 OK\r\nContent-Length: 2\r\n\r\nok", "204 No Content\r\n\r\n"] {
            let client = FramePeer()
            for stream in [1, 3, 5] { client.begin(stream, isLast: false) }
            for stream in client.streams[..<2] { stream.write("HTTP/1.1 \(head)") }
            client.read()
            #expect(client.response(1).isComplete && client.response(1).reset == nil)
            // The client may still end the stream itself.
            client.sendData("abc", on: 3, isLast: true)
            let pings = client.frames.filter { $0.type == Frame.Kind.ping }
            #expect(pings.count == 1)
            client.send(Frame(type: Frame.Kind.ping, flags: 1, payload: pings[0].payload))
            #expect(client.response(1).reset == 0 && client.response(3).reset == nil && client.response(5).reset == nil)
            // The stream is closed even if the client never acknowledges.
            client.streams[2].write("HTTP/1.1 \(head)")
            client.read()
            client.streams[2].stream?.resetIfStillOpen()
            client.read()
            #expect(client.response(5).isComplete && client.response(5).reset == 8)
        }
    }

    // MARK: Requests

    private func sentRequest(_ text: String) -> FramePeer.ReceivedMessage {
        let backend = FramePeer(responseLimits: HeadLimits(headerSize: 65_536, headerCount: 200))
        backend.send(Frame(type: Frame.Kind.settings))
        _ = backend.sendRequest(text)
        return backend.response(1)
    }

    @Test("a request's head becomes a section, with the scheme that its client used")
    func request() {
        let head =
            "GET /a?b=1 HTTP/1.1\r\nUser-Agent: x\r\nHost: a.example:80\r\nVia: 1.1 apus\r\nConnection: close\r\n"
        let line = ":method=GET :scheme=http :authority=a.example:80 :path=/a?b=1 user-agent=x via=1.1 apus"
        let sentRequest = sentRequest(head + "\r\n")
        #expect(Self.text(sentRequest.sections.first) == line && sentRequest.isComplete)
        #expect(
            self.sentRequest(head + "X-Forwarded-Proto: https\r\n\r\n").sections.first?.first(name: ":scheme")
                == "https"
        )
        let call = "POST / HTTP/1.1\r\nHost: a\r\nContent-Type: application/grpc\r\nTransfer-Encoding: chunked\r\n\r\n"
        #expect(self.sentRequest(call + "0\r\n\r\n").sections.first?.first(name: "te") == "trailers")
    }

    @Test("a request's body and trailers follow it")
    func requestBody() {
        let chunked = sentRequest(
            "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\nX: 1\r\n\r\n"
        )
        #expect(chunked.text == "abc" && chunked.sections.count == 2 && chunked.isComplete)
        let known = sentRequest("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc")
        #expect(known.text == "abc" && known.sections.first?.first(name: "content-length") == "3" && known.isComplete)
        #expect(sentRequest("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n").isComplete)
    }
}
