package import Base

/// A network: the addresses that begin with the same bits.
package struct IPNetwork: Hashable, Sendable, BitwiseCopyable {
    /// Its first address.
    package let address: IPAddress
    /// How many bits are compared, counted in the IPv6 form: 0 to 128.
    package let prefix: Int

    /// The network around an address.
    ///
    /// - Parameters:
    ///   - address: An address of it.
    ///   - prefix: How many bits are compared: 0 to 32 for an IPv4 address, 0 to 128 for another.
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

    /// As people write it; a network of one address is that address.
    package var text: String {
        prefix == 128 ? address.text : "\(address.text)/\(address.isIPv4 ? prefix - 96 : prefix)"
    }

    /// Its last address.
    package var last: IPAddress {
        IPAddress(high: address.high | ~Self.mask(prefix), low: address.low | ~Self.mask(prefix - 64))
    }

    /// Whether an address lies in it; an IPv4 address never lies in a network of IPv6, however large.
    @inline(__always)
    package func contains(_ other: IPAddress) -> Bool {
        (address.high ^ other.high) & Self.mask(prefix) == 0 && (address.low ^ other.low) & Self.mask(prefix - 64) == 0
            && (prefix >= 96 || !other.isIPv4)
    }

    /// The first `bits` bits of 64, none for fewer than 1, all for more.
    @inline(__always)
    private static func mask(_ bits: Int) -> UInt64 {
        bits <= 0 ? 0 : bits >= 64 ? .max : ~0 << UInt64(64 - bits)
    }
}

/// A set of peers: those of some networks, and perhaps those that connect over Unix sockets.
package struct AddressSet: Sendable, Equatable {
    package var networks: [IPNetwork]
    /// Whether peers without an address belong to it: only Unix sockets have such.
    package var hasUnix: Bool

    package init(_ networks: [IPNetwork] = [], hasUnix: Bool = false) {
        self.networks = networks
        self.hasUnix = hasUnix
    }

    /// Whether nobody belongs to it.
    package var isEmpty: Bool { networks.isEmpty && !hasUnix }

    /// Whether a peer belongs to it; nil stands for one of a Unix socket.
    ///
    /// O(networks).
    package func contains(_ address: IPAddress?) -> Bool {
        guard let address else { return hasUnix }
        return networks.contains { $0.contains(address) }
    }
}
