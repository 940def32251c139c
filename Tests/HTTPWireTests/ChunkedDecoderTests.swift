import HTTPWire
import Testing

@Suite("Chunked bodies")
struct ChunkedDecoderTests {
    /// The result of decoding a body in several parts.
    struct Decoded: Equatable {
        var payload: [UInt8] = []
        /// The bytes forwarded as chunked output.
        var forwarded: [UInt8] = []
        /// Number of bytes consumed.
        var length = 0
        var error: ChunkedError?
        var hasEnded = false
        var isLenient = false
    }

    /// Decodes `content` as if it came in parts of the given lengths, the rest at once.
    static func decode(
        _ content: [UInt8],
        from sender: HTTPMessageSenderRole = .client,
        parts: [Int] = [],
        rules: TrailerRules = TrailerRules(),
        hopNames: [String] = []
    ) -> Decoded {
        var decoder = ChunkedDecoder(from: sender)
        decoder.trailerRules = rules
        let hopNames = HeaderNameSet(hopNames)
        var decoded = Decoded()
        var available = 0
        for part in parts + [content.count] {
            available = min(available + part, content.count)
            while !decoded.hasEnded, decoded.error == nil {
                // Copy each step's input to guarded memory, so that reading past it crashes.
                let guarded = GuardedBytes(Array(content[decoded.length..<available]))
                func slice(_ count: Int) -> UnsafeRawBufferPointer { .init(rebasing: guarded.bytes[..<count]) }
                let event = decoder.decodeNext(guarded.bytes, hopByHopNames: hopNames)
                if case .needMore = event { break }
                switch event {
                case .framing(let count):
                    decoded.forwarded += slice(count)
                    decoded.length += count
                case .data(let count):
                    decoded.forwarded += slice(count)
                    decoded.payload += slice(count)
                    decoded.length += count
                case .nonCanonicalSizeLine(let count, let size):
                    decoded.forwarded += sizeLine(size)
                    decoded.length += count
                case .repaired(let count, let line):
                    decoded.forwarded += line
                    decoded.length += count
                case .drop(let count): decoded.length += count
                case .end(let count):
                    decoded.forwarded += slice(count)
                    decoded.length += count
                    decoded.hasEnded = true
                case .failed(let error): decoded.error = error
                case .needMore: break
                }
            }
        }
        decoded.isLenient = decoder.usedLenientParsing
        return decoded
    }

    static func sizeLine(_ size: UInt64) -> [UInt8] {
        withUnsafeTemporaryAllocation(byteCount: ChunkSizeLine.maxLength, alignment: 1) {
            Array($0[..<ChunkSizeLine.write(size, into: $0)])
        }
    }

    private func decode(_ content: String) -> Decoded { Self.decode(latin1(content)) }

    @Test("a canonical body is forwarded as it is")
    func canonical() {
        let body = "5\r\nhello\r\n1A\r\nabcdefghijklmnopqrstuvwxyz\r\n0\r\n\r\n"
        let decoded = decode(body + "GET / HTTP/1.1")
        #expect(text(decoded.payload) == "helloabcdefghijklmnopqrstuvwxyz")
        #expect(text(decoded.forwarded) == body)
        #expect(decoded.length == body.utf8.count)
        #expect(decoded.hasEnded)
        #expect(decode("0\r\n\r\n").length == 5)
    }

    @Test("extensions and leading zeros are removed")
    func replaced() {
        let body = "005;a;b=c;d=\"e \\\" ;\";f\r\nhello\r\n0000000000000000;x\r\n\r\n"
        let decoded = decode(body)
        #expect(text(decoded.forwarded) == "5\r\nhello\r\n0\r\n\r\n")
        #expect(decoded.length == body.utf8.count)
    }

    @Test(
        "whitespace after a size and around extensions is accepted and removed",
        arguments: ["5 ", "5 \t ", "5 ;a", "5\t; a=b", "5;a = b", "5; a =\t\"b \"", "5 ; a ; b = c"]
    )
    func whiteSpace(line: String) {
        for sender in [HTTPMessageSenderRole.client, .backend] {
            let decoded = Self.decode(latin1("\(line)\r\nhello\r\n0 \r\n\r\n"), from: sender)
            #expect(text(decoded.forwarded) == "5\r\nhello\r\n0\r\n\r\n" && decoded.hasEnded)
        }
    }

    @Test("trailers are forwarded unless forbidden")
    func trailers() {
        let body =
            "0\r\nDigest: a\r\nContent-Length: 5\r\nX-Sum: \tb \r\ntransfer-encoding: chunked\r\nHOST: a\r\n\r\n"
        let decoded = decode(body)
        #expect(text(decoded.forwarded) == "0\r\nDigest: a\r\nX-Sum: \tb \r\n\r\n")
        #expect(decoded.length == body.utf8.count)
        for name in [
            "Set-Cookie", "Authorization", "TE", "Trailer", "If-Match", "Cache-Control", "X-Forwarded-For",
            "X-Forwarded-Client-Cert", "x_forwarded_for", "X-Real-IP", "X-Forwarded-X", "Strict-Transport-Security",
        ] {
            #expect(text(decode("0\r\n\(name): x\r\n\r\n").forwarded) == "0\r\n\r\n")
        }
    }

    @Test("only hop-by-hop and framing trailers are dropped when trailers stay separate from headers")
    func trailersApart() {
        var rules = TrailerRules()
        rules.receiverKeepsTrailersSeparate = true
        let kept = "Content-Type: a\r\nDate: b\r\nLocation: c\r\nAuthorization: d\r\nVia: e\r\n"
        let body = latin1("0\r\nTE: x\r\n\(kept)Content-Length: 0\r\nConnection: x\r\nTransfer-Encoding: x\r\n\r\n")
        #expect(text(Self.decode(body, rules: rules).forwarded) == "0\r\n\(kept)\r\n")
    }

