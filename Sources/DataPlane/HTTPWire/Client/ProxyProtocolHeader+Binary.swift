import Base

/// Parses the binary PROXY v2 header: signature, version and command, family and protocol, length, addresses and TLVs.
extension ProxyProtocolHeader {
    private static let v2FixedHeaderLength = 16

    static func parseV2Binary(_ bytes: UnsafeRawBufferPointer) -> ParseResult {
        guard bytes.prefix(v2Signature.count).elementsEqual(v2Signature.prefix(bytes.count)) else {
            return .failed(.noHeader)
        }
        if bytes.count > 12, bytes[12] != 0x20, bytes[12] != 0x21 { return .failed(.unknownKind) }
        guard bytes.count >= v2FixedHeaderLength else { return .incomplete }
        let length = v2FixedHeaderLength + (Int(bytes[14]) << 8 | Int(bytes[15]))
        // LOCAL: the load balancer's own connection, such as a health check. The rest is ignored.
        let isLocal = bytes[12] == 0x20
        let family = bytes[13] >> 4
        if !isLocal {
            guard family <= 3, bytes[13] & 0x0F <= 2 else { return .failed(.unknownKind) }
            guard length - v2FixedHeaderLength >= addressBlockLength(forFamily: family) else {
                return .failed(.tooShort)
            }
        }
        guard bytes.count >= length else { return .incomplete }
        guard !isLocal else { return .complete(ProxyProtocolHeader(endpoints: nil), length: length) }
        let isTCP = bytes[13] == 0x11 || bytes[13] == 0x21
        var header = ProxyProtocolHeader(
            endpoints: isTCP ? parseAddressPair(bytes, addressLength: family == 1 ? 4 : 16) : nil
        )
        header.parseTLVs(
            UnsafeRawBufferPointer(
                rebasing: bytes[(v2FixedHeaderLength + addressBlockLength(forFamily: family))..<length]
            )
        )
        return .complete(header, length: length)
    }

    /// Parses the TLVs that describe the client's connection, skipping unknown and malformed ones.
    private mutating func parseTLVs(_ bytes: UnsafeRawBufferPointer) {
        var start = 0
        while start + 3 <= bytes.count {
            let end = start + 3 + (Int(bytes[start + 1]) << 8 | Int(bytes[start + 2]))
            guard end <= bytes.count else { return }
            let value = bytes[(start + 3)..<end]
            switch bytes[start] {
            case 0x01: applicationProtocol = Self.printableString(value)
            case 0x02: authority = Self.parseHost(value)
            // In the SSL TLV, the lowest flag bit (PP2_CLIENT_SSL) says that the client used TLS.
            case 0x20: if let flags = value.first { clientUsedTLS = flags & 1 != 0 }
            default: break
            }
            start = end
        }
    }

    /// Parses a TLV value as a lowercase host name without a port; nil if it is invalid.
    private static func parseHost(_ value: Slice<UnsafeRawBufferPointer>) -> String? {
        let name = UnsafeRawBufferPointer(rebasing: value)
        guard let base = name.baseAddress, (1...255).contains(name.count),
            HostAndPortValidator.hostEnd(base, from: 0, to: name.count) == name.count
        else { return nil }
        return String(decoding: name, as: UTF8.self).lowercased()
    }

    /// Decodes a TLV value as a string; nil unless it consists of visible ASCII.
    private static func printableString(_ value: Slice<UnsafeRawBufferPointer>) -> String? {
        guard (1...255).contains(value.count), value.allSatisfy({ (0x21...0x7E).contains($0) }) else { return nil }
        return String(decoding: value, as: UTF8.self)
    }

    /// The size of the address block for a family: unspecified, IPv4, IPv6 or Unix.
    private static func addressBlockLength(forFamily family: UInt8) -> Int {
        switch family {
        case 1: 12
        case 2: 36
        case 3: 216
        default: 0
        }
    }

    private static func parseAddressPair(_ bytes: UnsafeRawBufferPointer, addressLength: Int) -> AddressPair? {
        func part(_ start: Int, _ count: Int) -> UnsafeRawBufferPointer {
            UnsafeRawBufferPointer(
                rebasing: bytes[(v2FixedHeaderLength + start)..<(v2FixedHeaderLength + start + count)]
            )
        }
        func port(_ start: Int) -> UInt16 { part(start, 2).reduce(0) { $0 << 8 | UInt16($1) } }
        guard let source = IPAddress(bytes: part(0, addressLength)),
            let destination = IPAddress(bytes: part(addressLength, addressLength))
        else { return nil }
        return AddressPair(
            source: AddressAndPort(source, port: port(2 * addressLength)),
            destination: AddressAndPort(destination, port: port(2 * addressLength + 2))
        )
    }
}
