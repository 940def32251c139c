import EventLoops
import NIOCore

/// How a client's packets come, so that answers go back the same way.
struct ClientWay {
    /// The host that receives the packets, and forwards them.
    struct Relay {
        /// Its port of HTTP/3.
        let address: SocketAddress
        let slot: Int
    }

    /// As the host that receives them sees it.
    let path: DatagramPath
    /// Nil where this host receives them itself.
    var relay: Relay?
}

/// The ways of the addresses that a client has used last: while it moves, QUIC sends packets to the old one and the new one.
struct ClientWays {
    private static let countMax = 4

    /// The oldest first; never empty.
    private var ways: [ClientWay]

    init(_ first: ClientWay) { self.ways = [first] }

    /// A packet has come; `present`: The address that the connection uses, which forged packets must not push out.
    mutating func note(_ way: ClientWay, present: @autoclosure () -> SocketName) {
        if let index = self.ways.firstIndex(where: { $0.path.client == way.path.client }) {
            self.ways[index] = way
            return
        }
        if self.ways.count == Self.countMax { self.ways.remove(at: self.ways[0].path.client == present() ? 1 : 0) }
        self.ways.append(way)
    }

    /// Nil for an address that was pushed out.
    func way(to client: SocketName) -> ClientWay? { self.ways.first { $0.path.client == client } }
}
