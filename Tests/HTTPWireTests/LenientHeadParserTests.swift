import HTTPWire
import Testing

/// Malformed backend heads, with the interpretation of nginx and HAProxy.
@Suite("Lenient response parsing")
struct LenientHeadParserTests {
    /// A head, its repaired form, and whether the connection stays reusable.
    struct RepairCase: CustomTestStringConvertible, Sendable {
        let content: String
        let clean: String
        let isReusable: Bool

        init(_ content: String, _ clean: String, isReusable: Bool = true) {
            self.content = content
            self.clean = clean
            self.isReusable = isReusable
        }

        var testDescription: String { content.debugDescription }
    }

    /// An example with malformed headers and their repaired form.
    private static func with(_ headers: String, _ clean: String, isReusable: Bool = true) -> RepairCase {
        let clean = clean.isEmpty ? "" : clean + "\r\n"
        return RepairCase(
            "HTTP/1.1 200 OK\r\n\(headers)\r\n\r\n",
            "HTTP/1.1 200 OK\r\n\(clean)",
            isReusable: isReusable
        )
    }

    private static func line(_ line: String, _ clean: String, isReusable: Bool = true) -> RepairCase {
        RepairCase("\(line)\r\nContent-Length: 2\r\n\r\n", "\(clean)\r\nContent-Length: 2\r\n", isReusable: isReusable)
    }

    private static let length = "Content-Length: 2"
    private static let chunked = "Transfer-Encoding: chunked"

    static let all: [RepairCase] = [
        line("HTTP/1.1  200 OK", "HTTP/1.1 200 OK"),
        line("HTTP/1.1\t200 OK", "HTTP/1.1 200 OK"),
        line("HTTP/1.1 200\tOK", "HTTP/1.1 200 OK"),
        line("HTTP/1.1 200 O\u{0}K", "HTTP/1.1 200 O K"),
        line("HTTP/2.0 200 OK", "HTTP/1.1 200 OK"),
        line("HTTP/0.9 200 OK", "HTTP/1.1 200 OK", isReusable: false),
        line("\r\nHTTP/1.1 200 OK", "HTTP/1.1 200 OK", isReusable: false),
        RepairCase("HTTP/1.1 200 OK\nX: 1\n\n", "HTTP/1.1 200 OK\r\nX: 1\r\n", isReusable: false),
        RepairCase(
            "HTTP/1.1 200 OK\r\nX: 1\n\(length)\r\n\r\n",
            "HTTP/1.1 200 OK\r\nX: 1\r\n\(length)\r\n",
            isReusable: false
        ),
        RepairCase(
            "HTTP/1.1 200 OK\r\nX: 1\r\n\(length)\r\n\n",
            "HTTP/1.1 200 OK\r\nX: 1\r\n\(length)\r\n",
            isReusable: false
        ),
        with("X : 1\r\n\(length)", "X: 1\r\n\(length)"),
        with("X\t :1\r\n\(length)", "X: 1\r\n\(length)"),
        with("X: a\u{1}b\u{7F}c\r\n\(length)", "X: a b c\r\n\(length)"),
        with("X: a\rY: b\r\n\(length)", "X: a Y: b\r\n\(length)"),
        with("X: a\r\r\n\(length)", "X: a\r\n\(length)"),
        with("X: a\r\n b\r\n\tc\r\n\(length)", "X: a   b  \tc\r\n\(length)"),
        with(" X: a\r\n\(length)", length, isReusable: false),
        with("garbage\r\n\(length)", length, isReusable: false),
        with("some garbage: x\r\n\(length)", length, isReusable: false),
        with(": x\r\n\(length)", length, isReusable: false),
        with("X(: x\r\n\(length)", length, isReusable: false),
        with("Content-Length : 2", length, isReusable: false),
        with("Content-Length: 2\r\nContent-Length : 2", "Content-Length: 2", isReusable: false),
        with("\(length)\r\n\(chunked)", chunked, isReusable: false),
        with("\(chunked)\r\nContent-Length: 5, 6", chunked, isReusable: false),
        with("\(chunked)\r\n\(chunked)", chunked, isReusable: false),
        with("\(chunked), chunked", chunked, isReusable: false),
        with("\(chunked),", chunked, isReusable: false),
        with("\(chunked);x=y", chunked, isReusable: false),
        with("Transfer-Encoding: identity, chunked", chunked, isReusable: false),
        with("Transfer-Encoding: identity\r\n\(length)", length, isReusable: false),
        with("Transfer-Encoding:\r\n\(length)", length, isReusable: false),
        with("X : 1\r\n\(chunked)", "X: 1\r\n\(chunked)"),
        RepairCase("HTTP/1.0 200 OK\r\n\(chunked)\r\n\r\n", "HTTP/1.1 200 OK\r\n\(chunked)\r\n", isReusable: false),
        with("Connection: a b, x-hop\r\nX-Hop: 1\r\n\(length)", length),
        with("Connection: close, a b\r\n\(length)", length, isReusable: false),
    ]

