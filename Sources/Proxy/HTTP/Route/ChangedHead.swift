import HTTPWire
import Routing

/// The client's head with its path in another spelling, or without secrets in its query: what decides by the request, and its backend,
/// see only that.
enum ChangedHead {
    /// Writes that head with another path, and calls a closure with it while the exchange's parser has it.
    ///
    /// Afterwards the parser has the client's own again, since what comes next, such as the log, is about that.
    ///
    /// - Parameters:
    ///   - spelling: How the path is written.
    ///   - exchange: The exchange, whose parser has just parsed the client's head.
    ///   - raw: The client's head.
    ///   - body: Called with the other one.
    /// - Returns: What the closure returns; nil where there is no such path, or no valid request with it.
    static func use<Result>(
        _ spelling: PathSpelling,
        for exchange: Exchange,
        _ raw: UnsafeRawBufferPointer,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result? {
        let path = exchange.parser.request.path
        return self.use(for: exchange, raw, in: path, write: { spelling.write(path.slice(of: raw), into: $0) }, body)
    }

    /// The same without some parameters of the query, whose names are given without escapes.
    static func use<Result>(
        without names: Set<[UInt8]>,
        for exchange: Exchange,
        _ raw: UnsafeRawBufferPointer,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result? {
        let request = exchange.parser.request
        let rest = QueryPairs(request.query.slice(of: raw)).text(without: names)
        let query = rest.isEmpty ? [] : [UInt8(ascii: "?")] + rest
        let place = ByteRange(from: request.path.end, to: request.target.end)
        return self.use(
            for: exchange,
            raw,
            in: place,
            write: {
                $0.copyBytes(from: query); return query.count
            },
            body
        )
    }

    /// The same with another text in any place, which is no longer than the one before.
    static func use<Result>(
        for exchange: Exchange,
        _ raw: UnsafeRawBufferPointer,
        in place: ByteRange,
        write: (UnsafeMutableRawBufferPointer) -> Int?,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result? {
        let (parser, limits) = (exchange.parser, exchange.connection.listener.settings.headLimits)
        defer { _ = parser.parseRequest(raw, limits: limits) }
        return self.useWithoutRestoring(for: exchange, raw, in: place, write: write, body)
    }

    /// The same where nothing looks at the client's own head afterwards, so that it is not parsed again.
    static func useWithoutRestoring<Result>(
        for exchange: Exchange,
        _ raw: UnsafeRawBufferPointer,
        in place: ByteRange,
        write: (UnsafeMutableRawBufferPointer) -> Int?,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result? {
        let parser = exchange.parser
        let limits = exchange.connection.listener.settings.headLimits
        return withUnsafeTemporaryAllocation(byteCount: parser.headLength, alignment: 1) { memory -> Result? in
            guard let length = self.copy(raw[..<parser.headLength], to: memory, in: place, write: write) else {
                return nil
            }
            let head = UnsafeRawBufferPointer(rebasing: memory[..<length])
            guard case .complete = parser.parseRequest(head, limits: limits) else { return nil }
            return body(head)
        }
    }

    /// Copies the head with another text in a place of it, which is no longer than the client's; returns the length of all.
    private static func copy(
        _ head: Slice<UnsafeRawBufferPointer>,
        to memory: UnsafeMutableRawBufferPointer,
        in place: ByteRange,
        write: (UnsafeMutableRawBufferPointer) -> Int?
    ) -> Int? {
        let rest = UnsafeRawBufferPointer(rebasing: head[place.end...])
        memory.copyMemory(from: UnsafeRawBufferPointer(rebasing: head[..<place.offset]))
        let written = UnsafeMutableRawBufferPointer(rebasing: memory[place.offset...])
        guard let length = write(written) else { return nil }
        UnsafeMutableRawBufferPointer(rebasing: written[length...]).copyMemory(from: rest)
        return place.offset + length + rest.count
    }
}
