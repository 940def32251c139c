/// Parses a malformed backend response head as nginx and HAProxy would, and rewrites it as a valid one.
///
/// Unambiguous lines are repaired and meaningless ones dropped. If other parsers might disagree on the response's
/// length, `Connection: close` is added so that trailing bytes are never read as the next response.
struct LenientHeadParser {
    enum Outcome {
        /// More bytes are needed.
        case incomplete
        /// A whole head of `length` bytes.
        case complete(length: Int)
        case failed(HeadParseError)
    }

    /// The maximum number of Connection header options that the repaired head keeps.
    private static let maxConnectionOptions = FramingHeaderSummary.maxConnectionOptions

    /// The repaired head; valid after `.complete`.
    private(set) var repairedHead: [UInt8] = []
    /// The Content-Length lines, used only if the body is not chunked.
    private var contentLengthLines: [UInt8] = []
    private var isChunked = false
    /// Whether all parsers would agree on where the response ends.
    private var isFramingUnambiguous = true

    mutating func read(_ bytes: UnsafeRawBufferPointer, limits: HeadLimits) -> Outcome {
        let available = UnsafeRawBufferPointer(rebasing: bytes.prefix(limits.headerSize))
        let incomplete: Outcome = bytes.count >= limits.headerSize ? .failed(.headTooLarge) : .incomplete
        var lines = LenientLineReader(available)
        if lines.skipEmptyLines() { isFramingUnambiguous = false }
        guard let firstLine = lines.next(allowsFolding: false) else {
            let begun = available[lines.position...]
            return StatusLine.isValidPrefix(begun) ? incomplete : .failed(.malformedStatusLine)
        }
        guard let status = StatusLine(firstLine) else { return .failed(.malformedStatusLine) }
        var headerCount = 0
        while let line = lines.next() {
            if line.isEmpty {
                if lines.hasBareLineFeed { isFramingUnambiguous = false }
                finishRepairedHead(status)
                return .complete(length: lines.position)
            }
            headerCount += 1
            guard headerCount <= limits.headerCount else { return .failed(.tooManyHeaders) }
            if let header = LenientlyParsedHeader(line) {
                guard add(header, rawLine: line) else { return .failed(.transferCodingUnsupported) }
            } else {
                isFramingUnambiguous = false
            }
        }
        return incomplete
    }

    /// Adds a header.
    ///
    /// Returns false for an unsupported transfer coding.
    private mutating func add(_ header: LenientlyParsedHeader, rawLine: UnsafeRawBufferPointer) -> Bool {
        switch KnownHeader(header.name) {
        case .contentLength:
            if !header.isStrictlyValid(rawLine) { isFramingUnambiguous = false }
            header.write(to: &contentLengthLines)
        case .transferEncoding:
            if isChunked || !header.isStrictlyValid(rawLine) || !ASCII.equals(header.value, "chunked") {
                isFramingUnambiguous = false
            }
            return addTransferCodings(header.value)
        case .connection:
            let options = Self.commaSeparatedItems(of: header.value).filter { $0.allSatisfy(ByteClass.isTokenByte) }
            repairedHead +=
                Array("Connection: ".utf8)
                + options.prefix(Self.maxConnectionOptions).joined(separator: Array(", ".utf8))
            repairedHead += [Octet.carriageReturn, Octet.lineFeed]
        default:
            header.write(to: &repairedHead)
        }
        return true
    }

    /// Records the codings of a Transfer-Encoding value, ignoring `identity` (RFC 2616, section 3.6) and repeats of
    /// `chunked`.
    private mutating func addTransferCodings(_ value: UnsafeRawBufferPointer) -> Bool {
        for member in Self.commaSeparatedItems(of: value) {
            let name = LenientlyParsedHeader.trimmed(
                UnsafeRawBufferPointer(rebasing: member.prefix { $0 != Octet.semicolon })
            )
            if ASCII.equals(name, "chunked") {
                isChunked = true
            } else {
                guard ASCII.equals(name, "identity") else { return false }
            }
        }
        return true
    }

    /// The non-empty members of a comma-separated list.
    private static func commaSeparatedItems(of list: UnsafeRawBufferPointer) -> [UnsafeRawBufferPointer] {
        list.split(separator: Octet.comma).map { LenientlyParsedHeader.trimmed(UnsafeRawBufferPointer(rebasing: $0)) }
            .filter { !$0.isEmpty }
    }

