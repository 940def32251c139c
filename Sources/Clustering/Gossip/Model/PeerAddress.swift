/// The address at which a member receives UDP packets and TCP transfers: an IP address and a port.
///
/// Both notations of an IPv4 address are equal: an IPv4-mapped IPv6 address (RFC 4291, 2.5.5.2) is held as the IPv4 address.
package struct PeerAddress: Hashable, Sendable {
    /// The IP address: 4 or 16 bytes in network order.
    package let bytes: [UInt8]
    /// The port, 1 to 65535.
    package let port: UInt16
    /// The IPv6 scope ID of a link-local address, otherwise 0.
    ///
    /// It is valid only on this host and is not sent.
    package let scope: UInt32

    /// Creates an address, or returns nil unless there are 4 or 16 bytes and the port is nonzero.
    package init?(bytes: [UInt8], port: UInt16, scope: UInt32 = 0) {
        guard bytes.count == 4 || bytes.count == 16, port > 0 else { return nil }
        let isMapped =
            bytes.count == 16 && bytes[..<10].allSatisfy { $0 == 0 } && bytes[10] == 0xFF && bytes[11] == 0xFF
        self.bytes = isMapped ? Array(bytes[12...]) : bytes
        self.port = port
        self.scope = bytes.count == 16 && bytes[0] == 0xFE && bytes[1] & 0xC0 == 0x80 ? scope : 0
    }

    package var isLoopback: Bool {
        bytes.count == 4 ? bytes[0] == 127 : bytes.dropLast().allSatisfy { $0 == 0 } && bytes[15] == 1
    }
}
