import HTTPWire

/// Why a FastCGI response is invalid; the raw value is the text for logs.
package enum FastCGIError: String, Error, Sendable {
    case invalidRecord = "invalid FastCGI record"
    case rejected = "the FastCGI server rejected the request"
    case missingHead = "the script ended before the end of its headers"
    case headTooLarge = "the script's headers exceed 64 KiB"
    case invalidStatus = "the script sent an invalid status"
    case invalidLength = "the script sent an invalid Content-Length"
    case shortBody = "the script sent less than its Content-Length"
}

/// Translates the records of one response to HTTP/1.1.
///
/// The HTTP response ends only at `END_REQUEST` or at its declared length, so a truncated page never looks complete.
package struct ResponseDecoder {
    private enum Phase: Equatable {
        case head
        /// The head is withheld until the body shows whether the response is the ``FPMStatusPage``.
        case undecided
        case chunks
        case body(remaining: Int)
        case complete
    }

    /// How much of standard error is kept.
    package static let maxErrorOutputSize: Int = 1_024

    /// Whether `END_REQUEST` has arrived, after which the backend's worker is free.
    package private(set) var hasEnded: Bool = false
    /// The start of what the script has written to standard error.
    package private(set) var errorOutput: [UInt8] = []
    /// Whether the response was php-fpm's status page, and has been replaced with a 404.
    package private(set) var hasHiddenStatusPage: Bool = false
    private let isHeadRequest: Bool
    private let hidesStatusPage: Bool
    private var phase: Phase = .head
    private var head: [UInt8] = []
    /// The body bytes that arrived while the phase was undecided.
    private var bodyStart: [UInt8] = []
    /// The length of the head's last line so far, without carriage returns.
    private var lineLength: Int = 0
    /// The current record's header as a big-endian integer, and how many of its bytes have arrived.
    private var header: (value: UInt64, count: Int) = (0, 0)
    /// The bytes of the current record that are still to come.
    private var remaining: (content: Int, padding: Int) = (0, 0)

    package init(isHeadRequest: Bool, hidesStatusPage: Bool = false) {
        (self.isHeadRequest, self.hidesStatusPage) = (isHeadRequest, hidesStatusPage)
    }

    package var hasHead: Bool { self.phase != .head && self.phase != .undecided }
    /// Whether the HTTP response is complete, although the script may still be running.
    package var isComplete: Bool { self.phase == .complete }

    private var kind: Record.Kind? { Record.Kind(rawValue: UInt8(truncatingIfNeeded: self.header.value >> 48)) }

    /// Decodes the next bytes from the backend, and passes the HTTP bytes that they yield to `output`.
    package mutating func decode(_ input: UnsafeRawBufferPointer, to output: (UnsafeRawBufferPointer) -> Void)
        throws(FastCGIError)
    {
        var rest: Slice<UnsafeRawBufferPointer> = input[...]
        while let byte = rest.first, !self.hasEnded {
            var count: Int = 1
            if self.header.count < Record.headerSize {
                self.header = (self.header.value << 8 | UInt64(byte), self.header.count + 1)
                if self.header.count == Record.headerSize { try self.beginRecord() }
            } else if self.remaining.content > 0 {
                count = min(rest.count, self.remaining.content)
                try self.read(UnsafeRawBufferPointer(rebasing: rest.prefix(count)), to: output)
                self.remaining.content -= count
            } else {
                count = min(rest.count, self.remaining.padding)
                self.remaining.padding -= count
            }
            rest = rest.dropFirst(count)
            guard self.header.count == Record.headerSize, self.remaining == (0, 0) else { continue }
            if self.kind == .endRequest { try self.end(output) }
            self.header = (0, 0)
        }
    }

    private mutating func beginRecord() throws(FastCGIError) {
        let value: UInt64 = self.header.value
        self.remaining = (Int(value >> 16 & 0xFFFF), Int(value >> 8 & 0xFF))
        guard value >> 56 == 1, value >> 32 & 0xFFFF == 1,
            self.kind == .stdout || self.kind == .stderr || self.kind == .endRequest && self.remaining.content == 8
        else { throw .invalidRecord }
    }

    private mutating func read(_ content: UnsafeRawBufferPointer, to output: (UnsafeRawBufferPointer) -> Void)
        throws(FastCGIError)
    {
        switch self.kind {
        case .stdout:
            let body: UnsafeRawBufferPointer = self.phase == .head ? try self.readHead(content, to: output) : content
            guard !body.isEmpty else { return }
            guard self.phase == .undecided else { return self.readBody(body, to: output) }
            self.bodyStart += body
            if let isStatusPage = self.head.withUnsafeBytes({
                FPMStatusPage.matches(head: $0, bodyStart: self.bodyStart)
            }) {
                try self.release(isStatusPage: isStatusPage, to: output)
            }
        case .stderr: self.errorOutput += content.prefix(Self.maxErrorOutputSize - self.errorOutput.count)
        default:
            // The fifth byte of END_REQUEST is the protocol status.
            let offset: Int = self.remaining.content - 4
            if content.indices.contains(offset), content[offset] != 0 { throw .rejected }
        }
    }

    /// Collects the head, and returns the bytes that follow it.
    private mutating func readHead(_ content: UnsafeRawBufferPointer, to output: (UnsafeRawBufferPointer) -> Void)
        throws(FastCGIError) -> UnsafeRawBufferPointer
    {
        var (length, end): (Int, Int?) = (self.lineLength, nil)
        for (offset, byte) in content.enumerated() where byte != UInt8(ascii: "\r") {
            if byte == UInt8(ascii: "\n"), length == 0 {
                end = offset + 1
                break
            }
            length = byte == UInt8(ascii: "\n") ? 0 : length + 1
        }
        self.lineLength = length
        let part: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: content[..<(end ?? content.count)])
        guard self.head.count + part.count <= HeadLimits.responseDefault.headerSize else { throw .headTooLarge }
        if end == nil || !self.head.isEmpty || self.hidesStatusPage { self.head += part }
        if end != nil, self.hidesStatusPage, self.head.withUnsafeBytes(FPMStatusPage.mayBegin) {
            self.phase = .undecided
        } else if end != nil {
            let (collected, isHeadRequest): ([UInt8], Bool) = (self.head, self.isHeadRequest)
            self.head = []
            self.phase = try collected.withUnsafeBytes {
                Self.translate($0.isEmpty ? part : $0, isHeadRequest: isHeadRequest, to: output)
            }.get()
        }
        return UnsafeRawBufferPointer(rebasing: content[part.count...])
    }

    /// Writes the withheld start of the response, or a 404 in place of the status page.
    private mutating func release(isStatusPage: Bool, to output: (UnsafeRawBufferPointer) -> Void) throws(FastCGIError)
    {
        let head: [UInt8] = isStatusPage ? Array("Status: 404\nContent-Length: 0\n\n".utf8) : self.head
        let (body, isHeadRequest): ([UInt8], Bool) = (self.bodyStart, self.isHeadRequest)
        (self.head, self.bodyStart, self.hasHiddenStatusPage) = ([], [], isStatusPage)
        self.phase = try head.withUnsafeBytes { Self.translate($0, isHeadRequest: isHeadRequest, to: output) }.get()
        if !body.isEmpty { body.withUnsafeBytes { self.readBody($0, to: output) } }
    }

    /// Writes the HTTP head, and returns the phase that follows it.
    private static func translate(
        _ bytes: UnsafeRawBufferPointer,
        isHeadRequest: Bool,
        to output: (UnsafeRawBufferPointer) -> Void
    ) -> Result<Phase, FastCGIError> {
        do {
            let head: CGIHead = try CGIHead(bytes)
            let hasBody: Bool = !isHeadRequest && head.status != 204 && head.status != 304 && head.contentLength != 0
            head.write(hasBody: hasBody, to: output)
            return .success(hasBody ? head.contentLength.map { .body(remaining: $0) } ?? .chunks : .complete)
        } catch {
            return .failure(error)
        }
    }

    private mutating func readBody(_ bytes: UnsafeRawBufferPointer, to output: (UnsafeRawBufferPointer) -> Void) {
        switch self.phase {
        case .head, .undecided, .complete: break
        case .chunks:
            var size: String = String(bytes.count, radix: 16) + "\r\n"
            size.withUTF8 { output(UnsafeRawBufferPointer($0)) }
            output(bytes)
            output(UnsafeRawBufferPointer("\r\n"))
        case .body(let remaining):
            output(UnsafeRawBufferPointer(rebasing: bytes.prefix(remaining)))
            self.phase = remaining > bytes.count ? .body(remaining: remaining - bytes.count) : .complete
        }
    }

    private mutating func end(_ output: (UnsafeRawBufferPointer) -> Void) throws(FastCGIError) {
        self.hasEnded = true
        if self.phase == .undecided { try self.release(isStatusPage: false, to: output) }
        switch self.phase {
        case .head, .undecided: throw .missingHead
        case .body: throw .shortBody
        case .chunks: output(UnsafeRawBufferPointer("0\r\n\r\n"))
        case .complete: break
        }
        self.phase = .complete
    }
}
