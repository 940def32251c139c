import HTTPWire
import TestSupport
import Testing

@testable import Multiplexing

@Suite("Translating HTTP/2 responses to HTTP/1.1")
struct ResponseTests {
    private static let limits = HeadLimits(headerSize: 65_536, headerCount: 200)
    private static let get = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"
    private static let end = "Connection: close\r\n\r\n"

    private func outcome(_ headers: [(String, String)], isLast: Bool = true, to head: String = get) -> TestStream {
        let backend = FramePeer(responseLimits: Self.limits)
        backend.send(Frame(type: Frame.Kind.settings))
        let stream = backend.sendRequest(head)
        backend.begin(1, headers, isLast: isLast)
        return stream
    }

    @Test("a header section becomes a response head")
    func head() {
        let known = outcome([(":status", "200"), ("x-a", "1"), ("content-length", "5")], isLast: false)
        #expect(known.string == "HTTP/1.1 200 OK\r\nx-a: 1\r\nContent-Length: 5\r\n\(Self.end)")
        #expect(outcome([(":status", "500")], isLast: false).string.contains("\r\nTransfer-Encoding: chunked\r\n"))
        #expect(outcome([(":status", "200")]).string == "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\(Self.end)")
        #expect(outcome([(":status", "299")]).string.hasPrefix("HTTP/1.1 299 \r\n"))
        #expect(outcome([(":status", "204")]).string == "HTTP/1.1 204 No Content\r\n\(Self.end)")
        let head = outcome([(":status", "200"), ("content-length", "5")], to: "HEAD / HTTP/1.1\r\nHost: a\r\n\r\n")
        #expect(head.string.contains("\r\nContent-Length: 5\r\n") && head.stream?.violation == nil)
    }

    @Test("interim responses come first, and gRPC bodies are chunked to allow trailers")
    func more() {
        let backend = FramePeer(responseLimits: Self.limits)
        backend.send(Frame(type: Frame.Kind.settings))
        let stream = backend.sendRequest(Self.get)
        backend.begin(1, [(":status", "103"), ("link", "</a>")], isLast: false)
        #expect(stream.string == "HTTP/1.1 103 \r\nlink: </a>\r\n\r\n")
        let headers = [(":status", "200"), ("content-type", "application/grpc"), ("content-length", "5")]
        backend.begin(1, headers, isLast: false)
        backend.sendData("hello", on: 1)
        backend.begin(1, [("grpc-status", "0")])
        #expect(stream.string.hasSuffix("chunked\r\n\(Self.end)5\r\nhello\r\n0\r\ngrpc-status: 0\r\n\r\n"))
        #expect(stream.events.contains(.inboundMessageComplete) && stream.events.contains(.closed))
    }

    @Test("extended CONNECT waits for backend support, and a 2xx becomes a 101")
    func tunnel() {
        let backend = FramePeer(responseLimits: Self.limits)
        // The example of RFC 6455 section 1.3.
        let key = "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=="
        let stream = backend.sendRequest(
            "GET /x HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\(key)\r\n\r\n"
        )
        #expect(backend.response(1).sections.isEmpty)
        backend.send(Frame(type: Frame.Kind.settings, payload: [0, 8, 0, 0, 0, 1]))
        let requestHeaders = backend.response(1).sections.first
        #expect(
            requestHeaders?.first(name: ":method") == "CONNECT"
                && requestHeaders?.first(name: ":protocol") == "websocket"
        )
        backend.begin(1, [(":status", "200"), ("x-a", "1")], isLast: false)
        let lines = [
            "HTTP/1.1 101 Switching Protocols", "x-a: 1", "Connection: Upgrade", "Upgrade: websocket",
            "Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=", "", "",
        ]
        #expect(stream.string == lines.joined(separator: "\r\n"))
        let other = FramePeer(responseLimits: Self.limits)
        let refused = other.sendRequest(
            "GET /x HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\(key)\r\n\r\n"
        )
        other.send(Frame(type: Frame.Kind.settings))
        #expect(refused.events == .extendedConnectUnsupported && other.response(1).sections.isEmpty)
    }

    @Test("malformed responses are rejected")
    func malformed() {
        let refused: [(HeaderSectionError, [(String, String)])] = [
            (.missingPseudoHeader, []), (.missingPseudoHeader, [("x", "1"), (":status", "200")]),
            (.malformedStatus, [(":status", "20")]), (.malformedStatus, [(":status", "+20")]),
            (.malformedStatus, [(":status", "099")]), (.malformedStatus, [(":status", "101")]),
            (.repeatedPseudoHeader, [(":status", "200"), (":status", "200")]),
            (.unknownPseudoHeader, [(":status", "200"), (":path", "/")]),
            (.malformedName, [(":status", "200"), ("A", "1")]),
            (.malformedValue, [(":status", "200"), ("a", "1\r\nb: 2")]),
            (.connectionSpecificHeader, [(":status", "200"), ("connection", "close")]),
            (.connectionSpecificHeader, [(":status", "200"), ("te", "trailers")]),
            (.malformedLength, [(":status", "200"), ("content-length", "x")]),
            (.malformedLength, [(":status", "200"), ("content-length", "5")]), (.malformedLength, [(":status", "103")]),
        ]
        for (sectionError, headers) in refused {
            #expect(outcome(headers).stream?.violation?.rule == sectionError, "\(headers)")
        }
        #expect(outcome([(":status", "200"), ("A", "1")]).stream?.violation?.field == "A")
    }

    @Test("trailers are forwarded; oversized ones keep only the gRPC status and message")
    func trailers() {
        let long = String(repeating: "%E2%82%AC", count: 1_000)
        for kilobytes in [0, 30, 100] {
            let backend = FramePeer(responseLimits: Self.limits)
            backend.send(Frame(type: Frame.Kind.settings))
            let stream = backend.sendRequest(Self.get)
            backend.begin(1, [(":status", "200")], isLast: false)
            var headers = (0..<kilobytes).map { ("x-\($0)-bin", String(repeating: "QUJD", count: 250)) }
            headers += [("grpc-status", "3"), ("grpc-message", kilobytes == 100 ? long : "bad")]
            var block = TestHeaderList(headers).block[...]
            var type = Frame.Kind.headers
            repeat {
                let part = block.prefix(16_384)
                block = block.dropFirst(part.count)
                backend.send(Frame(type: type, flags: block.isEmpty ? 5 : 1, stream: 1, payload: Array(part)))
                type = Frame.Kind.continuation
            } while !block.isEmpty
            let lines = stream.string.components(behind: "\r\n0\r\n")
            #expect(lines.count == (kilobytes == 100 ? 2 : headers.count))
            #expect(lines.contains("grpc-status: 3"))
            // Truncation must not split a percent escape.
            if kilobytes == 100 {
                #expect(lines.last?.utf8.count ?? 0 > 4_080 && lines.last?.hasSuffix("%E2%82%AC") == true)
            }
        }
    }
}

extension String {
    /// The lines after `text`, without the final empty one.
    fileprivate func components(behind text: String) -> [String] {
        let parts = self.split(separator: text, omittingEmptySubsequences: false)
        return parts.last?.split(separator: "\r\n").map(String.init) ?? []
    }
}
