import HTTPWire
import Routing

/// Temporarily substitutes an edited request head, with a normalized path or with secrets removed from the query.
///
/// Routing, authentication and the backend see only the edited head.
enum EditedRequestHead {
    /// Parses a copy of the just-parsed head with its path normalized, and passes it to `body`.
    ///
    /// The original head is parsed again afterwards, because later steps such as logging use it. Returns nil if the
    /// path cannot be normalized or the result is not a valid request.
    static func withEdit<Result>(
        _ normalization: PathNormalization,
        for exchange: Exchange,
        _ raw: UnsafeRawBufferPointer,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result? {
        let path = exchange.parser.request.path
        return self.withEdit(
            for: exchange,
            raw,
            in: path,
            write: { normalization.write(path.slice(of: raw), into: $0) },
            body
        )
    }

    /// Calls `body` with the given query parameters removed.
    ///
    /// `names` are unescaped.
    static func withEdit<Result>(
        without names: Set<[UInt8]>,
        for exchange: Exchange,
        _ raw: UnsafeRawBufferPointer,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result? {
        let request = exchange.parser.request
        let rest = QueryPairs(request.query.slice(of: raw)).queryString(without: names)
        let query = rest.isEmpty ? [] : [UInt8(ascii: "?")] + rest
        let range = ByteRange(from: request.path.end, to: request.target.end)
        return self.withEdit(
            for: exchange,
            raw,
            in: range,
            write: {
                $0.copyBytes(from: query); return query.count
            },
            body
        )
    }

    /// Calls `body` with a byte range replaced.
    ///
    /// The replacement must not be longer than the original.
    static func withEdit<Result>(
        for exchange: Exchange,
        _ raw: UnsafeRawBufferPointer,
        in range: ByteRange,
        write: (UnsafeMutableRawBufferPointer) -> Int?,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result? {
        let (parser, limits) = (exchange.parser, exchange.connection.listener.settings.headLimits)
        defer { _ = parser.parseRequest(raw, limits: limits) }
        return self.withEditWithoutRestoring(for: exchange, raw, in: range, write: write, body)
    }

    /// Calls `body` with a byte range replaced, without parsing the original head again afterwards.
    static func withEditWithoutRestoring<Result>(
        for exchange: Exchange,
        _ raw: UnsafeRawBufferPointer,
        in range: ByteRange,
        write: (UnsafeMutableRawBufferPointer) -> Int?,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result? {
        let parser = exchange.parser
        let limits = exchange.connection.listener.settings.headLimits
        return withUnsafeTemporaryAllocation(byteCount: parser.headLength, alignment: 1) { memory -> Result? in
            guard let length = self.copy(raw[..<parser.headLength], to: memory, in: range, write: write) else {
                return nil
            }
            let head = UnsafeRawBufferPointer(rebasing: memory[..<length])
            guard case .complete = parser.parseRequest(head, limits: limits) else { return nil }
            return body(head)
        }
    }

    /// Copies the head with a range replaced, and returns the new length.
    ///
    /// The replacement must fit in the range.
    private static func copy(
        _ head: Slice<UnsafeRawBufferPointer>,
        to memory: UnsafeMutableRawBufferPointer,
        in range: ByteRange,
        write: (UnsafeMutableRawBufferPointer) -> Int?
    ) -> Int? {
        let rest = UnsafeRawBufferPointer(rebasing: head[range.end...])
        memory.copyMemory(from: UnsafeRawBufferPointer(rebasing: head[..<range.offset]))
        let written = UnsafeMutableRawBufferPointer(rebasing: memory[range.offset...])
        guard let length = write(written) else { return nil }
        UnsafeMutableRawBufferPointer(rebasing: written[length...]).copyMemory(from: rest)
        return range.offset + length + rest.count
    }
}