    private mutating func finishRepairedHead(_ status: StatusLine) {
        if isChunked, status.isHTTP10 || !contentLengthLines.isEmpty { isFramingUnambiguous = false }
        var head = Array((status.isHTTP10 && !isChunked ? "HTTP/1.0 " : "HTTP/1.1 ").utf8) + status.code
        head.append(Octet.space)
        LenientlyParsedHeader.writeSanitized(status.reason, to: &head)
        head += [Octet.carriageReturn, Octet.lineFeed]
        head += repairedHead
        head += isChunked ? Array("Transfer-Encoding: chunked\r\n".utf8) : contentLengthLines
        if !isFramingUnambiguous { head += Array("Connection: close\r\n".utf8) }
        repairedHead = head + [Octet.carriageReturn, Octet.lineFeed]
    }
}

/// A status line that allows any version number and extra whitespace after it.
private struct StatusLine {
    let isHTTP10: Bool
    /// The three-digit status code.
    let code: UnsafeRawBufferPointer
    let reason: UnsafeRawBufferPointer

    private static let versionPrefix: StaticString = "HTTP/"

    /// Parses `HTTP/` DIGIT `.` DIGIT, whitespace, a three-digit status and an optional reason; nil if malformed.
    init?(_ line: UnsafeRawBufferPointer) {
        guard line.count >= 12, Self.isValidPrefix(line[...]), ByteClass.isDigit(line[5]), line[6] == Octet.dot,
            ByteClass.isDigit(line[7]), ByteClass.isSpaceOrTab(line[8])
        else { return nil }
        let rest = UnsafeRawBufferPointer(rebasing: line[8...].drop(while: ByteClass.isSpaceOrTab))
        guard rest.count >= 3, rest[..<3].allSatisfy(ByteClass.isDigit),
            rest.count == 3 || ByteClass.isSpaceOrTab(rest[3])
        else { return nil }
        self.isHTTP10 = line[5] == Octet.zero || (line[5] == Octet.zero + 1 && line[7] == Octet.zero)
        self.code = UnsafeRawBufferPointer(rebasing: rest[..<3])
        self.reason = UnsafeRawBufferPointer(rebasing: rest.dropFirst(4))
    }

    /// Whether the bytes are a valid prefix of a status line or of an empty line before it.
    static func isValidPrefix(_ bytes: Slice<UnsafeRawBufferPointer>) -> Bool {
        if bytes.count == 1, bytes.first == Octet.carriageReturn { return true }
        return zip(bytes, UnsafeRawBufferPointer(versionPrefix)).allSatisfy(==)
    }
}

extension HeadParser {
    /// Leniently parses a response head that `parseResponse` rejected, as nginx and HAProxy would.
    ///
    /// - Returns: The parse result, with the original head's length. On `.complete`, also the repaired head, which the
    ///   ranges in `response` and the parsed headers refer to.
    package func parseLenientResponse(
        _ bytes: UnsafeRawBufferPointer,
        limits: HeadLimits,
        requestMethod: Method
    ) -> (outcome: HeadParseResult, head: [UInt8]) {
        var lenient = LenientHeadParser()
        switch lenient.read(bytes, limits: limits) {
        case .incomplete: return (.incomplete, [])
        case .failed(let error): return (.failed(error), [])
        case .complete(let length):
            let text = lenient.repairedHead
            let relaxedLimits = HeadLimits(headerSize: text.count + 1, headerCount: limits.headerCount + 2)
            let outcome = text.withUnsafeBytes {
                parseResponse($0, limits: relaxedLimits, requestMethod: requestMethod)
            }
            if case .failed(let error) = outcome { return (.failed(error), []) }
            return (.complete(length: length), text)
        }
    }

    /// Parses a response head strictly and, if that fails, leniently.
    ///
    /// The repaired head is discarded, so callers may use the parsed status and framing but not the headers' byte
    /// ranges.
    package func parseResponseWithFallback(
        _ bytes: UnsafeRawBufferPointer,
        limits: HeadLimits,
        requestMethod: Method
    ) -> HeadParseResult {
        let outcome = parseResponse(bytes, limits: limits, requestMethod: requestMethod)
        guard case .failed = outcome else { return outcome }
        return parseLenientResponse(bytes, limits: limits, requestMethod: requestMethod).outcome
    }
}
