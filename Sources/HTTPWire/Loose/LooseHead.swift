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

    /// The maximum number of Connection options kept.
    private static let optionsMax = HeaderSummary.connectionOptionsMax

    /// The repaired head; valid after `.complete`.
    private(set) var text: [UInt8] = []
    /// The Content-Length lines, used only if the body is not chunked.
    private var lengths: [UInt8] = []
    private var isChunked = false
    /// Whether all parsers would agree on where the response ends.
    private var isCertain = true

    mutating func read(_ bytes: UnsafeRawBufferPointer, limits: HeadLimits) -> Outcome {
        let available = UnsafeRawBufferPointer(rebasing: bytes.prefix(limits.headerSize))
        let incomplete: Outcome = bytes.count >= limits.headerSize ? .failed(.headTooLarge) : .incomplete
        var lines = LenientLineReader(available)
        if lines.skipEmpty() { isCertain = false }
        guard let firstLine = lines.next(mayGoOn: false) else {
            let begun = available[lines.position...]
            return StatusLine.mayBegin(with: begun) ? incomplete : .failed(.malformedStatusLine)
        }
        guard let status = StatusLine(firstLine) else { return .failed(.malformedStatusLine) }
        var fieldCount = 0
        while let line = lines.next() {
            if line.isEmpty {
                if lines.hasBareLineFeed { isCertain = false }
                finish(status)
                return .complete(length: lines.position)
            }
            fieldCount += 1
            guard fieldCount <= limits.headerFields else { return .failed(.tooManyFields) }
            if let field = LenientHeader(line) {
                guard add(field, of: line) else { return .failed(.transferCodingUnsupported) }
            } else {
                isCertain = false
            }
        }
        return incomplete
    }

    /// Adds a header.
    ///
    /// Returns false for an unsupported transfer coding.
    private mutating func add(_ field: LenientHeader, of line: UnsafeRawBufferPointer) -> Bool {
        switch KnownHeader(field.name) {
        case .contentLength:
            if !field.isExact(line) { isCertain = false }
            field.write(to: &lengths)
        case .transferEncoding:
            if isChunked || !field.isExact(line) || !ASCII.equals(field.value, "chunked") { isCertain = false }
            return addCodings(field.value)
        case .connection:
            let options = Self.members(of: field.value).filter { $0.allSatisfy(ByteClass.isToken) }
            text += Array("Connection: ".utf8) + options.prefix(Self.optionsMax).joined(separator: Array(", ".utf8))
            text += [Octet.carriageReturn, Octet.lineFeed]
        default:
            field.write(to: &text)
        }
        return true
    }

    /// Ignores `identity` (RFC 2616, section 3.6) and treats repeated `chunked` as one.
    private mutating func addCodings(_ value: UnsafeRawBufferPointer) -> Bool {
        for member in Self.members(of: value) {
            let name = LenientHeader.trimmed(UnsafeRawBufferPointer(rebasing: member.prefix { $0 != Octet.semicolon }))
            if ASCII.equals(name, "chunked") {
                isChunked = true
            } else {
                guard ASCII.equals(name, "identity") else { return false }
            }
        }
        return true
    }

    /// The non-empty members of a comma-separated list.
    private static func members(of list: UnsafeRawBufferPointer) -> [UnsafeRawBufferPointer] {
        list.split(separator: Octet.comma).map { LenientHeader.trimmed(UnsafeRawBufferPointer(rebasing: $0)) }
            .filter { !$0.isEmpty }
    }

    private mutating func finish(_ status: StatusLine) {
        if isChunked, status.isHTTP10 || !lengths.isEmpty { isCertain = false }
        var head = Array((status.isHTTP10 && !isChunked ? "HTTP/1.0 " : "HTTP/1.1 ").utf8) + status.code
        head.append(Octet.space)
        LenientHeader.writeText(status.reason, to: &head)
        head += [Octet.carriageReturn, Octet.lineFeed]
        head += text
        head += isChunked ? Array("Transfer-Encoding: chunked\r\n".utf8) : lengths
        if !isCertain { head += Array("Connection: close\r\n".utf8) }
        text = head + [Octet.carriageReturn, Octet.lineFeed]
    }
}

/// A status line that allows any version number and extra whitespace after it.
private struct StatusLine {
    let isHTTP10: Bool
    /// The three-digit status code.
    let code: UnsafeRawBufferPointer
    let reason: UnsafeRawBufferPointer

    private static let name: StaticString = "HTTP/"

    /// Nil unless it is `HTTP/` DIGIT `.` DIGIT, whitespace and a status of three digits, which a reason may follow.
    init?(_ line: UnsafeRawBufferPointer) {
        guard line.count >= 12, Self.mayBegin(with: line[...]), ByteClass.isDigit(line[5]), line[6] == Octet.dot,
            ByteClass.isDigit(line[7]), ByteClass.isBlank(line[8])
        else { return nil }
        let rest = UnsafeRawBufferPointer(rebasing: line[8...].drop(while: ByteClass.isBlank))
        guard rest.count >= 3, rest[..<3].allSatisfy(ByteClass.isDigit), rest.count == 3 || ByteClass.isBlank(rest[3])
        else { return nil }
        self.isHTTP10 = line[5] == Octet.zero || (line[5] == Octet.zero + 1 && line[7] == Octet.zero)
        self.code = UnsafeRawBufferPointer(rebasing: rest[..<3])
        self.reason = UnsafeRawBufferPointer(rebasing: rest.dropFirst(4))
    }

    /// Whether the bytes are a valid prefix of a status line or of an empty line before it.
    static func mayBegin(with bytes: Slice<UnsafeRawBufferPointer>) -> Bool {
        if bytes.count == 1, bytes.first == Octet.carriageReturn { return true }
        return zip(bytes, UnsafeRawBufferPointer(name)).allSatisfy(==)
    }
}

extension HeadParser {
    /// Leniently parses a response head that `parseResponse` rejected, as nginx and HAProxy would.
    ///
    /// - Returns: The result, with the head's length in `bytes`. On `.complete`, also the repaired head, to which the
    ///   ranges of `response` and the headers refer.
    package func parseLooseResponse(
        _ bytes: UnsafeRawBufferPointer,
        limits: HeadLimits,
        requestMethod: Method
    ) -> (outcome: HeadParseResult, head: [UInt8]) {
        var loose = LenientHeadParser()
        switch loose.read(bytes, limits: limits) {
        case .incomplete: return (.incomplete, [])
        case .failed(let error): return (.failed(error), [])
        case .complete(let length):
            let text = loose.text
            let room = HeadLimits(headerSize: text.count + 1, headerFields: limits.headerFields + 2)
            let outcome = text.withUnsafeBytes { parseResponse($0, limits: room, requestMethod: requestMethod) }
            if case .failed(let error) = outcome { return (.failed(error), []) }
            return (.complete(length: length), text)
        }
    }

    /// Parses a response head strictly, then leniently, for callers that only need `response`.
    package func parseAnswer(
        _ bytes: UnsafeRawBufferPointer,
        limits: HeadLimits,
        requestMethod: Method
    ) -> HeadParseResult {
        let outcome = parseResponse(bytes, limits: limits, requestMethod: requestMethod)
        guard case .failed = outcome else { return outcome }
        return parseLooseResponse(bytes, limits: limits, requestMethod: requestMethod).outcome
    }
}