    /// The repaired head and whether the connection is reusable; nil if rejected.
    private func read(_ content: String, limits: HeadLimits = generousLimits) -> (clean: String, isKept: Bool)? {
        let parser = HeadParser()
        let guarded = GuardedBytes(latin1(content + "rest"))
        guard case .failed = parser.parseResponse(guarded.bytes, limits: limits, requestMethod: .get) else {
            Issue.record("\(content.debugDescription) needs no help")
            return nil
        }
        let (outcome, head) = parser.parseLenientResponse(guarded.bytes, limits: limits, requestMethod: .get)
        guard outcome == .complete(length: guarded.bytes.count - 4) else { return nil }
        let again = ParsedHead(response: head)
        return again.map { (text($0.rewrittenResponse()), parser.response.keepAlive) }
    }

    @Test("unambiguous violations are repaired", arguments: all)
    func understood(_ example: RepairCase) throws {
        let read = try #require(self.read(example.content))
        #expect(read.clean == example.clean + "\r\n")
        #expect(read.isKept == example.isReusable)
    }

    @Test(
        "other violations are rejected with the specific error",
        arguments: [
            ("garbage\r\n\r\n", HeadParseError.malformedStatusLine), ("SSH-2.0-x", .malformedStatusLine),
            ("http/1.1 200 OK\r\n\r\n", .malformedStatusLine), ("HTTP/1.1\r\n\r\n", .malformedStatusLine),
            ("HTTP/1.1 20 OK\r\n\r\n", .malformedStatusLine), ("HTTP/1.1 2000 OK\r\n\r\n", .malformedStatusLine),
            ("HTTP/1.1 099 OK\r\n\r\n", .malformedStatusLine), ("HTTP/1.1 200OK\r\n\r\n", .malformedStatusLine),
            ("HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\n", .malformedContentLength),
            ("HTTP/1.1 200 OK\nContent-Length:\n\n", .malformedContentLength),
            ("HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n", .differingContentLengths),
            ("HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n", .transferCodingUnsupported),
            ("HTTP/1.1 200 OK\r\nTransfer-Encoding : gzip\r\n\r\n", .transferCodingUnsupported),
        ]
    )
    func refused(_ content: String, _ error: HeadParseError) {
        let parser = HeadParser()
        let outcome = latin1(content).withUnsafeBytes {
            parser.parseResponseWithFallback($0, limits: generousLimits, requestMethod: .get)
        }
        #expect(outcome == .failed(error))
    }

    @Test("a partial head is never treated as complete", arguments: all)
    func parts(_ example: RepairCase) {
        let content = latin1(example.content)
        for length in 0..<content.count {
            let guarded = GuardedBytes(Array(content[..<length]))
            let outcome = withExtendedLifetime(guarded) {
                HeadParser().parseLenientResponse(guarded.bytes, limits: generousLimits, requestMethod: .get).outcome
            }
            #expect(outcome == .incomplete, "\(length) bytes")
        }
    }

    @Test("head limits are enforced")
    func limits() {
        let content = latin1("HTTP/1.1 200 OK\nX: 1\nY: 2\n\n")
        func outcome(_ size: Int, _ headers: Int) -> HeadParseResult {
            let limits = HeadLimits(headerSize: size, headerCount: headers)
            return content.withUnsafeBytes {
                HeadParser().parseResponseWithFallback($0, limits: limits, requestMethod: .get)
            }
        }
        #expect(outcome(content.count, 2) == .complete(length: content.count))
        #expect(outcome(content.count - 1, 2) == .failed(.headTooLarge))
        #expect(outcome(content.count, 1) == .failed(.tooManyHeaders))
    }
}
