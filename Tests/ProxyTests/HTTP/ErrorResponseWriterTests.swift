import HTTPWire
import NIOCore
import TestTraits
import Testing

@testable import Proxy
@testable import Routing

@Suite(.sockets) struct ErrorResponseWriterTests {
    private static let date = "Mon, 23 Nov 2026 06:00:00 GMT"

    private func response(
        _ reason: LocalResponseReason,
        _ connection: DownstreamConnectionHeader = .none,
        hasBody: Bool = true,
        node: String = "lb-1"
    ) -> String {
        String(
            buffer: ErrorResponseWriter(nodeName: node).response(
                reason,
                connection: connection,
                hasBody: hasBody,
                date: Self.date
            )
        )
    }

    @Test func error_response_has_the_expected_bytes() {
        let expected = """
            HTTP/1.1 504 Gateway Timeout\r
            Date: Mon, 23 Nov 2026 06:00:00 GMT\r
            Content-Type: text/plain\r
            Content-Length: 20\r
            Proxy-Status: lb-1; error=connection_timeout\r
            \r
            504 Gateway Timeout

            """
        #expect(self.response(.connectTimeout) == expected)
    }

    @Test func head_response_omits_only_the_body() {
        let whole = self.response(.noRoute)
        let head = self.response(.noRoute, hasBody: false)
        #expect(head.hasSuffix("\r\n\r\n") && whole == head + "404 Not Found\n")
    }

    @Test func connection_header_is_written() {
        #expect(!self.response(.noRoute).contains("Connection:"))
        #expect(self.response(.noRoute, .close).contains("\r\nConnection: close\r\n"))
        #expect(self.response(.noRoute, .keepAlive).contains("\r\nConnection: keep-alive\r\n"))
    }

    @Test(
        arguments: LocalResponseReason.allCases.filter { $0.status != 0 },
        [DownstreamConnectionHeader.none, .close, .keepAlive]
    )
    func every_error_response_parses(reason: LocalResponseReason, connection: DownstreamConnectionHeader) throws {
        let text = self.response(reason, connection, node: "a \"node\"")
        let parser = HeadParser()
        let bytes = Array(text.utf8)
        let limits = HeadLimits(headerSize: 8_192, headerCount: 20)
        let outcome = bytes.withUnsafeBytes { parser.parseResponse($0, limits: limits, requestMethod: .get) }
        guard case .complete(let length) = outcome else {
            Issue.record("\(outcome)")
            return
        }
        #expect(parser.response.status == reason.status)
        #expect(parser.response.framing == .length(UInt64(bytes.count - length)))
        #expect(parser.response.keepAlive == (connection != .close))
    }

    @Test(arguments: [
        // RFC 9651, section 3.3.4: a token begins with a letter.
        ("lb-1", "lb-1"), ("A", "A"), ("a.b_c:8080/x", "a.b_c:8080/x"), ("n!#$%&'*+-.^_`|~", "n!#$%&'*+-.^_`|~"),
        ("1lb", "\"1lb\""), ("", "\"\""), ("-a", "\"-a\""), ("a b", "\"a b\""), ("a;b", "\"a;b\""), ("a,b", "\"a,b\""),
        ("a=b", "\"a=b\""), ("@lb", "\"@lb\""), ("[lb", "\"[lb\""),
        // Section 3.3.3: quotes and backslashes are escaped, and there is nothing but printable ASCII.
        ("say \"hi\"", "\"say \\\"hi\\\"\""), ("back\\slash", "\"back\\\\slash\""), ("knöte", "\"kn?te\""),
        ("a\r\nX: y", "\"a??X: y\""), ("a\u{7F}", "\"a?\""), ("~ ", "\"~ \""),
    ])
    func node_names_are_structured_items(name: String, item: String) {
        #expect(ErrorResponseWriter.structuredFieldItem(name) == item)
    }
}
