import HTTPWire
import TestSupport
import Testing

@testable import Multiplexing

@Suite("Translating HTTP/2 requests to HTTP/1.1")
struct RequestTests {
    static let line = FramePeer.request

    /// The translated request, or its error.
    private func outcome(_ fields: [(String, String)], isLast: Bool = true) -> (text: String, fault: HeaderSectionError?) {
        let client = FramePeer()
        client.begin(1, fields, isLast: isLast)
        return (client.streams.first?.string ?? "", client.streams.first?.stream?.fault?.rule)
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
        let fields = Self.line.filter { $0.0 != ":authority" }
        #expect(outcome(fields + [("host", "b.example")]).text.contains("\r\nhost: b.example\r\n"))
        for host in ["A.example", "a.example:443"] {
            let both = outcome(Self.line + [("host", host)]).text
            #expect(both.contains("\r\nHost: a.example\r\n") && !both.contains("host:"))
        }
        #expect(outcome(Self.line + [("host", "a.example:80")]).fault == .differingHosts)
    }

    private static let connect = [(":method", "CONNECT"), (":protocol", "WebSocket")] + line.dropFirst()

    @Test("extended CONNECT becomes an Upgrade request")
    func tunnel() throws {
        let client = FramePeer()
        client.begin(1, Self.connect + [("sec-websocket-key", "own"), ("origin", "a")], isLast: false)
        let stream = try #require(client.streams.first?.stream)
        let key = try #require(stream.key)
        let expected =
            "GET / HTTP/1.1\r\nHost: a.example\r\nConnection: close, Upgrade\r\nUpgrade: WebSocket\r\n"
            + "Sec-WebSocket-Key: \(key.text)\r\norigin: a\r\n\r\n"
        #expect(client.streams[0].string == expected && stream.asksForProtocol && key.text.utf8.count == 24)
        client.sendData("GET /", on: 1)
        #expect(client.streams[0].string == expected + "GET /")
        for name in ["", "a, b", "a b", "a/", "a/b/c"] {
            var fields = Self.connect
            fields[1].1 = name
            #expect(outcome(fields, isLast: false).fault == .malformedValue, "\(name)")
        }
        #expect(outcome(Self.connect + [("content-length", "0")], isLast: false).fault == .malformedLength)
    }

    /// A header section that must be rejected.
    struct InvalidSection: Sendable, CustomTestStringConvertible {
        let fault: HeaderSectionError
        let fields: [(String, String)]

        var testDescription: String { "\(self.fault): \(self.fields.suffix(2))" }

        /// A valid section followed by extra headers.
        init(_ fault: HeaderSectionError, _ more: (String, String)...) {
            self.fault = fault
            self.fields = RequestTests.line + more
        }

        /// A valid section with one pseudo-header changed or removed.
        init(_ fault: HeaderSectionError, _ name: String, is value: String?) {
            self.fault = fault
            self.fields = RequestTests.line.compactMap { field in
                if field.0 != name { field } else if let value { (name, value) } else { nil }
            }
        }

        /// A valid section preceded by another header.
        init(_ fault: HeaderSectionError, first: (String, String)) {
            self.fault = fault
            self.fields = [first] + RequestTests.line
        }
    }

