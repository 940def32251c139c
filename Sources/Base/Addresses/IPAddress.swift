/// An IP address, and nothing of port, scope or socket.
///
/// An IPv4 address is held in its IPv6-mapped form (RFC 4291, section 2.5.5.2), so that a client is the same whether it
/// came through an IPv4 socket or, mapped, through an IPv6 one.
package struct IPAddress: Hashable, Sendable, BitwiseCopyable {
    /// The first eight bytes, the first of them in the highest bits.
    package let high: UInt64
    /// The last eight.
    package let low: UInt64

    /// Where the mapped form of IPv4 begins: `::ffff:0.0.0.0`.
    private static let mappedLow: UInt64 = 0xFFFF << 32

    /// The address of these two halves.
    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// An IPv4 address, its first octet in the highest bits.
    package init(v4: UInt32) {
        self.init(high: 0, low: Self.mappedLow | UInt64(v4))
    }

    /// The address of 4 or 16 bytes in network order; nil for another number of them.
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

    /// Whether it leads to the host itself: `127.0.0.0/8` or `::1`.
    package var isLoopback: Bool { self.isIPv4 ? self.v4 >> 24 == 127 : self.high == 0 && self.low == 1 }

    /// Whether it stands for all addresses of a host: `0.0.0.0` or `::`.
    package var isWildcard: Bool { self.isIPv4 ? self.v4 == 0 : self.high == 0 && self.low == 0 }

    /// The four octets of an IPv4 address, the first in the highest bits; meaningless for another.
    package var v4: UInt32 { UInt32(truncatingIfNeeded: low) }

    /// The bytes in network order: 4, or 16 where it is no IPv4 address or when the mapped form is asked for.
    package func bytes(mapped: Bool = false) -> [UInt8] {
        if isIPv4, !mapped { return (0..<4).map { UInt8(truncatingIfNeeded: v4 >> (24 - 8 * $0)) } }
        return [high, low].flatMap { half in (0..<8).map { UInt8(truncatingIfNeeded: half >> (56 - 8 * $0)) } }
    }
}
