import HTTPWire
import NIOCore

/// The PROXY header sent first on a backend connection in a pool with `send_proxy`.
///
/// The header names one client, so the connection is never reused for another.
struct OutboundProxyHeader {
    /// The client's source and destination addresses, or nil if unknown.
    let addressPair: ProxyProtocolHeader.AddressPair?
    /// The serialized PROXY header, or nil once it has been sent.
    private var header: ByteBuffer?

    init(addressPair: ProxyProtocolHeader.AddressPair?, version: ProxyProtocolHeader.Version) {
        self.addressPair = addressPair
        self.header = ByteBuffer(bytes: ProxyProtocolHeader(endpoints: addressPair).serialized(version))
    }

    /// Returns the header on the first call, and nil afterwards.
    mutating func takeHeader() -> ByteBuffer? { self.header.take() }
}

/// Tracks the pools that hold backend connections dedicated to the clients of one downstream connection.
struct PerClientUpstreams {
    /// The maximum number of (client, pool) pairs with pooled connections.
    private static let maxEntries = 64

    private var entries: [(pool: LoopPool, route: ProxyProtocolHeader.AddressPair)] = []
    /// Backend connections pinned by NTLM or similar authentication, if any.
    var pinnedConnections: PinnedConnections?

    /// Records that a pool may hold keep-alive connections dedicated to a client.
    ///
    /// A downstream proxy can carry many clients on one connection. Above `maxEntries`, the oldest client's backend
    /// connections are closed.
    mutating func register(_ addressPair: ProxyProtocolHeader.AddressPair, at pool: LoopPool) {
        if self.entries.contains(where: { $0.pool === pool && $0.route == addressPair }) { return }
        if self.entries.count >= Self.maxEntries {
            let oldest = self.entries.removeFirst()
            oldest.pool.closeDedicatedConnections(route: oldest.route)
        }
        self.entries.append((pool, addressPair))
    }

    /// Closes the dedicated backend connections when the downstream connection ends.
    mutating func closeAll() {
        let entries = self.entries
        self.entries = []
        for (pool, addressPair) in entries { pool.closeDedicatedConnections(route: addressPair) }
        self.pinnedConnections?.close()
    }
}
