/// Reads the head of a backend's answer that breaks rules, as nginx and HAProxy would, and writes it as one that keeps them.
///
/// What has one sensible meaning gets that, and a line without any is left out. Where other readers might find another length of
/// the answer, the clean head says `Connection: close`: bytes behind such an answer must not be taken for the next.
struct LooseHead {
    /// What was made of the bytes.
    enum Outcome {
        /// The head's end is not there yet.
        case incomplete
        /// A whole head of `length` bytes.
        case complete(length: Int)
        case failed(HeadError)
    }

    /// Options of a Connection field that are looked at.
    private static let optionsMax = FieldFacts.connectionOptionsMax

    /// The clean head, when the outcome is `.complete`.
    private(set) var text: [UInt8] = []
    /// The lines of Content-Length, which count only where the body is not chunked.
    private var lengths: [UInt8] = []
    private var isChunked = false
    /// Whether every reader finds the same end of the answer.
    private var isCertain = true

    mutating func read(_ bytes: UnsafeRawBufferPointer, limits: HeadLimits) -> Outcome {
        let available = UnsafeRawBufferPointer(rebasing: bytes.prefix(limits.headerSize))
        let incomplete: Outcome = bytes.count >= limits.headerSize ? .failed(.headTooLarge) : .incomplete
        var lines = LooseLines(available)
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
            if let field = LooseField(line) {
                guard add(field, of: line) else { return .failed(.transferCodingUnsupported) }
            } else {
                isCertain = false
            }
        }
        return incomplete
    }

    /// Takes a field in; false for a transfer coding that this node does not know.
    private mutating func add(_ field: LooseField, of line: UnsafeRawBufferPointer) -> Bool {
        switch KnownField(field.name) {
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

    /// `identity` stands for no coding at all (RFC 2616, section 3.6), and chunks within chunks for chunks.
    private mutating func addCodings(_ value: UnsafeRawBufferPointer) -> Bool {
        for member in Self.members(of: value) {
            let name = LooseField.trimmed(UnsafeRawBufferPointer(rebasing: member.prefix { $0 != Octet.semicolon }))
            if ASCII.equals(name, "chunked") {
                isChunked = true
            } else {
                guard ASCII.equals(name, "identity") else { return false }
            }
        }
        return true
    }

    /// The members of a list but for empty ones.
    private static func members(of list: UnsafeRawBufferPointer) -> [UnsafeRawBufferPointer] {
        list.split(separator: Octet.comma).map { LooseField.trimmed(UnsafeRawBufferPointer(rebasing: $0)) }
            .filter { !$0.isEmpty }
    }

    private mutating func finish(_ status: StatusLine) {
        if isChunked, status.isHTTP10 || !lengths.isEmpty { isCertain = false }
        var head = Array((status.isHTTP10 && !isChunked ? "HTTP/1.0 " : "HTTP/1.1 ").utf8) + status.code
        head.append(Octet.space)
        LooseField.writeText(status.reason, to: &head)
        head += [Octet.carriageReturn, Octet.lineFeed]
        head += text
        head += isChunked ? Array("Transfer-Encoding: chunked\r\n".utf8) : lengths
        if !isCertain { head += Array("Connection: close\r\n".utf8) }
        text = head + [Octet.carriageReturn, Octet.lineFeed]
    }
}

/// The first line of an answer, with any version's number and any white space behind it.
private struct StatusLine {
    let isHTTP10: Bool
    /// Three digits.
    let code: UnsafeRawBufferPointer
    let reason: UnsafeRawBufferPointer

    private static let name: StaticString = "HTTP/"

    /// Nil unless it is `HTTP/` DIGIT `.` DIGIT, white space and a status of three digits, which a reason may follow.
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

    /// Whether bytes are the beginning of such a line, or of an empty one before it, as far as they go.
    static func mayBegin(with bytes: Slice<UnsafeRawBufferPointer>) -> Bool {
        if bytes.count == 1, bytes.first == Octet.carriageReturn { return true }
        return zip(bytes, UnsafeRawBufferPointer(name)).allSatisfy(==)
    }
}

extension HeadParser {
    /// Parses the head of a backend's answer that `parseResponse` refused, as nginx and HAProxy would understand it.
    ///
    /// - Returns: The outcome, with the length of the head in `bytes`; and, when that is `.complete`, the clean head that
    ///   `response` and the fields are ranges of.
    package func parseLooseResponse(
        _ bytes: UnsafeRawBufferPointer,
        limits: HeadLimits,
        requestMethod: Method
    ) -> (outcome: HeadOutcome, head: [UInt8]) {
        var loose = LooseHead()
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

    /// Parses the head of a backend's answer, strictly or else loosely, where only `response` is of interest.
    package func parseAnswer(
        _ bytes: UnsafeRawBufferPointer,
        limits: HeadLimits,
        requestMethod: Method
    ) -> HeadOutcome {
        let outcome = parseResponse(bytes, limits: limits, requestMethod: requestMethod)
        guard case .failed = outcome else { return outcome }
        return parseLooseResponse(bytes, limits: limits, requestMethod: requestMethod).outcome
    }
}
