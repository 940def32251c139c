import HTTPWire
import TestSupport
import Testing

@testable import Multiplexing

@Suite("Translating HTTP/2 requests to HTTP/1.1")
struct RequestTests {
    static let line = FramePeer.request

    /// The translated request, or its error.
    private func outcome(_ headers: [(String, String)], isLast: Bool = true) -> (
        text: String, failure: HeaderSectionError?
    ) {
        let client = FramePeer()
        client.begin(1, headers, isLast: isLast)
        return (client.streams.first?.string ?? "", client.streams.first?.stream?.violation?.rule)
    }

    @Test("a header section becomes a request head")
    func head() {
        let head = outcome(Self.line + [("accept", "*/*"), ("x-a", "1"), ("x-a", "2")]).text
        #expect(head == "GET / HTTP/1.1\r\nHost: a.example\r\naccept: */*\r\nx-a: 1\r\nx-a: 2\r\n\r\n")
    }

    @Test("cookies are joined")
    func cookies() {
        let head = outcome(Self.line + [("cookie", "a=1"), ("accept", "*/*"), ("cookie", "b=2"), ("cookie", "c=3")])
            .text
        #expect(head.contains("\r\nCookie: a=1; b=2; c=3\r\n") && !head.contains("cookie:"))
    }

    @Test("body framing follows the headers")
    func framing() {
        let none = outcome(Self.line).text
        #expect(!none.contains("Content-Length") && !none.contains("Transfer-Encoding"))
        #expect(outcome(Self.line + [("content-length", "0")]).text.contains("\r\nContent-Length: 0\r\n"))
        let known = outcome(Self.line + [("content-length", "007")], isLast: false)
        #expect(known.text.contains("\r\nContent-Length: 7\r\n"))
        #expect(outcome(Self.line, isLast: false).text.contains("\r\nTransfer-Encoding: chunked\r\n"))
        // HTTP/1.1 servers may require Content-Length: 0.
        let post = [(":method", "POST")] + Self.line.dropFirst()
        #expect(outcome(post).text.contains("\r\nContent-Length: 0\r\n"))
    }

    @Test("Host may replace or repeat :authority, with or without the default port")
    func host() {
        let headers = Self.line.filter { $0.0 != ":authority" }
        #expect(outcome(headers + [("host", "b.example")]).text.contains("\r\nhost: b.example\r\n"))
        for host in ["A.example", "a.example:443"] {
            let both = outcome(Self.line + [("host", host)]).text
            #expect(both.contains("\r\nHost: a.example\r\n") && !both.contains("host:"))
        }
        #expect(outcome(Self.line + [("host", "a.example:80")]).failure == .differingHosts)
    }

    private static let connect = [(":method", "CONNECT"), (":protocol", "WebSocket")] + line.dropFirst()

    @Test("extended CONNECT becomes an Upgrade request")
    func tunnel() throws {
        let client = FramePeer()
        client.begin(1, Self.connect + [("sec-websocket-key", "own"), ("origin", "a")], isLast: false)
        let stream = try #require(client.streams.first?.stream)
        let key = try #require(stream.webSocketKey)
        let expected =
            "GET / HTTP/1.1\r\nHost: a.example\r\nConnection: close, Upgrade\r\nUpgrade: WebSocket\r\n"
            + "Sec-WebSocket-Key: \(key.value)\r\norigin: a\r\n\r\n"
        #expect(client.streams[0].string == expected && stream.isExtendedConnect && key.value.utf8.count == 24)
        client.sendData("GET /", on: 1)
        #expect(client.streams[0].string == expected + "GET /")
        for name in ["", "a, b", "a b", "a/", "a/b/c"] {
            var headers = Self.connect
            headers[1].1 = name
            #expect(outcome(headers, isLast: false).failure == .malformedValue, "\(name)")
        }
        #expect(outcome(Self.connect + [("content-length", "0")], isLast: false).failure == .malformedLength)
    }

    /// A header section that must be rejected.
    struct InvalidSection: Sendable, CustomTestStringConvertible {
        let sectionError: HeaderSectionError
        let headers: [(String, String)]

        var testDescription: String { "\(self.sectionError): \(self.headers.suffix(2))" }

        /// A valid section followed by extra headers.
        init(_ sectionError: HeaderSectionError, _ more: (String, String)...) {
            self.sectionError = sectionError
            self.headers = RequestTests.line + more
        }