    @Test("trailers listed in Connection are dropped", arguments: [HTTPMessageSenderRole.client, .backend])
    func hopTrailers(sender: HTTPMessageSenderRole) {
        let body = latin1("0\r\nX-Hop: 1\r\nX-Sum: 2\r\nx-hop: 3\r\n\r\n")
        #expect(
            text(Self.decode(body, from: sender, hopNames: ["x-hop"]).forwarded) == "0\r\nX-Sum: 2\r\n\r\n"
        )
    }

    @Test(
        "a malformed body is rejected with the specific error",
        arguments: [
            ("\r\n", ChunkedError.malformedSize), (" 5\r\n", .malformedSize), ("5 x\r\n", .malformedSize),
            ("+5\r\n", .malformedSize), ("-5\r\n", .malformedSize), ("0x5\r\n", .malformedSize),
            ("5\n", .malformedSize), ("5\rx", .malformedSize), ("g\r\n", .malformedSize),
            ("5\u{0}\r\n", .malformedSize), ("5,\r\n", .malformedSize), ("4000000000000001\r\n", .malformedSize),
            ("FFFFFFFFFFFFFFFF\r\n", .malformedSize), ("00000000000000005\r\n", .malformedSize),
            ("10000000000000000\r\n", .malformedSize), ("5 \n", .malformedSize), ("5\u{B}\r\n", .malformedSize),
            ("5;\r\n", .malformedExtension), ("5; \r\n", .malformedExtension), ("5;a \r\n", .malformedExtension),
            ("5;a=\r\n", .malformedExtension), ("5;a b\r\n", .malformedExtension),
            ("5;a=b;\r\n", .malformedExtension), ("5;a=\"b\r\n", .malformedExtension),
            ("5;a=\"b\"c\r\n", .malformedExtension), ("5;a\n", .malformedExtension),
            ("5;a=\"\\\n\"\r\n", .malformedExtension), ("5;a\rb", .malformedSize),
            ("5;\u{0}\r\n", .malformedExtension), ("5\r\nhelloX", .missingLineEnd), ("5\r\nhello\n", .missingLineEnd),
            ("5\r\nhello\rX", .missingLineEnd), ("5\r\nhello5\r\n", .missingLineEnd),
            ("5\r\nhello\r\n\r\n", .malformedSize), ("0\r\nX\r\n", .malformedTrailer(.malformedHeaderName)),
            ("0\r\n X: y\r\n", .malformedTrailer(.foldedLine)),
            ("0\r\nX : y\r\n", .malformedTrailer(.spaceBeforeColon)),
            ("0\r\nX: y\n", .malformedTrailer(.bareLineFeed)),
            ("0\r\nX: \u{0}\r\n", .malformedTrailer(.malformedHeaderValue)),
            ("0\r\n\n", .malformedTrailer(.bareLineFeed)), ("0\r\n\rX", .malformedTrailer(.bareCarriageReturn)),
            ("0\r\nGET / HTTP/1.1\r\n", .malformedTrailer(.spaceBeforeColon)),
        ]
    )
    func malformed(_ body: String, _ error: ChunkedError) {
        let decoded = decode(body)
        #expect(decoded.error == error)
        #expect(!decoded.hasEnded)
    }

    @Test("the largest size is 2^62")
    func largest() {
        #expect(decode("4000000000000000\r\n").error == nil)
        #expect(decode("3FFFFFFFFFFFFFFF\r\n").error == nil)
    }

    @Test("a size line is limited")
    func sizeLineLimit() {
        let longest = "5;" + String(repeating: "a", count: 252) + "\r\n"
        #expect(longest.utf8.count == ChunkedDecoder.maxSizeLineLength)
        #expect(decode(longest).error == nil)
        #expect(decode("5;" + String(repeating: "a", count: 253) + "\r\n").error == .sizeLineTooLong)
        #expect(decode("5;" + String(repeating: "a", count: 254)).error == .sizeLineTooLong)
    }

    @Test("the trailer section is limited in bytes and headers")
    func trailerLimits() {
        let limits = HeadLimits(headerSize: 20, headerCount: 2)
        var rules = TrailerRules()
        rules.limits = limits
        func error(_ trailers: String) -> ChunkedError? { Self.decode(latin1("0\r\n" + trailers), rules: rules).error }
        #expect(error("A: b\r\nC: d\r\n\r\n") == nil)
        #expect(error("A: b\r\nC: d\r\nE: f\r\n\r\n") == .trailersTooLarge)
        #expect(error("A: 12345678901\r\n\r\n") == nil)
        #expect(error("A: 1234567890123456789") == .trailersTooLarge)
        #expect(error("A: 12345678901234\r\n\r\n") == .trailersTooLarge)
    }

    @Test("size lines are written in hexadecimal")
    func sizeLines() {
        for size: UInt64 in [0, 1, 9, 10, 15, 16, 255, 256, 4095, 4096, 65535, 1 << 32, 1 << 62, .max] {
            #expect(text(Self.sizeLine(size)) == String(size, radix: 16) + "\r\n")
        }
    }

    @Test("after the end, the decoder repeats the end event and consumes nothing")
    func afterTheEnd() {
        var decoder = ChunkedDecoder()
        let guarded = GuardedBytes(latin1("0\r\n\r\n"))
        let events = [
            decoder.decodeNext(guarded.bytes),
            decoder.decodeNext(UnsafeRawBufferPointer(rebasing: guarded.bytes[3...])),
            decoder.decodeNext(guarded.bytes),
        ]
        #expect(events == [.framing(3), .end(2), .end(0)])
        #expect(decoder.hasEnded)
    }
}
