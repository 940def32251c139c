/// Classifies the next bytes of a chunked body.
///
/// Each count is a number of bytes at the start of the input.
package enum ChunkedEvent: Equatable, Sendable {
    /// Chunk framing that needs no rewriting: forward it if the output is chunked, otherwise skip it.
    case framing(Int)
    case data(Int)
    /// A chunk-size line with extensions or leading zeros: skip it, and write a `ChunkSizeLine` if the output is
    /// chunked.
    case nonCanonicalSizeLine(Int, size: UInt64)
    /// A backend's malformed line ending or trailer: skip it, and write the corrected `line` instead if the output is chunked.
    case repaired(Int, line: [UInt8])
    /// A trailer field that must not be forwarded: skip it.
    case drop(Int)
    /// The final empty line, handled like `framing`.
    ///
    /// Any further bytes belong to the next message.
    case end(Int)
    /// The input is empty or ends mid-line: call again with more bytes appended.
    case needMore
    /// The chunked encoding is invalid and the connection cannot be reused.
    case failed(ChunkedError)
}

/// The reason a chunked body was rejected.
package enum ChunkedError: Error, Equatable, Sendable {
    /// A chunk's size is not 1 to 16 hexadecimal digits of at most 2^62, followed by CRLF or an extension.
    case malformedSize
    /// A chunk extension is not `;name`, `;name=token` or `;name="text"`.
    case malformedExtension
    /// A chunk-size line is longer than 256 bytes.
    case sizeLineTooLong
    /// A chunk's data is not followed by CRLF.
    case missingLineEnd
    case malformedTrailer(HeadParseError)
    /// The trailer section exceeds its size or count limit.
    case trailersTooLarge

    /// A description of the chunked encoding error, for logs.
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

/// Limits and forwarding policy for the trailers of a chunked body.
package struct TrailerRules: Sendable, BitwiseCopyable {
    /// The size and count limits of the trailer section.
    package var limits = HeadLimits(headerSize: 8192, headerCount: 64)
    /// Whether the receiver keeps trailers separate from headers, as HTTP/2 does, so that most trailers can be
    /// forwarded.
    package var receiverKeepsTrailersSeparate = false

    /// Creates the default trailer rules.
    package init() {}

    /// Permissive rules for converting the proxy's own chunked output to HTTP/2, whose trailers have already been checked.
    package static var forSendingOverHTTP2: TrailerRules {
        var rules = TrailerRules()
        rules.limits = HeadLimits(headerSize: 1 << 20, headerCount: 1_000)
        rules.receiverKeepsTrailersSeparate = true
        return rules
    }
}

/// Decodes a chunked body (RFC 9112, section 7.1): strictly for clients, and leniently for backends, like nginx and
/// HAProxy.
///
/// The decoder is zero-copy: events describe slices of the input, which the caller consumes in a loop. Only an
/// incomplete line must be buffered, and line lengths are bounded.
package struct ChunkedDecoder: Sendable {
    /// The maximum length of a chunk-size line in bytes, including CRLF.
    ///
    /// It is small because chunk extensions have no known use.
    package static let maxSizeLineLength = 256

    private enum State {
        /// Expecting a chunk-size line.
        ///
        /// The next state is `data`, or `trailers` after the last chunk.
        case size
        /// Inside a chunk, with the number of bytes remaining; goes to `dataEnd`.
        case data(UInt64)
        /// Expecting the CRLF after a chunk's data.
        ///
        /// The next state is `size`.
        case dataEnd
        /// Reading the trailers after the last chunk.
        ///
        /// The next state is `ended`.
        case trailers
        case ended
    }

    private var state = State.size
    private let sender: HTTPMessageSenderRole
    /// The trailer policy.
    ///
    /// Its limits count down as trailers arrive.
    package var trailerRules = TrailerRules()
    /// Whether invalid framing was tolerated, so another parser might end the body elsewhere.
    package private(set) var usedLenientParsing = false

    /// A decoder at the start of a body.
    package init(from sender: HTTPMessageSenderRole = .client) {
        self.sender = sender
    }

    /// Whether the end of the body has been reached.
    package var hasEnded: Bool { if case .ended = state { true } else { false } }

    /// Whether the decoder is in the trailer section.
    package var isInTrailers: Bool { if case .trailers = state { true } else { false } }

    /// Returns the run of at least two small chunks with which `bytes` starts, if any.
    ///
    /// The caller may consume the run without passing it to ``decodeNext(_:hopByHopNames:)``.
    package func smallChunks(in bytes: UnsafeRawBufferPointer) -> SmallChunkRun? {
        guard case .size = state else { return nil }
        let run: SmallChunkRun = SmallChunkRun(in: bytes)
        return run.chunkCount > 1 ? run : nil
    }

    /// Decodes the next slice of the body.
    ///
    /// The caller consumes the event's byte count and calls again with the rest. `hopByHopNames` lists the trailers
    /// to drop, such as those named in the Connection header (RFC 9110, section 7.6.1).
    package mutating func decodeNext(_ bytes: UnsafeRawBufferPointer, hopByHopNames: HeaderNameSet = HeaderNameSet())
        -> ChunkedEvent
    {
        if case .ended = state { return .end(0) }
        guard let base = bytes.baseAddress, bytes.count > 0 else { return .needMore }
        switch state {
        case .size: return decodeSizeLine(base, availableBytes: bytes.count)
        case .data(let left):
            let count = min(left, UInt64(bytes.count))
            state = left == count ? .dataEnd : .data(left - count)
            return .data(Int(count))
        case .dataEnd:
            guard base[octet: 0] == Octet.carriageReturn else {
                guard sender == .backend, base[octet: 0] == Octet.lineFeed else { return .failed(.missingLineEnd) }
                state = .size
                return makeRepairedLineEvent(consumedBytes: 1, repairedLine: Self.lineEnd)
            }
            guard bytes.count > 1 else { return .needMore }
            guard base[octet: 1] == Octet.lineFeed else { return .failed(.missingLineEnd) }
            state = .size
            return .framing(2)
        case .trailers: return decodeTrailerLine(base, availableBytes: bytes.count, hopByHopNames)
        case .ended: return .end(0)
        }
    }

    private mutating func decodeSizeLine(_ base: UnsafeRawPointer, availableBytes: Int) -> ChunkedEvent {
        do throws(ChunkSizeLine.ParseInterruption) {
            let line = try ChunkSizeLine.parse(
                base,
                endOffset: min(availableBytes, Self.maxSizeLineLength),
                sentBy: sender
            )
            state = line.size == 0 ? .trailers : .data(line.size)
            if line.usedLenientParsing { usedLenientParsing = true }
            return line.isCanonical ? .framing(line.length) : .nonCanonicalSizeLine(line.length, size: line.size)
        } catch {
            switch error {
            case .incomplete: return availableBytes >= Self.maxSizeLineLength ? .failed(.sizeLineTooLong) : .needMore
            case .failed(let error): return .failed(error)
            }
        }
    }

    private mutating func decodeTrailerLine(
        _ base: UnsafeRawPointer,
        availableBytes: Int,
        _ hopByHopNames: HeaderNameSet
    ) -> ChunkedEvent {
        let end = min(availableBytes, trailerRules.limits.headerSize)
        var scanner = HeadScanner(base, to: end)
        do throws(HeadScanError) {
            if try scanner.consumeEndOfHeaders() {
                state = .ended
                return .end(scanner.position)
            }
            let header = try scanner.parseHeaderLine()
            // A backend's trailer may continue on the next line (obs-fold). If it does, throw to fall back to lenient parsing.
            if sender == .backend {
                guard scanner.position < end else { throw .incomplete }
                if ByteClass.isSpaceOrTab(base[octet: scanner.position]) { throw .failed(.foldedLine) }
            }
            guard trailerRules.limits.headerCount > 0 else { return .failed(.trailersTooLarge) }
            countTrailerLineAgainstLimits(byteCount: scanner.position)
            let name = UnsafeRawBufferPointer(start: base, count: header.name.count)
            return mayForwardTrailer(name, hopByHopNames) ? .framing(scanner.position) : .drop(scanner.position)
        } catch {
            switch error {
            case .failed(let error):
                guard sender == .backend else { return .failed(.malformedTrailer(error)) }
                let bytes = UnsafeRawBufferPointer(start: base, count: end)
                return decodeLenientTrailerLine(bytes, hopByHopNames)
                    ?? eventForIncompleteTrailer(byteCount: availableBytes)
            case .incomplete: return eventForIncompleteTrailer(byteCount: availableBytes)
            }
        }
    }

    private func eventForIncompleteTrailer(byteCount: Int) -> ChunkedEvent {
        byteCount >= trailerRules.limits.headerSize ? .failed(.trailersTooLarge) : .needMore
    }

    /// Counts a trailer line of `byteCount` bytes against the trailer size and count limits.
    private mutating func countTrailerLineAgainstLimits(byteCount: Int) {
        trailerRules.limits.headerCount -= 1
        trailerRules.limits.headerSize -= byteCount
    }

    /// Whether a trailer with this name may be forwarded.
    private func mayForwardTrailer(_ name: UnsafeRawBufferPointer, _ hopByHopNames: HeaderNameSet) -> Bool {
        if hopByHopNames.contains(name) { return false }
        return trailerRules.receiverKeepsTrailersSeparate
            ? !TrailerFilter.isAlwaysForbidden(name) : TrailerFilter.mayBeForwarded(name)
    }

    /// Parses a backend's malformed trailer line; nil if it is incomplete.
    private mutating func decodeLenientTrailerLine(
        _ bytes: UnsafeRawBufferPointer,
        _ hopByHopNames: HeaderNameSet
    ) -> ChunkedEvent? {
        var lines = LenientLineReader(bytes)
        guard let line = lines.next() else { return nil }
        if line.isEmpty {
            state = .ended
            return makeRepairedLineEvent(consumedBytes: lines.position, repairedLine: Self.lineEnd)
        }
        guard trailerRules.limits.headerCount > 0 else { return .failed(.trailersTooLarge) }
        countTrailerLineAgainstLimits(byteCount: lines.position)
        guard let header = LenientlyParsedHeader(line), mayForwardTrailer(header.name, hopByHopNames) else {
            usedLenientParsing = true
            return .drop(lines.position)
        }
        var text: [UInt8] = []
        header.write(to: &text)
        return makeRepairedLineEvent(consumedBytes: lines.position, repairedLine: text)
    }

    private static let lineEnd = [Octet.carriageReturn, Octet.lineFeed]

    private mutating func makeRepairedLineEvent(consumedBytes: Int, repairedLine: [UInt8]) -> ChunkedEvent {
        usedLenientParsing = true
        return .repaired(consumedBytes, line: repairedLine)
    }
}