        /// A valid section with one pseudo-header changed or removed.
        init(_ sectionError: HeaderSectionError, _ name: String, is value: String?) {
            self.sectionError = sectionError
            self.headers = RequestTests.line.compactMap { header in
                if header.0 != name { header } else if let value { (name, value) } else { nil }
            }
        }

        /// A valid section preceded by another header.
        init(_ sectionError: HeaderSectionError, first: (String, String)) {
            self.sectionError = sectionError
            self.headers = [first] + RequestTests.line
        }
    }

    static let refused: [InvalidSection] = [
        InvalidSection(.malformedName, ("X-A", "1")), InvalidSection(.malformedName, ("", "1")),
        InvalidSection(.malformedName, ("x a", "1")),
        InvalidSection(.malformedName, ("x\r\ny", "1")), InvalidSection(.malformedName, ("x:", "1")),
        InvalidSection(.malformedValue, ("x", "1\r\nhost: b")), InvalidSection(.malformedValue, ("x", "1\n")),
        InvalidSection(.malformedValue, ("x", "a\0b")), InvalidSection(.malformedValue, ("x", " 1")),
        InvalidSection(.malformedValue, ("x", "1\t")),
        InvalidSection(.connectionSpecificHeader, ("connection", "close")),
        InvalidSection(.connectionSpecificHeader, ("keep-alive", "1")),
        InvalidSection(.connectionSpecificHeader, ("proxy-connection", "close")),
        InvalidSection(.connectionSpecificHeader, ("upgrade", "h2c")),
        InvalidSection(.connectionSpecificHeader, ("transfer-encoding", "chunked")),
        InvalidSection(.connectionSpecificHeader, ("te", "gzip")),
        InvalidSection(.connectionSpecificHeader, ("te", "trailers, gzip")),
        InvalidSection(.differingHosts, ("host", "b.example")),
        InvalidSection(.malformedLength, ("content-length", "+1")),
        InvalidSection(.malformedLength, ("content-length", "1, 1")),
        InvalidSection(.malformedLength, ("content-length", "")),
        InvalidSection(.malformedLength, ("content-length", "1")),
        InvalidSection(.malformedLength, ("content-length", "0"), ("content-length", "0")),
        InvalidSection(.malformedLength, ("content-length", "99999999999999999999")),
        InvalidSection(.unknownPseudoHeader, (":status", "200")),
        InvalidSection(.unknownPseudoHeader, (":protocol", "websocket")),
        InvalidSection(.repeatedPseudoHeader, (":path", "/")),
        InvalidSection(.repeatedPseudoHeader, (":authority", "b")),
        InvalidSection(.missingPseudoHeader, first: ("x", "1")),
        InvalidSection(.misplacedPseudoHeader, ("x", "1"), (":path", "/")),
        InvalidSection(.missingPseudoHeader, ":method", is: nil),
        InvalidSection(.missingPseudoHeader, ":scheme", is: nil),
        InvalidSection(.missingPseudoHeader, ":path", is: nil),
        InvalidSection(.missingPseudoHeader, ":authority", is: ""),
        InvalidSection(.malformedMethod, ":method", is: "GET / HTTP/1.1"),
        InvalidSection(.malformedMethod, ":method", is: ""),
        InvalidSection(.malformedPath, ":path", is: "/ HTTP/1.1"), InvalidSection(.malformedPath, ":path", is: ""),
        InvalidSection(.malformedPath, ":path", is: "http://b/"), InvalidSection(.malformedPath, ":path", is: "*"),
        InvalidSection(.malformedPath, ":path", is: "/#a"), InvalidSection(.malformedPath, ":path", is: "x"),
        InvalidSection(.malformedValue, ":path", is: "/\r\nx: 1"), InvalidSection(.unknownScheme, ":scheme", is: "ftp"),
        InvalidSection(.connectUnsupported, ":method", is: "CONNECT"),
    ]

    @Test(
        "a malformed request gets a response and PROTOCOL_ERROR, and the connection stays open",
        arguments: refused
    )
    func malformed(_ refused: InvalidSection) {
        let client = FramePeer()
        client.begin(1, refused.headers)
        #expect(client.streams[0].stream?.violation?.rule == refused.sectionError)
        client.streams[0].write("HTTP/1.1 400 Bad Request\r\nContent-Length: 3\r\n\r\nno\n")
        client.read()
        let response = client.response(1)
        #expect(response.status == "400" && response.text == "no\n" && !response.isComplete && response.reset == 1)
        client.begin(3)
        #expect(client.streams[1].text.count > 0 && client.goAwayCode == nil)
    }

