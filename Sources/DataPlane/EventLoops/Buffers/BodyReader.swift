package import HTTPWire
package import NIOCore

/// Finds the end of a message body and extracts the parts to forward to the other side.
package struct BodyReader {
    /// How the end of the body is determined.
    enum Framing {
        case none
        case length(UInt64)
        case chunked(ChunkedDecoder)
        case untilClose
        /// WebSocket frames, which are forwarded unchanged until the connection closes.
        case webSocket(WebSocketFrameTracker)
    }

    /// The framing with which an HTTP body is forwarded.
    package enum Encoding {
        /// Forward the body with its original framing.
        case asReceived
        /// Forward only the payload.
        case plain
        /// Forward the body with chunked encoding, regardless of its original framing.
        case chunked
    }

    /// The result of parsing the available bytes of a message body.
    package enum Result: Equatable {
        /// The body is complete; remaining bytes belong to what follows it.
        case complete
        /// More input is needed: all bytes were consumed, or only an incomplete line of chunked framing remains.
        case needsMore
        case failed
    }

    var framing: Framing
    /// Bytes of payload so far, framing not counted.
    package private(set) var payloadBytes: UInt64 = 0
    /// The bytes of chunked framing and trailers that the `plain` encoding has omitted so far.
    package private(set) var omittedFramingBytes: UInt64 = 0
    /// Whether the body's framing is ambiguous, so that another HTTP parser might find a different end.
    ///
    /// If so, the connection must not be reused, to prevent request smuggling.
    package private(set) var hasAmbiguousFraming = false
    /// The framing error behind a `.failed` result.
    package private(set) var chunkError: ChunkedError?

    /// Creates a reader for a request body.
    package init(_ framing: RequestFraming) {
        switch framing {
        case .none: self.framing = .none
        case .length(let length): self.framing = length == 0 ? .none : .length(length)
        case .chunked: self.framing = .chunked(ChunkedDecoder(from: .client))
        }
    }

    /// Creates a reader for a response body.
    package init(_ framing: ResponseFraming) {
        switch framing {
        case .none: self.framing = .none
        case .length(let length): self.framing = length == 0 ? .none : .length(length)
        case .chunked: self.framing = .chunked(ChunkedDecoder(from: .backend))
        case .untilClose: self.framing = .untilClose
        }
    }

    /// Returns a reader for the bytes that a WebSocket's client or server sends.
    package static func webSocketReader(fromClient: Bool) -> Self {
        var reader = Self(ResponseFraming.untilClose)
        reader.framing = .webSocket(WebSocketFrameTracker(isMasked: fromClient))
        return reader
    }

    /// Whether a WebSocket is between two frames, and its sender has not sent a Close frame.
    package var canInsertCloseFrame: Bool {
        if case .webSocket(let frames) = self.framing { frames.canInsertCloseFrame } else { false }
    }

    /// Whether the sender of a WebSocket has sent a Close frame.
    package var hasSeenCloseFrame: Bool {
        if case .webSocket(let frames) = self.framing { frames.hasSeenCloseFrame } else { false }
    }

    /// Whether the whole body was read.
    package var isComplete: Bool { if case .none = self.framing { true } else { false } }

    /// Whether the body ends when the sender closes its connection.
    package var isCloseDelimited: Bool {
        switch self.framing {
        case .untilClose, .webSocket: true
        case .none, .length, .chunked: false
        }
    }

    /// The remaining bytes of `Content-Length`, or nil with other framing.
    package var remainingContentLength: UInt64? { if case .length(let length) = self.framing { length } else { nil } }

    /// The number of upcoming payload bytes that the reader need not see.
    package var opaqueBytes: Int {
        switch self.framing {
        case .length(let left): Int(clamping: left)
        case .webSocket(let frames): Int(clamping: frames.remainingPayload)
        case .untilClose: .max
        case .none, .chunked: 0
        }
    }

    /// Counts up to ``opaqueBytes`` bytes as read.
    package mutating func skip(_ count: Int) {
        self.payloadBytes &+= UInt64(count)
        switch self.framing {
        case .length(let left): self.framing = left == count ? .none : .length(left - UInt64(count))
        case .webSocket(var frames):
            frames.skipPayload(count)
            self.framing = .webSocket(frames)
        case .none, .chunked, .untilClose: break
        }
    }

    /// Sets the rules for trailers; to be called before the body is read.
    package mutating func setTrailerRules(_ rules: TrailerRules) {
        if case .chunked(var decoder) = self.framing {
            decoder.trailerRules = rules
            self.framing = .chunked(decoder)
        }
    }

    /// Consumes as many bytes as possible and passes the slices to forward to `emit`, in order.
    ///
    /// Slices share the memory of `bytes`; only rewritten lines, and small chunks that `plain` merges, are copied.
    /// `hopByHopNames` are the trailers that must not be forwarded. The `plain` encoding cannot carry trailers, so it
    /// passes each trailer line to `emitTrailer`.
    package mutating func read(
        _ bytes: inout ByteBuffer,
        as encoding: Encoding,
        hopByHopNames: HeaderNameSet = HeaderNameSet(),
        emit: (ByteBuffer) -> Void,
        emitTrailer: (ByteBuffer) -> Void = { _ in }
    ) -> Result {
        switch self.framing {
        case .none:
            return .complete
        case .length(let left):
            let count = Int(min(left, UInt64(bytes.readableBytes)))
            if count > 0, let slice = bytes.readSlice(length: count) { emit(slice) }
            self.payloadBytes &+= UInt64(count)
            let rest = left - UInt64(count)
            self.framing = rest == 0 ? .none : .length(rest)
            return rest == 0 ? .complete : .needsMore
        case .webSocket(var frames):
            bytes.withUnsafeReadableBytes { frames.advance(over: $0) }
            self.framing = .webSocket(frames)
            fallthrough
        case .untilClose:
            let count = bytes.readableBytes
            guard count > 0, let slice = bytes.readSlice(length: count) else { return .needsMore }
            self.payloadBytes &+= UInt64(count)
            if encoding == .chunked {
                emit(Self.chunkSizeLine(UInt64(count)))
                emit(slice)
                emit(Self.lineEnd)
            } else {
                self.omittedFramingBytes &+= UInt64(ChunkSizeLine.length(forSize: UInt64(count)) + 2)
                emit(slice)
            }
            return .needsMore
        case .chunked(var decoder):
            let result = self.readChunks(
                &bytes,
                &decoder,
                stripsFraming: encoding == .plain,
                hopByHopNames: hopByHopNames,
                emit: emit,
                emitTrailer: emitTrailer
            )
            self.framing = result == .complete ? .none : .chunked(decoder)
            if decoder.usedLenientParsing { self.hasAmbiguousFraming = true }
            return result
        }
    }

    /// A fast path that copies the rest of a small body of known length if all of it has arrived.
    ///
    /// - Returns: True if the body was copied and is now complete.
    package mutating func copyRemainingBodyIfComplete(
        _ bytes: inout ByteBuffer,
        into output: inout ByteBuffer,
        maxBytes: Int
    ) -> Bool {
        guard case .length(let left) = self.framing, left <= UInt64(min(maxBytes, bytes.readableBytes)) else {
            return false
        }
        let count = Int(left)
        _ = bytes.withUnsafeReadableBytes { output.writeBytes(UnsafeRawBufferPointer(rebasing: $0[..<count])) }
        bytes.moveReaderIndex(forwardBy: count)
        self.payloadBytes &+= left
        self.framing = .none
        return true
    }

    /// The terminating chunk, used when a close-delimited body is forwarded as chunked.
    package static let lastChunk = ByteBuffer(string: "0\r\n\r\n")
    private static let lineEnd = ByteBuffer(string: "\r\n")

    /// Parses the chunks, merging adjacent unchanged bytes into one slice.
    private mutating func readChunks(
        _ bytes: inout ByteBuffer,
        _ decoder: inout ChunkedDecoder,
        stripsFraming: Bool,
        hopByHopNames: HeaderNameSet,
        emit: (ByteBuffer) -> Void,
        emitTrailer: (ByteBuffer) -> Void
    ) -> Result {
        // The first `unchanged` readable bytes have been decoded, but not emitted yet.
        var unchanged: Int = 0
        func emitUnchanged(thenSkip count: Int) {
            if unchanged > 0, let slice = bytes.readSlice(length: unchanged) { emit(slice) }
            unchanged = 0
            bytes.moveReaderIndex(forwardBy: count)
        }
        while true {
            if let run = bytes.withUnsafeReadableBytes({ decoder.smallChunks(in: .init(rebasing: $0[unchanged...])) }) {
                self.payloadBytes &+= UInt64(run.payloadLength)
                if stripsFraming { emit(self.readPayload(of: run, from: &bytes)) } else { unchanged += run.length }
            }
            let wasInTrailers = decoder.isInTrailers
            let event = bytes.withUnsafeReadableBytes { raw in
                decoder.decodeNext(UnsafeRawBufferPointer(rebasing: raw[unchanged...]), hopByHopNames: hopByHopNames)
            }
            switch event {
            case .data(let count):
                self.payloadBytes &+= UInt64(count)
                unchanged += count
            case .framing(let count) where stripsFraming:
                if wasInTrailers, let line = bytes.getSlice(at: bytes.readerIndex, length: count) { emitTrailer(line) }
                emitUnchanged(thenSkip: count)
                self.omittedFramingBytes &+= UInt64(count)
            case .framing(let count): unchanged += count
            case .nonCanonicalSizeLine(let count, let size):
                emitUnchanged(thenSkip: count)
                if stripsFraming {
                    self.omittedFramingBytes &+= UInt64(ChunkSizeLine.length(forSize: size))
                } else {
                    emit(Self.chunkSizeLine(size))
                }
            case .repaired(let count, let line):
                emitUnchanged(thenSkip: count)
                if stripsFraming {
                    self.omittedFramingBytes &+= UInt64(line.count)
                } else {
                    emit(ByteBuffer(bytes: line))
                }
                if stripsFraming, decoder.isInTrailers { emitTrailer(ByteBuffer(bytes: line)) }
            case .drop(let count): emitUnchanged(thenSkip: count)
            case .end(let count):
                if stripsFraming { self.omittedFramingBytes &+= UInt64(count) } else { unchanged += count }
                emitUnchanged(thenSkip: stripsFraming ? count : 0)
                return .complete
            case .needMore:
                emitUnchanged(thenSkip: 0)
                return .needsMore
            case .failed(let error):
                self.chunkError = error
                emitUnchanged(thenSkip: 0)
                return .failed
            }
        }
    }

    /// Consumes the small chunks at the start of `bytes`, and returns their data in one buffer.
    private mutating func readPayload(of run: SmallChunkRun, from bytes: inout ByteBuffer) -> ByteBuffer {
        var payload: ByteBuffer = ByteBufferAllocator().buffer(capacity: run.payloadLength)
        payload.writeWithUnsafeMutableBytes(minimumWritableBytes: run.payloadLength) { target in
            bytes.withUnsafeReadableBytes { run.copyPayload(from: $0, into: target) }
            return run.payloadLength
        }
        bytes.moveReaderIndex(forwardBy: run.length)
        self.omittedFramingBytes &+= UInt64(run.length - run.payloadLength)
        return payload
    }

    private static func chunkSizeLine(_ size: UInt64) -> ByteBuffer {
        var line = ByteBuffer()
        line.writeWithUnsafeMutableBytes(minimumWritableBytes: ChunkSizeLine.maxLength) {
            ChunkSizeLine.write(size, into: $0)
        }
        return line
    }
}
