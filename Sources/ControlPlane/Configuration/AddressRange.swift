/// An entry of an address list such as `trusted_proxies`.
package enum AddressRange: Sendable, Hashable {
    /// A CIDR range: 4 or 16 bytes in network order, with all bits after `prefix` zero.
    case network(bytes: [UInt8], prefix: Int)
    /// `unix`: any peer on a Unix socket.
    case unix

    /// Whether the range is the whole of IPv4 or IPv6.
    package var isWholeFamily: Bool {
        span.map { $0.addresses == 0...($0.isIPv4 ? UInt128(UInt32.max) : .max) } ?? false
    }

    /// The range's addresses as numbers; nil for Unix sockets.
    ///
    /// An IPv4-mapped network counts as IPv4.
    package var span: (isIPv4: Bool, addresses: ClosedRange<UInt128>)? {
        guard case .network(let bytes, let prefix) = self else { return nil }
        let number: UInt128 = bytes.reduce(0) { $0 << 8 | UInt128($1) }
        let isMapped: Bool = number >> 32 == 0xFFFF
        let first: UInt128 = isMapped ? number & UInt128(UInt32.max) : number
        let hostMask: UInt128 = ~(UInt128.max << (8 * bytes.count - prefix))
        return (isMapped || bytes.count == 4, first...(first | hostMask))
    }
}
