import HTTPWire
import Routing

/// A replacement for part of a request head, such as a normalized path or a query without secrets.
struct RequestHeadEdit {
    let range: ByteRange
    let replacement: [UInt8]

    /// Parses an edited copy of the just-parsed head and passes it to `body`; returns nil if the copy is invalid.
    ///
    /// The original head is parsed again afterwards, unless `restoresHead` is false and `body` was called.
    func apply<Result>(
        to rawHead: UnsafeRawBufferPointer,
        of exchange: Exchange,
        restoresHead: Bool = true,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result? {
        let (parser, limits) = (exchange.parser, exchange.snapshot.settings.limitsAndTimeouts.headLimits)
        let rest = UnsafeRawBufferPointer(rebasing: rawHead[self.range.end..<parser.headLength])
        let restOffset = self.range.offset + self.replacement.count
        let length = restOffset + rest.count
        let result = withUnsafeTemporaryAllocation(byteCount: length, alignment: 1) { memory -> Result? in
            memory.copyMemory(from: UnsafeRawBufferPointer(rebasing: rawHead[..<self.range.offset]))
            UnsafeMutableRawBufferPointer(rebasing: memory[self.range.offset...]).copyBytes(from: self.replacement)
            UnsafeMutableRawBufferPointer(rebasing: memory[restOffset...]).copyMemory(from: rest)
            let head = UnsafeRawBufferPointer(rebasing: memory[..<length])
            guard case .complete = parser.parseRequest(head, limits: limits) else { return nil }
            return body(head)
        }
        if restoresHead || result == nil { _ = parser.parseRequest(rawHead, limits: limits) }
        return result
    }

    /// Calls `body` with secrets removed from the query, for logs and traces.
    static func withRedactedHead<Result>(
        _ rawHead: UnsafeRawBufferPointer,
        of exchange: Exchange,
        _ body: (UnsafeRawBufferPointer) -> Result
    ) -> Result {
        guard exchange.parser.request.hasQuery,
            let chain = exchange.snapshot.settings.filterChains.preRoutingChain,
            let names = chain.redactedQueryParameters(of: exchange.requestView(rawHead))
        else { return body(rawHead) }
        let edit = RequestHeadEdit(removingParameters: names, from: exchange.requestView(rawHead))
        return edit.apply(to: rawHead, of: exchange, body) ?? body(rawHead)
    }
}

extension RequestHeadEdit {
    /// Normalizes the path, or returns nil if that is impossible.
    init?(_ normalization: PathNormalization, of request: RequestView) {
        let path = request.parser.request.path
        var bytes = [UInt8](repeating: 0, count: path.count)
        let length = bytes.withUnsafeMutableBytes {
            normalization.normalize(path.slice(of: request.headBytes), into: $0)
        }
        guard let length else { return nil }
        bytes.removeLast(bytes.count - length)
        self.init(range: path, replacement: bytes)
    }

    /// Removes the headers that satisfy `isRemoved`, or returns nil if there are none.
    init?(removingHeadersFrom request: RequestView, where isRemoved: (UnsafeRawBufferPointer, KnownHeader) -> Bool) {
        var range: ByteRange?
        var kept: [UInt8] = []
        for index in 0..<request.parser.headerCount {
            let header: HeaderField = request.parser.header(index)
            guard isRemoved(header.name.slice(of: request.headBytes), header.knownHeader) else { continue }
            if let range { kept += request.headBytes[range.end..<header.line.offset] }
            range = ByteRange(from: range?.offset ?? header.line.offset, to: header.line.end)
        }
        guard let range else { return nil }
        self.init(range: range, replacement: kept)
    }

    /// Removes the query parameters with the given unescaped names.
    init(removingParameters names: Set<[UInt8]>, from request: RequestView) {
        let head = request.parser.request
        let rest = QueryPairs(head.query.slice(of: request.headBytes)).queryString(without: names)
        self.init(
            range: ByteRange(from: head.path.end, to: head.target.end),
            replacement: rest.isEmpty ? [] : [UInt8(ascii: "?")] + rest
        )
    }
}
