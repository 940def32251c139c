import EventLoops
import NIOCore

/// The path on which a client's QUIC packets arrive and on which replies are sent.
struct QUICClientPath {
    /// The host that receives the packets, and forwards them.
    struct Relay {
        /// The relay's HTTP/3 address and port.
        let address: SocketAddress
        let slot: Int
    }

    /// The addresses as seen by the receiving host.
    let path: DatagramPath
    /// Nil if this host receives the packets directly.
    var relay: Relay?
}

/// A client's most recent paths.
///
/// During connection migration, QUIC sends to both the old and the new address.
struct QUICClientPaths {
    private static let countMax = 4

    /// The oldest first; never empty.
    private var ways: [QUICClientPath]

    init(_ first: QUICClientPath) { self.ways = [first] }

    /// Records a packet's path.
    ///
    /// `current` is the connection's active address, which spoofed packets must not evict.
    mutating func note(_ way: QUICClientPath, present: @autoclosure () -> RawSocketAddress) {
        if let index = self.ways.firstIndex(where: { $0.path.client == way.path.client }) {
            self.ways[index] = way
            return
        }
        if self.ways.count == Self.countMax { self.ways.remove(at: self.ways[0].path.client == present() ? 1 : 0) }
        self.ways.append(way)
    }

    /// Returns the path for an address, or nil if it was evicted.
    func way(to client: RawSocketAddress) -> QUICClientPath? { self.ways.first { $0.path.client == client } }
}
