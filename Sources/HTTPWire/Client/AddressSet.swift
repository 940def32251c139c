package import Base

/// An IP network (CIDR block).
package struct IPNetwork: Hashable, Sendable, BitwiseCopyable {
    /// The network's first address.
    package let address: IPAddress
    /// The prefix length in IPv6 form: 0 to 128.
    package let prefix: Int

    /// Creates the network that contains an address.
    ///
    /// - Parameters:
    ///   - address: Any address in the network.
    ///   - prefix: The prefix length: 0 to 32 for IPv4, 0 to 128 for IPv6.
    package init(_ address: IPAddress, prefix: Int) {
        let whole = address.isIPv4 ? prefix + 96 : prefix
        self.prefix = min(128, max(0, whole))
        self.address = IPAddress(
            high: address.high & Self.mask(self.prefix),
            low: address.low & Self.mask(self.prefix - 64)
        )
    }

    /// Reads an address, or a network such as `10.0.0.0/8`; nil for anything else.
    package init?(_ text: some StringProtocol) {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        guard let address = IPAddress(parts[0]) else { return nil }
        let bits = address.isIPv4 ? 32 : 128
        guard let prefix = parts.count == 1 ? bits : UInt8(parts[1]).map(Int.init), prefix <= bits else { return nil }
        self.init(address, prefix: prefix)
    }

    /// The CIDR notation, or just the address for a single-address network.
    package var text: String {
        prefix == 128 ? address.text : "\(address.text)/\(address.isIPv4 ? prefix - 96 : prefix)"
    }

    /// The network's last address.
    package var lastAddress: IPAddress {
        IPAddress(high: address.high | ~Self.mask(prefix), low: address.low | ~Self.mask(prefix - 64))
    }

    /// Whether the network contains an address.
    ///
    /// An IPv6 network never contains an IPv4 address.
    @inline(__always)
    package func contains(_ other: IPAddress) -> Bool {
        (address.high ^ other.high) & Self.mask(prefix) == 0 && (address.low ^ other.low) & Self.mask(prefix - 64) == 0
            && (prefix >= 96 || !other.isIPv4)
    }

    /// A 64-bit mask with the top `bits` bits set, clamped to 0...64.
    @inline(__always)
    private static func mask(_ bits: Int) -> UInt64 {
        bits <= 0 ? 0 : bits >= 64 ? .max : ~0 << UInt64(64 - bits)
    }
}

/// A set of IP networks, optionally including Unix socket peers.
package struct AddressSet: Sendable, Equatable {
    package var networks: [IPNetwork]
    /// Whether the set includes Unix socket peers, which have no IP address.
    package var includesUnixSockets: Bool

    package init(_ networks: [IPNetwork] = [], includesUnixSockets: Bool = false) {
        self.networks = networks
        self.includesUnixSockets = includesUnixSockets
    }

    package var isEmpty: Bool { networks.isEmpty && !includesUnixSockets }

    /// Whether the set contains a peer; nil means a Unix socket peer.
    ///
    /// O(networks).
    package func contains(_ address: IPAddress?) -> Bool {
        guard let address else { return includesUnixSockets }
        return networks.contains { $0.contains(address) }
    }
}