    static let refused: [InvalidSection] = [
        InvalidSection(.malformedName, ("X-A", "1")), InvalidSection(.malformedName, ("", "1")),
        InvalidSection(.malformedName, ("x a", "1")),
        InvalidSection(.malformedName, ("x\r\ny", "1")), InvalidSection(.malformedName, ("x:", "1")),
        InvalidSection(.malformedValue, ("x", "1\r\nhost: b")), InvalidSection(.malformedValue, ("x", "1\n")),
        InvalidSection(.malformedValue, ("x", "a\0b")), InvalidSection(.malformedValue, ("x", " 1")),
        InvalidSection(.malformedValue, ("x", "1\t")),
        InvalidSection(.connectionField, ("connection", "close")), InvalidSection(.connectionField, ("keep-alive", "1")),
        InvalidSection(.connectionField, ("proxy-connection", "close")), InvalidSection(.connectionField, ("upgrade", "h2c")),
        InvalidSection(.connectionField, ("transfer-encoding", "chunked")), InvalidSection(.connectionField, ("te", "gzip")),
        InvalidSection(.connectionField, ("te", "trailers, gzip")), InvalidSection(.differingHosts, ("host", "b.example")),
        InvalidSection(.malformedLength, ("content-length", "+1")), InvalidSection(.malformedLength, ("content-length", "1, 1")),
        InvalidSection(.malformedLength, ("content-length", "")), InvalidSection(.malformedLength, ("content-length", "1")),
        InvalidSection(.malformedLength, ("content-length", "0"), ("content-length", "0")),
        InvalidSection(.malformedLength, ("content-length", "99999999999999999999")),
        InvalidSection(.unknownPseudoField, (":status", "200")), InvalidSection(.unknownPseudoField, (":protocol", "websocket")),
        InvalidSection(.repeatedPseudoField, (":path", "/")), InvalidSection(.repeatedPseudoField, (":authority", "b")),
        InvalidSection(.missingPseudoField, first: ("x", "1")), InvalidSection(.misplacedPseudoField, ("x", "1"), (":path", "/")),
        InvalidSection(.missingPseudoField, ":method", is: nil), InvalidSection(.missingPseudoField, ":scheme", is: nil),
        InvalidSection(.missingPseudoField, ":path", is: nil), InvalidSection(.missingPseudoField, ":authority", is: ""),
        InvalidSection(.malformedMethod, ":method", is: "GET / HTTP/1.1"), InvalidSection(.malformedMethod, ":method", is: ""),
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
        client.begin(1, refused.fields)
        #expect(client.streams[0].stream?.fault?.rule == refused.fault)
        client.streams[0].write("HTTP/1.1 400 Bad Request\r\nContent-Length: 3\r\n\r\nno\n")
        client.read()
        let answer = client.answer(1)
        #expect(answer.status == "400" && answer.text == "no\n" && !answer.isComplete && answer.reset == 1)
        client.begin(3)
        #expect(client.streams[1].text.count > 0 && client.goodbye == nil)
    }

    @Test("values keep their bytes")
    func bytes() {
        let client = FramePeer()
        let value: [UInt8] = [0x63, 0xE9, 0xC3, 0xA9, 0x09, 0xFF]
        var block: [UInt8] = TestHeaderList(Self.line).block
        for part in [[0], TestHeaderList.text([0x78]), TestHeaderList.text(value)] as [[UInt8]] { block += part }
        client.send(FramePeer.section(1, block))
        let field: [UInt8] = Array("x: ".utf8) + value + Array("\r\n\r\n".utf8)
        #expect(Array(client.streams[0].text.suffix(13)) == field)
    }

    @Test("an oversized head is truncated just past the limit, even on the first request")
    func tooLong() {
        let client = FramePeer(limits: HeadLimits(headerSize: 2_048, headerFields: 10))
        for stream in [1, 3] {
            let more = (0..<100).map { ("x-\($0)", String(repeating: "a", count: 300)) }
            let block = TestHeaderList(Self.line + more).block
            client.send(
                Frame(type: Frame.Kind.headers, flags: 1, stream: stream, payload: Array(block.prefix(16_384))),
                Frame(type: Frame.Kind.continuation, flags: 4, stream: stream, payload: Array(block.dropFirst(16_384)))
            )
        }
        for stream in client.streams { #expect(2_048..<2_600 ~= stream.text.count && stream.stream?.fault == nil) }
        #expect(client.streams.count == 2 && client.goodbye == nil)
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
        #expect(!client.streams[1].news.contains(.complete))
        client.sendData("cde", on: 3, isLast: true)
        #expect(client.streams[1].string.hasSuffix("\r\n\r\nabcde") && client.streams[1].news.contains(.complete))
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
        #expect(client.streams[0].stream?.fault != nil && client.goodbye == nil)
    }
}
