/// An IP address without a port or scope.
///
/// IPv4 is stored in its IPv6-mapped form (RFC 4291 section 2.5.5.2), so a client has the same address on IPv4 and
/// dual-stack sockets.
package struct IPAddress: Hashable, Sendable, BitwiseCopyable {
    /// The first eight bytes of the 16-byte IPv6 form, big-endian.
    package let high: UInt64
    /// The last eight bytes of the 16-byte IPv6 form, big-endian.
    package let low: UInt64

    /// The low half of the IPv4-mapped prefix `::ffff:0.0.0.0`.
    private static let ipv4MappedPrefixLowBits: UInt64 = 0xFFFF << 32

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// Creates an IPv4 address from an integer whose highest byte is the first octet.
    package init(v4: UInt32) {
        self.init(high: 0, low: Self.ipv4MappedPrefixLowBits | UInt64(v4))
    }

    /// Creates an address from 4 or 16 bytes in network order; nil for any other length.
    package init?(bytes: UnsafeRawBufferPointer) {
        switch bytes.count {
        case 4:
            self.init(v4: bytes.reduce(0) { $0 << 8 | UInt32($1) })
        case 16:
            let high = bytes[..<8].reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
            self.init(high: high, low: bytes[8...].reduce(UInt64(0)) { $0 << 8 | UInt64($1) })
        default:
            return nil
        }
    }

    package var isIPv4: Bool { high == 0 && low >> 32 == 0xFFFF }

    /// Whether the address is in `127.0.0.0/8` or is `::1`.
    package var isLoopback: Bool { self.isIPv4 ? self.v4 >> 24 == 127 : self.high == 0 && self.low == 1 }

    /// Whether the address is `0.0.0.0` or `::`.
    package var isWildcard: Bool { self.isIPv4 ? self.v4 == 0 : self.high == 0 && self.low == 0 }

    /// The IPv4 address with its first octet in the high bits; meaningless for IPv6.
    package var v4: UInt32 { UInt32(truncatingIfNeeded: low) }

    /// The bytes in network order: 4 for IPv4, or 16 for IPv6 or if `asIPv6` is set.
    package func bytes(asIPv6: Bool = false) -> [UInt8] {
        if isIPv4, !asIPv6 { return (0..<4).map { UInt8(truncatingIfNeeded: v4 >> (24 - 8 * $0)) } }
        return [high, low].flatMap { half in (0..<8).map { UInt8(truncatingIfNeeded: half >> (56 - 8 * $0)) } }
    }
}

extension IPAddress {
    /// The address or IPv6 /64 network that counts as one client, since ISPs give each IPv6 customer at least a /64.
    package var clientNetwork: IPAddress { self.clientPrefixLength == 64 ? IPAddress(high: self.high, low: 0) : self }

    /// The prefix length of ``clientNetwork``.
    package var clientPrefixLength: Int {
        if self.isIPv4 { return 32 }
        // Use the full address for NAT64 (RFC 6052, RFC 8215), Teredo and link-local addresses, where unrelated clients
        // share a /64.
        return switch self.high >> 32 {
        case 0x0064_FF9B, 0x2001_0000, 0xFE80_0000: 128
        default: 64
        }
    }
}
