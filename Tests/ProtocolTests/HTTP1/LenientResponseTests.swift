import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("Lenient response parsing", .sockets)
struct LenientResponseTests {
    /// A nonconforming response, and whether its connection may be reused.
    struct LenientCase: CustomTestStringConvertible, Sendable {
        let head: String
        let body: String
        let isKept: Bool

        init(_ head: String, _ body: String = "ok", isKept: Bool = true) {
            self.head = head
            self.body = body
            self.isKept = isKept
        }

        var testDescription: String { "\(head)...\(body)".debugDescription }
    }

    private static let chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nX: 1"

    static let all = [
        LenientCase("HTTP/1.1 200 OK\r\nX : 1\r\nContent-Length: 2"),
        LenientCase("HTTP/1.1 200 OK\r\nX: 1\r\nY: \u{1B}[31m\r\nContent-Length: 2"),
        LenientCase("HTTP/1.1 200 OK\nX: 1\nContent-Length: 2", isKept: false),
        LenientCase("HTTP/1.1 200 OK\r\nX: 1\r\nnonsense\r\nContent-Length: 2", isKept: false),
        LenientCase("HTTP/1.1 200 OK\r\nX: 1\r\nContent-Length : 2", isKept: false),
        LenientCase("\(chunked)\r\nContent-Length: 7", "2\r\nok\r\n0\r\n\r\n", isKept: false),
        LenientCase("\(chunked)\r\nTransfer-Encoding: chunked", "2\r\nok\r\n0\r\n\r\n", isKept: false),
        LenientCase(chunked.replacing("1.1", with: "1.0"), "2\r\nok\r\n0\r\n\r\n", isKept: false),
        LenientCase(chunked, "2;a=b\r\nok\r\n0\r\n\r\n"),
        LenientCase(chunked, "2   \r\nok\r\n0\r\n\r\n", isKept: false),
        LenientCase(chunked, " 02 ; a\r\nok\r\n0\r\n\r\n", isKept: false),
        LenientCase(chunked, "2\nok\n0\n\n", isKept: false),
        LenientCase(chunked, "2\r\nok\r\n0\r\nX-Sum : 1\r\n\r\n", isKept: false),
    ]

    @Test("an unambiguous response is forwarded in normalized form", arguments: all, [false, true])
    func understood(_ testCase: LenientCase, isByteByByte: Bool) async throws {
        let end = testCase.head.contains("\r\n") ? "\r\n\r\n" : "\n\n"
        let backend = try Backend { connection in
            while try connection.request() != nil {
                let bytes = Array((testCase.head + end + testCase.body).utf8)
                // Send each part in a separate write.
                for chunk in isByteByByte ? bytes.map({ [$0] }) : [bytes] { try connection.send(chunk) }
            }
        }
        try await serve(backend) { node in
            let client = try node.client()
            for _ in 0..<2 {
                let response = try client.get()
                #expect(response.status == 200 && response.text == "ok" && response["x"] == "1")
                #expect(response.isChunked != (response["content-length"] == "2") && response["connection"] == nil)
                #expect(response.trailers.allSatisfy { $0.name == "X-Sum" && $0.value == "1" })
            }
            #expect(backend.record.now.connections == (testCase.isKept ? 1 : 2))
        }
    }

    @Test(
        "statuses up to 999 and a missing reason phrase are accepted",
        arguments: ["600 High", "999", "299 "]
    )
    func statuses(line: String) async throws {
        try await serve(.responding(RawResponse.status(line, "ok"))) { node in
            let response = try node.get()
            #expect(response.status == Int(line.prefix(3)) && response.text == "ok")
            #expect(response.startLine.hasPrefix("HTTP/1.1 \(line.prefix(3)) "))
        }
    }

    @Test("health checks parse responses leniently too")
    func checks() async throws {
        let backend = try Backend.responding("HTTP/1.1 200 OK\nX : 1\nContent-Length: 0\n\n")
        let admin = "admin: {address: \"127.0.0.1:0\"}"
        try await serve(backend, pool: "health_check: {interval: 20ms}", rest: admin) {
            (node: RunningNode) async throws in
            try await node.until(backend: backend.address, isUp: true)
        }
    }

    @Test(
        "logs and metrics name the rule that a rejected response violates",
        arguments: [
            ("HTTP/1.1 200 OK\r\nContent-Length: 2, 3\r\n\r\nok", "differing Content-Length values"),
            ("ICY 200 OK\r\n\r\n", "the status line is malformed"),
            (RawResponse.chunked + "x\r\n", "a chunk size is malformed"),
            (
                "HTTP/1.1 101 X\r\nUpgrade: x\r\nConnection: upgrade\r\n\r\n",
                "upgrade to a protocol that was not requested"
            ),
        ]
    )
    func causes(response: String, rule: String) async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let rest = "admin: {address: \"127.0.0.1:0\"}\nlog: {access: \"\(directory.path)/access.log\"}"
        try await serve(.responding(response), rest: rest) { (node: RunningNode) async throws in
            #expect(try node.get().status == 502)
            #expect(try await node.metric("apus_invalid_responses_total{pool=\"main\",rule=\"\(rule)\"}") == 1)
            #expect(try await node.metric("apus_errors_total{pool=\"main\",reason=\"invalid_response\"}") == 1)
            await node.beginShutdown()
            try node.untilEnded()
        }
        let line = try directory.text(of: "access.log")
        #expect(line.contains("\"reason\":\"invalid_response\",\"cause\":\"\(rule)\""), "\(line)")
    }

    @Test(
        "the log names the header that violates a generic rule",
        arguments: [
            ("keep-alive", "5", "connection-specific header"),
            ("te", "trailers", "connection-specific header"),
            ("x-b", "c\u{1}", "header value has a control character or surrounding whitespace"),
            ("X-B", "c", "header name is not a lowercase token"),
        ]
    )
    func fields(name: String, value: String, rule: String) async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backend = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() {
                try frames.begin(TestHeaderList([(":status", "200"), ("x-a", "b"), (name, value)]), stream: stream)
            }
        }
        let log = "log: {access: \"\(directory.path)/access.log\"}"
        try await serve(backend, pool: "protocol: h2", rest: log) { (node: RunningNode) async throws in
            #expect(try node.get().status == 502)
            await node.beginShutdown()
            try node.untilEnded()
        }
        let line = try directory.text(of: "access.log")
        #expect(line.contains("\"cause\":\"\(rule): \(name)\""), "\(line)")
    }
}
