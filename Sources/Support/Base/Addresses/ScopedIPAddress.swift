/// An IP address that keeps its family and link-local zone.
///
/// `::ffff:10.0.0.7` and `10.0.0.7` are distinct values.
package struct ScopedIPAddress: Hashable, Sendable, CustomStringConvertible {
    package let address: IPAddress
    /// Whether the address is in IPv6 notation, which includes IPv4-mapped addresses.
    package let isIPv6: Bool
    /// The interface of a link-local address (RFC 4007, section 11), such as `eth0`; empty for all others.
    package let zoneID: String

    private init(_ address: IPAddress, isIPv6: Bool, zoneID: String = "") {
        self.address = address
        self.isIPv6 = isIPv6
        self.zoneID = zoneID
    }

    /// Creates an address from 4 or 16 bytes in network order; nil for any other length.
    package init?(bytes: [UInt8]) {
        guard let address = bytes.withUnsafeBytes({ IPAddress(bytes: $0) }) else { return nil }
        self.init(address, isIPv6: bytes.count == 16)
    }

    /// An address such as `10.0.0.7`, `fd00::7` or `fe80::7%eth0`; nil for anything else.
    package init?(_ text: some StringProtocol) {
        guard let address = Self(v4: text) ?? Self(v6: text) else { return nil }
        self = address
    }

    /// Parses an IPv4 address such as `10.0.0.7`.
    package init?(v4 text: some StringProtocol) {
        guard !text.utf8.contains(UInt8(ascii: ":")), let address = IPAddress(text) else { return nil }
        self.init(address, isIPv6: false)
    }

    /// Parses an IPv6 address with an optional zone, such as `fd00::7` or `fe80::7%eth0`.
    package init?(v6 text: some StringProtocol) {
        let parts = text.split(separator: "%", maxSplits: 1, omittingEmptySubsequences: false)
        guard let first = parts.first, first.utf8.contains(UInt8(ascii: ":")), let address = IPAddress(first) else {
            return nil
        }
        let zoneID = parts.count == 2 ? String(parts[1]) : ""
        guard parts.count == 1 || address.high >> 54 == 0xFE80 >> 6 && Self.isValidInterfaceName(zoneID) else {
            return nil
        }
        self.init(address, isIPv6: true, zoneID: zoneID)
    }

    /// Whether a text can name an interface: on Linux these names have 1 to 15 bytes.
    private static func isValidInterfaceName(_ text: String) -> Bool {
        (1...15).contains(text.utf8.count)
            && text.utf8.allSatisfy { byte in
                switch byte {
                case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                    UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: "-"):
                    true
                default: false
                }
            }
    }

    /// The address as 4 or 16 bytes in network byte order.
    package var bytes: [UInt8] { self.address.bytes(asIPv6: self.isIPv6) }

    /// The canonical text form.
    package var text: String {
        let text = self.isIPv6 ? self.address.ipv6MappedText : self.address.text
        return self.zoneID.isEmpty ? text : "\(text)%\(self.zoneID)"
    }

    package var description: String { self.text }
}

extension ScopedIPAddress: Comparable {
    /// Orders IPv6 before IPv4, like the system's resolver, and then by address bytes.
    package static func < (left: Self, right: Self) -> Bool {
        if left.isIPv6 != right.isIPv6 { return left.isIPv6 }
        let (one, other) = (left.address, right.address)
        return (one.high, one.low, left.zoneID) < (other.high, other.low, right.zoneID)
    }
}
