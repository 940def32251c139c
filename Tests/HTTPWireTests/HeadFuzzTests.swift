import HTTPWire
import TestSupport
import Testing

/// Valid heads with bytes changed, removed, doubled and mixed: whatever is accepted must be safe to forward.
@Suite("Mutated heads")
struct HeadFuzzTests {
    static let requests =
        SplitTests.requests + [
            """
            GET /x?y HTTP/1.1\r\nHost: a.example\r\nConnection: keep-alive, x-a\r\nX-A: b\r\nX-Forwarded-For: 1.2.3.4\r\n\
            Via: 1.0 b\r\nTE: trailers\r\nUpgrade: x\r\nCookie: a=b; c=d\r\n\r\n
            """,
            "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\nTransfer-Encoding: chunked\r\n\r\n",
            "POST / HTTP/1.0\r\nHost: a\r\nContent-Length: 10\r\nContent-Length: 10\r\nConnection: Content-Length\r\n\r\n",
        ]
    static let responses =
        SplitTests.responses + [
            "HTTP/1.1 204 No Content\r\nContent-Length: 0\r\nKeep-Alive: 5\r\nConnection: keep-alive\r\n\r\n",
            "HTTP/1.1 200 OK\r\nServer: x\r\nContent-Length: 7\r\nContent-Length: 7\r\nTrailer: Digest\r\n\r\n",
        ]
    private static let pieces = [
        "\r\n", "\n", "\r", " ", "\t", ":", ",", "\0", "\r\n\r\n", "\r\n ", "chunked", "Content-Length: 3\r\n",
        "Transfer-Encoding: chunked\r\n", "Host: b\r\n", "Connection: host\r\n", "HTTP/1.0", "close, ", "http://b", "?",
        "[", "]", "%", "\u{FF}",
    ]

    /// Whether every CR is followed by LF and every LF follows a CR, and the only empty line is the last.
    private func isClean(_ bytes: [UInt8]) -> Bool {
        var emptyLines = 0
        for (index, byte) in bytes.enumerated() {
            if byte == 0 { return false }
            if byte == 13, index + 1 == bytes.count || bytes[index + 1] != 10 { return false }
            if byte == 10 {
                guard index > 0, bytes[index - 1] == 13 else { return false }
                if index >= 3, bytes[index - 2] == 10 { emptyLines += 1 }
            }
        }
        return emptyLines == 1 && bytes.suffix(4) == [13, 10, 13, 10]
    }

    @Test("an accepted request is accepted again once rewritten, with the same framing")
    func requests() async throws {
        var accepted = 0
        try await checkProperty(4_000) { generator in
            let content = generator.mutated(latin1(generator.element(Self.requests)), changes: 3, pieces: Self.pieces)
            guard let head = ParsedHead(request: content) else { return }
            accepted += 1
            let bytes = head.rewrittenRequest(isPeerTrusted: generator.chance(50))
            try #require(isClean(bytes), "\(text(content).debugDescription)")
            let again = try #require(ParsedHead(request: bytes), "\(text(bytes).debugDescription)")
            try #require(again.parser.headLength == bytes.count)
            try #require(again.request.framing == head.request.framing)
            try #require(again.request.method == head.request.method)
            try #require(again.text(again.request.query) == head.text(head.request.query))
            try #require(again.request.minorVersion == 1)
            try #require(!again.request.listsHopByHopHeaders && !again.request.hasUpgrade)
            if !head.request.authority.isEmpty {
                try #require(again.text(again.request.authority) == head.text(head.request.authority))
            }
            let names = again.headers.map { $0[0].lowercased() }
            for name in ["connection", "keep-alive", "proxy-connection", "te", "upgrade"] {
                try #require(!names.contains(name))
            }
            for name in ["host", "x-forwarded-for"] { try #require(names.count { $0 == name } == 1) }
        }
        if FuzzSettings.triesAllSeeds { #expect(accepted > 100, "mutations leave enough to look at") }
    }

    @Test("an accepted response is accepted again once rewritten, with the same framing")
    func responses() async throws {
        try await checkProperty(4_000) { generator in
            let content = generator.mutated(latin1(generator.element(Self.responses)), changes: 3, pieces: Self.pieces)
            guard let head = ParsedHead(response: content) else { return }
            let bytes = head.rewrittenResponse()
            try #require(isClean(bytes), "\(text(content).debugDescription)")
            let again = try #require(ParsedHead(response: bytes), "\(text(bytes).debugDescription)")
            try #require(again.response.framing == head.response.framing)
            try #require(again.response.status == head.response.status)
            try #require(again.text(again.response.reason) == head.text(head.response.reason))
            try #require(!again.response.listsHopByHopHeaders && !again.response.hasUpgrade)
        }
    }

    @Test("lenient parsing always yields a valid head")
    func lenientResponses() async throws {
        var understood = 0
        try await checkProperty(4_000) { generator in
            let mutated = generator.mutated(latin1(generator.element(Self.responses)), changes: 3, pieces: Self.pieces)
            let content = GuardedBytes(mutated)
            let (outcome, head) = withExtendedLifetime(content) {
                HeadParser().parseLenientResponse(content.bytes, limits: generousLimits, requestMethod: .get)
            }
            guard case .complete(let length) = outcome else { return }
            understood += 1
            try #require(length <= content.bytes.count)
            let clean = try #require(ParsedHead(response: head), "\(text(content.bytes).debugDescription)")
            try #require(clean.parser.headLength == head.count && isClean(head))
            try #require(isClean(clean.rewrittenResponse()), "\(text(content.bytes).debugDescription)")
        }
        if FuzzSettings.triesAllSeeds { #expect(understood > 100, "mutations leave enough to look at") }
    }

    @Test("a head parses the same whole or in parts")
    func pieces() async throws {
        try await checkProperty(2_000) { generator in
            let content = generator.mutated(latin1(generator.element(Self.requests)), changes: 2, pieces: Self.pieces)
            let whole = requestOutcome(content)
            var available: [UInt8] = []
            var last = HeadParseResult.incomplete
            for chunk in generator.randomChunks(of: content) where last == .incomplete {
                available += chunk
                last = requestOutcome(available)
            }
            // A prefix of an invalid head may fail with a different error.
            if case .failed = last, case .failed = whole { return }
            try #require(last == whole, "\(text(content).debugDescription)")
        }
    }

    @Test("random input causes no out-of-bounds reads")
    func noise() async throws {
        try await checkProperty(5_000) { generator in
            let content = generator.bytes(below: 64)
            for outcome in [requestOutcome(content), responseOutcome(content)] {
                let isHead = if case .complete = outcome { true } else { false }
                try #require(!isHead, "\(content)")
            }
        }
    }
}
