/// What the next bytes of a chunked body are; every count is a number of bytes at the start of those handed in.
package enum ChunkedEvent: Equatable, Sendable {
    /// Framing in canonical form: forward it as it is to a receiver of chunks, skip it for any other.
    case framing(Int)
    case data(Int)
    /// A chunk-size line with extensions or needless zeros: skip it, and write `ChunkSizeLine` in its place for a receiver
    /// of chunks.
    case replaced(Int, size: UInt64)
    /// A line end or a trailer of a backend that breaks a rule: skip it, and write `line` in its place for a receiver of chunks.
    case mended(Int, line: [UInt8])
    /// A trailer field that must not be forwarded: skip it.
    case drop(Int)
    /// The empty line that ends the body: as `framing`. What follows it belongs to the next message.
    case end(Int)
    /// A line is incomplete, or nothing is there: come again with the same bytes and more.
    case needMore
    /// Not a chunked body; the connection cannot be used any more.
    case failed(ChunkedError)
}

/// Why a chunked body was refused.
package enum ChunkedError: Error, Equatable, Sendable {
    /// A chunk's size is not 1 to 16 hexadecimal digits of at most 2^62, followed by CRLF or an extension.
    case malformedSize
    /// A chunk extension is not `;name`, `;name=token` or `;name="text"`.
    case malformedExtension
    /// A chunk-size line is longer than 256 bytes.
    case sizeLineTooLong
    /// A chunk's data is not followed by CRLF.
    case missingLineEnd
    case malformedTrailer(HeadError)
    /// The trailer section is longer than its limit or has more fields.
    case trailersTooLarge

    /// The reason in words, for logs.
    package var reason: StaticString {
        switch self {
        case .malformedSize: "a chunk size is malformed"
        case .malformedExtension: "a chunk extension is malformed"
        case .sizeLineTooLong: "a chunk-size line is too long"
        case .missingLineEnd: "no CRLF after the data of a chunk"
        case .malformedTrailer(let error): error.reason
        case .trailersTooLarge: "the trailer section is too large"
        }
    }
}

/// What becomes of a chunked body's trailer section.
package struct TrailerRules: Sendable, BitwiseCopyable {
    /// How long the section may be.
    package var limits = HeadLimits(headerSize: 8192, headerFields: 64)
    /// Whether no receiver takes a trailer for a field of the head, as it is in HTTP/2: then each may go on.
    package var areApart = false

    /// The rules for a section that nothing is known about.
    package init() {}

    /// The rules for one that has come through a node and goes on in HTTP/2.
    package static var written: TrailerRules {
        var rules = TrailerRules()
        rules.limits = HeadLimits(headerSize: 1 << 20, headerFields: 1_000)
        rules.areApart = true
        return rules
    }
}

