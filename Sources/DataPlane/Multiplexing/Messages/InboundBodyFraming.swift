import HTTPWire

/// The HTTP/1.1 framing applied to a body that arrives in DATA frames.
enum InboundBodyFraming: Equatable {
    case none
    /// Content-Length is known, and this many bytes remain.
    case length(UInt64)
    /// Chunked encoding: each buffer of received body data becomes one chunk.
    ///
    /// `remaining` is the rest of a Content-Length that is checked but not forwarded.
    case chunked(remaining: UInt64?)
    /// The stream is a tunnel, such as a WebSocket, whose bytes are forwarded unchanged.
    case tunnel

    /// Whether all announced bytes have arrived, or there is no body.
    var isComplete: Bool { self == .none || self == .length(0) }

    /// Forwards body data.
    ///
    /// Throws if it exceeds Content-Length.
    mutating func append(_ data: UnsafeRawBufferPointer, to delegate: any MultiplexedHTTPStreamDelegate)
        throws(HeaderSectionError)
    {
        switch self {
        case .none: throw .malformedLength
        case .length(let left):
            guard left >= UInt64(data.count) else { throw .malformedLength }
            self = .length(left - UInt64(data.count))
            delegate.bufferInbound(data)
        case .tunnel: delegate.bufferInbound(data)
        case .chunked(let left):
            if let left {
                guard left >= UInt64(data.count) else { throw .malformedLength }
                self = .chunked(remaining: left - UInt64(data.count))
            }
            withUnsafeTemporaryAllocation(byteCount: ChunkSizeLine.maxLength, alignment: 1) { line in
                let count = ChunkSizeLine.write(UInt64(data.count), into: line)
                delegate.bufferInbound(UnsafeRawBufferPointer(rebasing: line[..<count]))
            }
            delegate.bufferInbound(data)
            delegate.bufferInbound(UnsafeRawBufferPointer("\r\n"))
        }
    }

    /// Ends the body.
    ///
    /// Throws if it is shorter than Content-Length.
    ///
    /// Serialized `trailers` are dropped unless the body is chunked, because HTTP/1.1 has no other way to send them.
    mutating func end(trailers: UnsafeRawBufferPointer?, to delegate: any MultiplexedHTTPStreamDelegate)
        throws(HeaderSectionError)
    {
        let framing = self
        self = .none
        if case .length(let left) = framing, left > 0 { throw .malformedLength }
        // A tunnel carries nothing but data (RFC 9113 section 8.5).
        guard framing != .tunnel || trailers == nil else { throw .sectionInTunnel }
        guard case .chunked(let left) = framing else { return }
        guard left ?? 0 == 0 else { throw .malformedLength }
        delegate.bufferInbound(UnsafeRawBufferPointer("0\r\n"))
        if let trailers { delegate.bufferInbound(trailers) }
        delegate.bufferInbound(UnsafeRawBufferPointer("\r\n"))
    }
}
