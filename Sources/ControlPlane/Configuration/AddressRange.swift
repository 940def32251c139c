/// An entry of an address list such as `trusted_proxies`.
package enum AddressRange: Sendable, Hashable {
    /// A CIDR range: 4 or 16 bytes in network order, with all bits after `prefix` zero.
    case network(bytes: [UInt8], prefix: Int)
    /// `unix`: any peer on a Unix socket.
    case unix
}
