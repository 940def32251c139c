import HTTPWire
import Testing

@Suite("Rejection of malformed heads")
struct HeadRejectionTests {
    @Test("a malformed or ambiguous request is rejected with the specific error", arguments: MalformedRequests.all)
    func malformedRequest(_ head: MalformedHead) {
        #expect(requestOutcome(head.content) == .failed(head.error))
    }

    @Test("a malformed or ambiguous response is rejected with the specific error", arguments: MalformedResponses.all)
    func malformedResponse(_ head: MalformedHead) {
        #expect(responseOutcome(head.content) == .failed(head.error))
    }

    @Test("no prefix of a malformed head is accepted")
    func noPrefixOfAMalformedHeadIsAccepted() {
        for head in MalformedRequests.all {
            let content = latin1(head.content)
            for length in 0..<content.count {
                if case .complete = requestOutcome(Array(content[..<length])) {
                    Issue.record("accepted the first \(length) bytes of \(head.content.debugDescription)")
                }
            }
        }
    }

    @Test("every error names its status")
    func statuses() {
        let others: [HeadParseError: Int] = [
            .headTooLarge: 431, .targetTooLong: 414, .tooManyHeaders: 431, .connectUnsupported: 501,
            .transferCodingUnsupported: 501,
            .versionUnsupported: 505,
        ]
        for error in HeadParseError.allCases { #expect(error.status == others[error] ?? 400) }
    }

    @Test("a bare line feed is rejected before the head is whole")
    func earlyRejection() {
        #expect(requestOutcome("GET / HTTP/1.1\n") == .failed(.bareLineFeed))
        #expect(requestOutcome("GET / HTTP/1.1\r\nHost: a\n") == .failed(.bareLineFeed))
        #expect(requestOutcome("GET / HT\n") == .failed(.bareLineFeed))
        #expect(responseOutcome("HTTP/1.1 200 OK\n") == .failed(.bareLineFeed))
    }
}

@Suite("Head limits")
struct HeadLimitTests {
    private let request = "GET / HTTP/1.1\r\nHost: a\r\nX: y\r\n\r\n"

    @Test("a head of exactly the limit is accepted, one byte more is not")
    func size() {
        let size = request.utf8.count
        let exact = HeadLimits(headerSize: size, headerCount: 10)
        #expect(requestOutcome(request, limits: exact) == .complete(length: size))
        let less = HeadLimits(headerSize: size - 1, headerCount: 10)
        #expect(requestOutcome(request, limits: less) == .failed(.headTooLarge))
        #expect(requestOutcome(request + String(repeating: "b", count: 100), limits: exact) == .complete(length: size))
    }

    @Test("an incomplete head that has reached the limit is rejected at once")
    func incompleteAtTheLimit() {
        let limits = HeadLimits(headerSize: 20, headerCount: 10)
        #expect(requestOutcome("GET /1234567890 HTT", limits: limits) == .incomplete)
        #expect(requestOutcome("GET / HTTP/1.1\r\nHos", limits: limits) == .incomplete)
        #expect(requestOutcome("GET / HTTP/1.1\r\nHost", limits: limits) == .failed(.headTooLarge))
    }

    @Test("an oversized target is reported as targetTooLong", arguments: ["", "\r\n"])
    func target(before: String) {
        let limits = HeadLimits(headerSize: 20, headerCount: 10)
        #expect(requestOutcome("\(before)GET /123456789012345", limits: limits) == .failed(.targetTooLong))
        let whole = "\(before)GET /\(String(repeating: "a", count: 1000)) HTTP/1.1\r\nHost: a\r\n\r\n"
        #expect(requestOutcome(whole, limits: limits) == .failed(.targetTooLong))
        #expect(
            requestOutcome("\(before)\(String(repeating: "A", count: 30))", limits: limits) == .failed(.headTooLarge)
        )
    }

    @Test("as many headers as the limit are accepted, one more is not")
    func headers() {
        let one = HeadLimits(headerSize: 100, headerCount: 1)
        let two = HeadLimits(headerSize: 100, headerCount: 2)
        #expect(requestOutcome(request, limits: two) == .complete(length: request.utf8.count))
        #expect(requestOutcome(request, limits: one) == .failed(.tooManyHeaders))
        let response = "HTTP/1.1 200 OK\r\nA: b\r\nC: d\r\n\r\n"
        #expect(responseOutcome(response, limits: one) == .failed(.tooManyHeaders))
    }

    @Test("a parser takes larger limits after smaller ones")
    func growth() {
        let parser = HeadParser()
        for count in [1, 50, 7, 500] {
            let lines = (0..<count).map { "X\($0): \($0)\r\n" }.joined()
            let guarded = GuardedBytes(latin1("GET / HTTP/1.1\r\nHost: a\r\n\(lines)\r\n"))
            let limits = HeadLimits(headerSize: 65536, headerCount: count + 1)
            #expect(parser.parseRequest(guarded.bytes, limits: limits) == .complete(length: guarded.bytes.count))
            #expect(parser.headerCount == count + 1)
            #expect(text(parser.header(count).value.slice(of: guarded.bytes)) == "\(count - 1)")
        }
    }
}
