import HTTPWire
import NIOCore

/// The PROXY header that connections to backends begin with in a pool with `send_proxy`; it names the client.
///
/// From then on the connection belongs to that client: it serves no exchange of another.
struct ProxyAnnouncement {
    /// The client and what it connected to; nil where neither is known.
    let route: ProxyHeader.AddressPair?
    /// The header until it is sent.
    private var header: ByteBuffer?

    init(route: ProxyHeader.AddressPair?, version: ProxyHeader.Version) {
        self.route = route
        self.header = ByteBuffer(bytes: ProxyHeader(route: route).bytes(version))
    }

    /// The header at the first call; nil afterwards.
    mutating func takeHeader() -> ByteBuffer? { self.header.take() }
}

/// The clients whose requests came over one connection, and the pools that may keep backend connections for them.
struct AnnouncedClients {
    /// The most pairs of client and pool for which connections are kept.
    private static let most = 64

    private var entries: [(pool: LoopPool, route: ProxyHeader.AddressPair)] = []
    /// The connections to backends that one of the clients may have logged in; nil for none.
    var login: ClientLogin?

    /// Notes that a pool may keep connections for a client.
    ///
    /// A proxy sends requests of many clients over one connection. Beyond the limit the oldest entry is dropped, and the
    /// connections kept for it are closed.
    mutating func remember(_ route: ProxyHeader.AddressPair, at pool: LoopPool) {
        if self.entries.contains(where: { $0.pool === pool && $0.route == route }) { return }
        if self.entries.count >= Self.most {
            let oldest = self.entries.removeFirst()
            oldest.pool.dropAnnounced(route: oldest.route)
        }
        self.entries.append((pool, route))
    }

    /// The client connection has ended: closes the backend connections that were kept for its clients.
    mutating func drop() {
        let entries = self.entries
        self.entries = []
        for (pool, route) in entries { pool.dropAnnounced(route: route) }
        self.login?.end()
    }
}
