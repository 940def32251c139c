import HTTPWire

/// How a body that arrives in DATA frames is framed when it is forwarded as HTTP/1.1.
enum FramedBody: Equatable {
    case none
    /// The length was announced, and this many bytes are still to come; they need no framing.
    case length(UInt64)
    /// Each piece that arrives becomes a chunk.
    case chunked
    /// The bytes belong to another protocol, and are forwarded unchanged.
    case tunnel

    /// Whether all announced bytes have arrived, or there is no body.
    var isWhole: Bool { self == .none || self == .length(0) }

    /// Forwards a piece; throws when the body is longer than announced.
    mutating func append(_ data: UnsafeRawBufferPointer, to user: any MessageStreamUser) throws(SectionFault) {
        switch self {
        case .none: throw .malformedLength
        case .length(let left):
            guard left >= UInt64(data.count) else { throw .malformedLength }
            self = .length(left - UInt64(data.count))
            user.keep(data)
        case .tunnel: user.keep(data)
        case .chunked:
            withUnsafeTemporaryAllocation(byteCount: ChunkSizeLine.lengthMax, alignment: 1) { line in
                let count = ChunkSizeLine.write(UInt64(data.count), into: line)
                user.keep(UnsafeRawBufferPointer(rebasing: line[..<count]))
            }
            user.keep(data)
            user.keep(UnsafeRawBufferPointer("\r\n"))
        }
    }

    /// Forwards the body's end; throws when the body is shorter than announced.
    ///
    /// `trailers`: The lines of the trailer section; nil for none. HTTP/1.1 has trailers only after a chunked body, so they are
    /// left out after any other.
    mutating func end(trailers: UnsafeRawBufferPointer?, to user: any MessageStreamUser) throws(SectionFault) {
        let framing = self
        self = .none
        if case .length(let left) = framing, left > 0 { throw .malformedLength }
        // A tunnel carries nothing but data (RFC 9113 section 8.5).
        guard framing != .tunnel || trailers == nil else { throw .sectionInTunnel }
        guard framing == .chunked else { return }
        user.keep(UnsafeRawBufferPointer("0\r\n"))
        if let trailers { user.keep(trailers) }
        user.keep(UnsafeRawBufferPointer("\r\n"))
    }
}