    @Test("values keep their bytes")
    func bytes() {
        let client = FramePeer()
        let value: [UInt8] = [0x63, 0xE9, 0xC3, 0xA9, 0x09, 0xFF]
        var block: [UInt8] = TestHeaderList(Self.line).block
        for part in [[0], TestHeaderList.text([0x78]), TestHeaderList.text(value)] as [[UInt8]] { block += part }
        client.send(FramePeer.section(1, block))
        let header: [UInt8] = Array("x: ".utf8) + value + Array("\r\n\r\n".utf8)
        #expect(Array(client.streams[0].text.suffix(13)) == header)
    }

    @Test("an oversized head is truncated just past the limit, even on the first request")
    func tooLong() {
        let client = FramePeer(limits: HeadLimits(headerSize: 2_048, headerCount: 10))
        for stream in [1, 3] {
            let more = (0..<100).map { ("x-\($0)", String(repeating: "a", count: 300)) }
            let block = TestHeaderList(Self.line + more).block
            client.send(
                Frame(type: Frame.Kind.headers, flags: 1, stream: stream, payload: Array(block.prefix(16_384))),
                Frame(type: Frame.Kind.continuation, flags: 4, stream: stream, payload: Array(block.dropFirst(16_384)))
            )
        }
        for stream in client.streams { #expect(2_048..<2_600 ~= stream.text.count && stream.stream?.violation == nil) }
        #expect(client.streams.count == 2 && client.goAwayCode == nil)
    }

    @Test("a GET without END_STREAM is chunked only if data or trailers follow", arguments: 0..<3)
    func pendingHead(kind: Int) {
        let client = FramePeer()
        client.session.buffersHeadUntilEndStream = true
        client.begin(1, isLast: false)
        #expect(client.streams[0].events == .requestHeadBuffered)
        if kind == 2 { client.begin(1, [("x", "1")]) } else { client.sendData(["", "a"][kind], on: 1, isLast: true) }
        let endings = ["a.example", "chunked\r\n\r\n1\r\na\r\n0", "chunked\r\n\r\n0\r\nx: 1"]
        #expect(client.streams[0].string.hasSuffix(endings[kind] + "\r\n\r\n"))
        #expect(client.streams[0].events.contains(.inboundMessageComplete))
    }

    @Test(
        "a GET that announces a body does not wait",
        arguments: [("expect", "100-continue"), ("content-length", "1")]
    )
    func announcedBody(name: String, value: String) {
        let client = FramePeer()
        client.session.buffersHeadUntilEndStream = true
        client.begin(1, Self.line + [(name, value)], isLast: false)
        #expect(client.streams[0].events == .readable)
    }

    @Test("a body is forwarded chunked or plain, and its end is reported")
    func bodies() {
        let client = FramePeer()
        client.begin(1, isLast: false)
        client.sendData("abc", on: 1)
        client.begin(1, [("x-sum", "1")])
        #expect(client.streams[0].string.hasSuffix("\r\n\r\n3\r\nabc\r\n0\r\nx-sum: 1\r\n\r\n"))
        client.begin(3, Self.line + [("content-length", "5")], isLast: false)
        client.sendData("ab", on: 3)
        #expect(!client.streams[1].events.contains(.inboundMessageComplete))
        client.sendData("cde", on: 3, isLast: true)
        #expect(
            client.streams[1].string.hasSuffix("\r\n\r\nabcde")
                && client.streams[1].events.contains(.inboundMessageComplete)
        )
    }

    @Test("a body with the wrong length or ending is an error", arguments: 0..<5)
    func wrongBodies(kind: Int) {
        let client = FramePeer()
        client.begin(1, Self.line + (kind < 3 ? [("content-length", "3")] : []), isLast: false)
        switch kind {
        case 0: client.sendData("ab", on: 1, isLast: true)
        case 1: client.sendData("abcd", on: 1)
        case 2: client.begin(1, [("x", "1")])
        case 3: client.begin(1, [("x", "1")], isLast: false)
        default: client.begin(1, [(":path", "/")])
        }
        #expect(client.streams[0].stream?.violation != nil && client.goAwayCode == nil)
    }
}
