import Base
import EventLoops
import NIOCore

/// The path on which a client's QUIC packets arrive and on which replies are sent.
struct QUICNetworkPath {
    /// Another cluster host that receives the client's QUIC packets and forwards them to this one.
    struct Relay {
        /// The HTTP/3 address and port of the cluster host that relays the packets.
        let address: SocketAddress
        let socketIndex: Int
    }

    /// The client and local addresses as seen by the host that received the packet from the client.
    let addressPair: DatagramAddressPair
    /// The host that relays the client's packets, or nil if they arrive directly.
    var relay: Relay?
}

/// A QUIC client's most recent network paths.
///
/// During connection migration, QUIC sends to both the old and the new address.
struct RecentQUICNetworkPaths {
    private static let maxPathCount = 4

    /// The client's recent network paths, oldest first.
    ///
    /// Never empty.
    private var paths: [QUICNetworkPath]

    init(_ first: QUICNetworkPath) { self.paths = [first] }

    /// Records the network path on which a QUIC packet arrived.
    ///
    /// The path of `activeAddress`, the client address in use, is never evicted, so spoofed packets cannot displace it.
    mutating func record(_ clientPath: QUICNetworkPath, activeAddress: @autoclosure () -> RawSocketAddress) {
        if let index = self.paths.firstIndex(where: { $0.addressPair.client == clientPath.addressPair.client }) {
            self.paths[index] = clientPath
            return
        }
        if self.paths.count == Self.maxPathCount {
            self.paths.remove(at: self.paths[0].addressPair.client == activeAddress() ? 1 : 0)
        }
        self.paths.append(clientPath)
    }

    /// Returns the network path on which to send QUIC packets to a client address.
    ///
    /// After failed migrations, QUIC may return to an address whose path is no longer stored. The local address and
    /// relay of the newest path in the same address family are then used.
    func path(to clientAddress: RawSocketAddress) -> QUICNetworkPath? {
        if let known = self.paths.first(where: { $0.addressPair.client == clientAddress }) { return known }
        return self.paths.last { $0.addressPair.client.address?.isIPv4 == clientAddress.address?.isIPv4 }.map {
            QUICNetworkPath(
                addressPair: DatagramAddressPair(client: clientAddress, local: $0.addressPair.local),
                relay: $0.relay
            )
        }
    }
}
