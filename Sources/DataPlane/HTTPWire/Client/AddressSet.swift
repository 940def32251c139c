package import Base

/// An IP network (CIDR block).
package struct IPNetwork: Hashable, Sendable, BitwiseCopyable {
    /// The network's first address.
    package let address: IPAddress
    /// The prefix length in bits, 0 to 128.
    ///
    /// IPv4 networks are stored as IPv4-mapped IPv6 networks, so their prefix length is 96 greater.
    package let prefixLength: Int

    /// Creates the network that contains an address.
    ///
    /// - Parameters:
    ///   - address: Any address in the network.
    ///   - prefixLength: The prefix length: 0 to 32 for IPv4, 0 to 128 for IPv6.
    package init(_ address: IPAddress, prefixLength: Int) {
        let whole = address.isIPv4 ? prefixLength + 96 : prefixLength
        self.prefixLength = min(128, max(0, whole))
        self.address = IPAddress(
            high: address.high & Self.mask(prefixBits: self.prefixLength),
            low: address.low & Self.mask(prefixBits: self.prefixLength - 64)
        )
    }

    /// Reads an address, or a network such as `10.0.0.0/8`; nil for anything else.
    package init?(_ text: some StringProtocol) {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        guard let address = IPAddress(parts[0]) else { return nil }
        let bits = address.isIPv4 ? 32 : 128
        guard let prefix = parts.count == 1 ? bits : UInt8(parts[1]).map(Int.init), prefix <= bits else { return nil }
        self.init(address, prefixLength: prefix)
    }

    /// The CIDR notation, or just the address for a single-address network.
    package var text: String {
        prefixLength == 128 ? address.text : "\(address.text)/\(address.isIPv4 ? prefixLength - 96 : prefixLength)"
    }

    /// The network's last address.
    package var lastAddress: IPAddress {
        IPAddress(
            high: address.high | ~Self.mask(prefixBits: prefixLength),
            low: address.low | ~Self.mask(prefixBits: prefixLength - 64)
        )
    }

    /// Whether the network contains an address.
    ///
    /// An IPv6 network never contains an IPv4 address.
    @inline(__always)
    package func contains(_ other: IPAddress) -> Bool {
        (address.high ^ other.high) & Self.mask(prefixBits: prefixLength) == 0
            && (address.low ^ other.low) & Self.mask(prefixBits: prefixLength - 64) == 0
            && (prefixLength >= 96 || !other.isIPv4)
    }

    /// A 64-bit mask with the top `prefixBits` bits set, clamped to 0...64.
    @inline(__always)
    private static func mask(prefixBits: Int) -> UInt64 {
        prefixBits <= 0 ? 0 : prefixBits >= 64 ? .max : ~0 << UInt64(64 - prefixBits)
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