/// Finds its way through a chunked body by RFC 9112, section 7.1: strictly through a client's, and through a backend's as nginx
/// and HAProxy do.
///
/// It copies nothing: it names slices of the bytes handed in. The caller loops, consumes what each event names, and keeps
/// the rest; only a line that is incomplete need be kept, and lines have limits.
package struct ChunkedDecoder: Sendable {
    /// The longest chunk-size line, its CRLF included, in bytes: extensions have no known use.
    package static let sizeLineMax = 256

    private enum State {
        /// Before a chunk-size line; goes to `data`, or to `trailers` after the last chunk.
        case size
        /// Within a chunk, so many bytes before its end; goes to `dataEnd`.
        case data(UInt64)
        /// Before the CRLF behind a chunk's data; goes to `size`.
        case dataEnd
        /// Behind the last chunk; goes to `ended`.
        case trailers
        case ended
    }

    private var state = State.size
    private let sender: Sender
    /// What becomes of trailers; once some have come, the limits in it are what is left of them.
    package var trailers = TrailerRules()
    /// Whether another reader might have found another end of the body.
    package private(set) var isLoose = false

    /// A decoder at the start of a body.
    package init(from sender: Sender = .client) {
        self.sender = sender
    }

    /// Whether the end of the body was met.
    package var hasEnded: Bool { if case .ended = state { true } else { false } }

    /// Whether what comes next is a line of the trailer section, or its end.
    package var isInTrailers: Bool { if case .trailers = state { true } else { false } }

    /// Names the next slice of the body.
    ///
    /// The caller consumes as many bytes as the event says, and calls again with what follows.
    ///
    /// `hopNames`: Names of trailers that end with this hop, such as those in the head's Connection field (RFC 9110, section
    /// 7.6.1).
    package mutating func next(_ bytes: UnsafeRawBufferPointer, hopNames: FieldNames = FieldNames()) -> ChunkedEvent {
        if case .ended = state { return .end(0) }
        guard let base = bytes.baseAddress, bytes.count > 0 else { return .needMore }
        switch state {
        case .size: return sizeLine(base, bytes.count)
        case .data(let left):
            let count = min(left, UInt64(bytes.count))
            state = left == count ? .dataEnd : .data(left - count)
            return .data(Int(count))
        case .dataEnd:
            guard base[octet: 0] == Octet.carriageReturn else {
                guard sender == .backend, base[octet: 0] == Octet.lineFeed else { return .failed(.missingLineEnd) }
                state = .size
                return mended(1, Self.lineEnd)
            }
            guard bytes.count > 1 else { return .needMore }
            guard base[octet: 1] == Octet.lineFeed else { return .failed(.missingLineEnd) }
            state = .size
            return .framing(2)
        case .trailers: return trailerLine(base, bytes.count, hopNames)
        case .ended: return .end(0)
        }
    }

    private mutating func sizeLine(_ base: UnsafeRawPointer, _ count: Int) -> ChunkedEvent {
        do throws(ChunkSizeLine.Stop) {
            let line = try ChunkSizeLine.parse(base, to: min(count, Self.sizeLineMax), from: sender)
            state = line.size == 0 ? .trailers : .data(line.size)
            if line.isLoose { isLoose = true }
            return line.isCanonical ? .framing(line.length) : .replaced(line.length, size: line.size)
        } catch {
            switch error {
            case .incomplete: return count >= Self.sizeLineMax ? .failed(.sizeLineTooLong) : .needMore
            case .failed(let error): return .failed(error)
            }
        }
    }

    private mutating func trailerLine(
        _ base: UnsafeRawPointer,
        _ count: Int,
        _ hopNames: FieldNames
    ) -> ChunkedEvent {
        let end = min(count, trailers.limits.headerSize)
        var scanner = HeadScanner(base, to: end)
        do throws(HeadStop) {
            if try scanner.sectionEnd() {
                state = .ended
                return .end(scanner.position)
            }
            let field = try scanner.fieldLine()
            // Whether a backend goes on with it in the next line.
            if sender == .backend {
                guard scanner.position < end else { throw .incomplete }
                if ByteClass.isBlank(base[octet: scanner.position]) { throw .failed(.foldedLine) }
            }
            guard trailers.limits.headerFields > 0 else { return .failed(.trailersTooLarge) }
            take(scanner.position)
            let name = UnsafeRawBufferPointer(start: base, count: field.name.count)
            return mayPass(name, hopNames) ? .framing(scanner.position) : .drop(scanner.position)
        } catch {
            switch error {
            case .failed(let error):
                guard sender == .backend else { return .failed(.malformedTrailer(error)) }
                let bytes = UnsafeRawBufferPointer(start: base, count: end)
                return looseTrailerLine(bytes, hopNames) ?? incompleteTrailer(count)
            case .incomplete: return incompleteTrailer(count)
            }
        }
    }

    private func incompleteTrailer(_ count: Int) -> ChunkedEvent {
        count >= trailers.limits.headerSize ? .failed(.trailersTooLarge) : .needMore
    }

    /// Counts a line of so many bytes.
    private mutating func take(_ count: Int) {
        trailers.limits.headerFields -= 1
        trailers.limits.headerSize -= count
    }

    /// Whether a trailer of the given name goes on.
    private func mayPass(_ name: UnsafeRawBufferPointer, _ hopNames: FieldNames) -> Bool {
        if hopNames.contains(name) { return false }
        return trailers.areApart ? !TrailerField.belongsToConnection(name) : TrailerField.mayBeForwarded(name)
    }

    /// Reads a line of a backend that breaks a rule; nil when it is not all there.
    private mutating func looseTrailerLine(
        _ bytes: UnsafeRawBufferPointer,
        _ hopNames: FieldNames
    ) -> ChunkedEvent? {
        var lines = LooseLines(bytes)
        guard let line = lines.next() else { return nil }
        if line.isEmpty {
            state = .ended
            return mended(lines.position, Self.lineEnd)
        }
        guard trailers.limits.headerFields > 0 else { return .failed(.trailersTooLarge) }
        take(lines.position)
        guard let field = LooseField(line), mayPass(field.name, hopNames) else {
            isLoose = true
            return .drop(lines.position)
        }
        var text: [UInt8] = []
        field.write(to: &text)
        return mended(lines.position, text)
    }

    private static let lineEnd = [Octet.carriageReturn, Octet.lineFeed]

    private mutating func mended(_ count: Int, _ line: [UInt8]) -> ChunkedEvent {
        isLoose = true
        return .mended(count, line: line)
    }
}
