import HTTPWire

/// A response head for an HTTP/2 or HTTP/3 client, whose headers are in an ``OutboundHeaderList``.
struct OutboundResponseHead {
    /// The position of the status code in a status line.
    private static var statusRange: Range<Int> { 9..<12 }

    let status: Int
    private(set) var framing: OutboundBodyFraming = .none
    /// The head's length in bytes, including the empty line.
    private(set) var length: Int = 0

    /// Lists the headers of the head at the start of `bytes`; nil if it is malformed.
    ///
    /// `parsedHeaders` locates the first headers of a final response. Only the lines after them, which the proxy has
    /// added, are split into name and value.
    init?(_ bytes: UnsafeRawBufferPointer, parsedHeaders: UnsafeBufferPointer<HeaderField>, to list: OutboundHeaderList)
    {
        guard bytes.count >= Self.statusRange.upperBound else { return nil }
        let digits: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: bytes[Self.statusRange])
        guard digits.allSatisfy({ $0 &- 0x30 < 10 }) else { return nil }
        self.status = digits.reduce(0) { $0 &* 10 &+ Int($1 &- 0x30) }
        list.clear(reserving: 1)
        list.set(0, UnsafeRawBufferPointer(":status"), digits)
        var lines: CRLFLineReader = CRLFLineReader(bytes)
        if self.status >= 200, let end = parsedHeaders.last?.line.end {
            guard end < bytes.count else { return nil }
            for header in parsedHeaders {
                assert(bytes[header.name.end] == UInt8(ascii: ":"), "the head has changed since it was parsed")
                let (name, value) = (header.name.slice(of: bytes), header.value.slice(of: bytes))
                list.addUnlessHopByHop(header.knownHeader, name, value, framing: &self.framing)
            }
            lines = CRLFLineReader(bytes, from: end)
        } else {
            _ = lines.next()
        }
        while let line = lines.next() {
            guard !line.isEmpty else {
                self.length = lines.position
                return
            }
            guard let header = SerializedHeader(line) else { return nil }
            list.addUnlessHopByHop(KnownHeader(header.name), header.name, header.value, framing: &self.framing)
        }
        return nil
    }
}
