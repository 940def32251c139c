import Base

/// Parses the PROXY v1 text line, such as `PROXY TCP4 192.0.2.1 192.0.2.2 1000 80`.
///
/// Its fields are separated by single spaces, it ends in CRLF, and it is at most 107 bytes long.
extension ProxyProtocolHeader {
    private static let maxV1LineLength = 107

    static func parseV1Line(_ bytes: UnsafeRawBufferPointer) -> ParseResult {
        let start = Array("PROXY ".utf8)
        guard bytes.prefix(start.count).elementsEqual(start.prefix(bytes.count)) else { return .failed(.noHeader) }
        let unknown = Array("PROXY UNKNOWN".utf8)
        if bytes.count > unknown.count, bytes.prefix(unknown.count).elementsEqual(unknown),
            !ByteClass.isTokenByte(bytes[unknown.count])
        {
            return parseUnknownProtocolLine(bytes, from: unknown.count)
        }
        guard let end = bytes.prefix(maxV1LineLength).firstIndex(of: Octet.lineFeed) else {
            return bytes.count >= maxV1LineLength ? .failed(.tooLong) : .incomplete
        }
        // A PROXY v1 header is printable ASCII followed by CRLF.
        guard end > start.count, bytes[end - 1] == Octet.carriageReturn,
            bytes[..<(end - 1)].allSatisfy({ (0x20...0x7E).contains($0) })
        else { return .failed(.malformedLine) }
        let words = bytes[start.count..<(end - 1)].split(separator: Octet.space, omittingEmptySubsequences: false)
        guard let header = parseV1Fields(of: words) else { return .failed(.malformedLine) }
        return .complete(header, length: end + 1)
    }

    /// Parses a `PROXY UNKNOWN` line, ignoring everything up to the first CRLF.
    private static func parseUnknownProtocolLine(_ bytes: UnsafeRawBufferPointer, from start: Int) -> ParseResult {
        for end in (start + 1)..<max(start + 1, min(bytes.count, maxV1LineLength))
        where bytes[end] == Octet.lineFeed && bytes[end - 1] == Octet.carriageReturn {
            return .complete(ProxyProtocolHeader(endpoints: nil), length: end + 1)
        }
        return bytes.count >= maxV1LineLength ? .failed(.tooLong) : .incomplete
    }

    private static func parseV1Fields(of words: [Slice<UnsafeRawBufferPointer>]) -> ProxyProtocolHeader? {
        let isV4 = words[0].elementsEqual("TCP4".utf8)
        guard words.count == 5, isV4 || words[0].elementsEqual("TCP6".utf8),
            let source = parseAddress(words[1], isV4: isV4), let destination = parseAddress(words[2], isV4: isV4),
            let sourcePort = parsePort(words[3]), let destinationPort = parsePort(words[4])
        else { return nil }
        return ProxyProtocolHeader(
            endpoints: AddressPair(
                source: AddressAndPort(source, port: sourcePort),
                destination: AddressAndPort(destination, port: destinationPort)
            )
        )
    }

    /// Parses an IP address of a PROXY v1 line.
    ///
    /// TCP4 requires dotted IPv4; TCP6 also allows an IPv4-mapped address.
    private static func parseAddress(_ word: Slice<UnsafeRawBufferPointer>, isV4: Bool) -> IPAddress? {
        guard word.contains(Octet.colon) != isV4 else { return nil }
        return IPAddress(text: UnsafeRawBufferPointer(rebasing: word))
    }

    private static func parsePort(_ word: Slice<UnsafeRawBufferPointer>) -> UInt16? {
        guard (1...5).contains(word.count), word.allSatisfy({ ByteClass.isDigit($0) }),
            word.count == 1 || word.first != Octet.zero
        else { return nil }
        return UInt16(exactly: word.reduce(0) { $0 * 10 + Int($1 - Octet.zero) })
    }
}
