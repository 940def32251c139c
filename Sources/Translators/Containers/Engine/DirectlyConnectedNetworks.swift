import Base

/// The IPv4 networks that this node is directly connected to.
///
/// On a Docker host they include all container bridges; in a container, its attached networks.
struct DirectlyConnectedNetworks: Sendable {
    /// The procfs file from which the kernel's IPv4 routing table is read.
    static let routingTablePath = "/proc/net/route"

    /// The network addresses and masks, with the first octet in the most significant bits.
    private let networks: [(address: UInt32, mask: UInt32)]

    /// Parses the kernel's routing table.
    init(_ table: String) {
        networks = table.split(separator: "\n").dropFirst().compactMap { line in
            let words = line.split(whereSeparator: \.isWhitespace)
            // Only directly connected networks have no gateway. Values are printed in host byte order.
            guard words.count > 7, let address = UInt32(words[1], radix: 16), UInt32(words[2], radix: 16) == 0,
                let mask = UInt32(words[7], radix: 16), mask != 0
            else { return nil }
            return (UInt32(bigEndian: address), UInt32(bigEndian: mask))
        }
    }

    /// Whether the address is in a local network.
    ///
    /// Always false for IPv6.
    func contains(_ address: String) -> Bool {
        guard let address = IPAddress(address), address.isIPv4 else { return false }
        return networks.contains { address.v4 & $0.mask == $0.address }
    }
}
