import HTTPWire

/// Tracks an outbound HTTP/1.1 message while it is converted to frames.
///
/// Heads and lines are never split, because the proxy writes them whole.
struct OutboundMessageParser {
    /// Classifies the next bytes of the message.
    enum Part {
        case head
        /// This many bytes of the body.
        case payload(Int)
        /// This many bytes of chunked framing, which HTTP/2 does not have.
        case framing(Int)
        /// A line of the trailer section, with its CRLF.
        case trailer(Int)
        /// This many bytes of framing, after which the message is complete.
        case end(Int)
        /// The input has no bytes that can be converted to frames.
        case nothing
        /// The bytes are not HTTP/1.1 as the proxy serializes it.
        case malformed
    }

    private enum State {
        /// Expecting a message head.
        ///
        /// Any other state can follow.
        case head
        /// This many body bytes remain.
        ///
        /// Can transition to ``finished``.
        case length(UInt64)
        /// Inside a chunked body.
        ///
        /// Can transition to ``finished``.
        case chunks(ChunkedDecoder)
        /// All further bytes belong to another protocol.
        case tunnel
        /// The message is complete, and further bytes are ignored.
        case finished
    }

    private var state = State.head

    /// Moves past the head to a body with the given framing.
    mutating func beginBody(_ framing: OutboundHead.Framing, isTunnel: Bool) {
        switch framing {
        case _ where isTunnel: self.state = .tunnel
        case .none, .length(0): self.state = .finished
        case .length(let length): self.state = .length(length)
        case .chunked:
            var decoder = ChunkedDecoder()
            decoder.trailers = .http2Output
            self.state = .chunks(decoder)
        }
    }

    /// Marks the message as complete.
    mutating func end() { self.state = .finished }

    /// Classifies the start of `bytes`.
    mutating func next(_ bytes: UnsafeRawBufferPointer) -> Part {
        switch self.state {
        case .head: return bytes.isEmpty ? .nothing : .head
        case .length(0):
            self.state = .finished
            return .end(0)
        case .length(let left):
            let count = Int(min(left, UInt64(bytes.count)))
            self.state = .length(left - UInt64(count))
            return count == 0 ? .nothing : .payload(count)
        case .chunks(let decoder): return self.nextChunkedPart(bytes, decoder)
        case .tunnel: return bytes.isEmpty ? .nothing : .payload(bytes.count)
        case .finished: return .nothing
        }
    }

    private mutating func nextChunkedPart(_ bytes: UnsafeRawBufferPointer, _ start: ChunkedDecoder) -> Part {
        var decoder = start
        let isTrailer = decoder.isInTrailers
        let event = decoder.next(bytes)
        self.state = .chunks(decoder)
        switch event {
        case .data(let count): return .payload(count)
        case .framing(let count): return isTrailer ? .trailer(count) : .framing(count)
        case .nonCanonicalSizeLine(let count, _), .repaired(let count, _), .drop(let count): return .framing(count)
        case .end(let count):
            self.state = .finished
            return .end(count)
        case .needMore: return bytes.isEmpty ? .nothing : .malformed
        case .failed: return .malformed
        }
    }
}
