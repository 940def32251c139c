import HTTPWire

/// Tracks an HTTP/1.1 request while it is converted to frames for an HTTP/2 backend.
///
/// The parser never sees a partial head or line, because the proxy writes each one whole.
struct OutboundRequestParser {
    /// Classifies the next bytes of the message.
    enum Part {
        case head
        /// The given number of bytes at the start of the input are body data.
        case payload(Int)
        /// The given number of input bytes are chunked framing, which is not sent in HTTP/2.
        case framing(Int)
        /// A line of the trailer section, with its CRLF.
        case trailer(Int)
        /// The given number of input bytes are framing that ends the message.
        case end(Int)
        /// The input contains nothing that can be sent as HTTP/2 frames.
        case nothing
        /// The bytes are not in the HTTP/1.1 format that the proxy writes.
        case malformed
    }

    private enum State {
        /// The parser is waiting for the request head.
        ///
        /// Can transition to any other state.
        case head
        /// Inside a Content-Length body, with the number of bytes remaining.
        ///
        /// Can transition to ``finished``.
        case length(UInt64)
        /// Inside a chunked body.
        ///
        /// Can transition to ``finished``.
        case chunks(ChunkedDecoder)
        /// The stream is a tunnel, so further bytes are not parsed as HTTP.
        case tunnel
        /// The message is complete, and further bytes are ignored.
        case finished
    }

    private var state = State.head

    /// Moves past the head to a body with the given framing.
    mutating func beginBody(_ framing: OutboundBodyFraming, isTunnel: Bool) {
        switch framing {
        case _ where isTunnel: self.state = .tunnel
        case .none, .length(0): self.state = .finished
        case .length(let length): self.state = .length(length)
        case .chunked:
            var decoder = ChunkedDecoder()
            decoder.trailerRules = .forSendingOverHTTP2
            self.state = .chunks(decoder)
        }
    }

    /// Determines which part of the outbound message, such as body data or framing, `bytes` starts with.
    mutating func nextPart(in bytes: UnsafeRawBufferPointer) -> Part {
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

    private mutating func nextChunkedPart(_ bytes: UnsafeRawBufferPointer, _ initialDecoder: ChunkedDecoder) -> Part {
        var decoder = initialDecoder
        let isTrailer = decoder.isInTrailers
        let event = decoder.decodeNext(bytes)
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
