import HTTPWire
import NIOCore

/// The PROXY header sent first on a backend connection in a pool with `send_proxy`.
///
/// The header names one client, so the connection is never reused for another.
struct OutboundProxyProtocolHeader {
    /// The client's source and destination addresses, or nil if unknown.
    let addressPair: ProxyProtocolHeader.AddressPair?
    /// The serialized PROXY header, or nil once it has been sent.
    private var unsentHeader: ByteBuffer?

    init(addressPair: ProxyProtocolHeader.AddressPair?, version: ProxyProtocolHeader.Version) {
        self.addressPair = addressPair
        self.unsentHeader = ByteBuffer(bytes: ProxyProtocolHeader(endpoints: addressPair).serialized(version))
    }

    /// Returns the serialized PROXY protocol header on the first call, and nil afterwards.
    mutating func takeHeader() -> ByteBuffer? { self.unsentHeader.take() }
}

/// Tracks the pools that hold backend connections dedicated to the clients of one downstream connection.
struct DedicatedUpstreams {
    /// The maximum number of (client, pool) pairs for which one downstream connection keeps dedicated backend
    /// connections.
    private static let maxClientPoolPairs = 64

    private var poolsWithDedicatedConnections: [(pool: PerLoopPoolState, route: ProxyProtocolHeader.AddressPair)] = []
    /// Backend connections pinned by NTLM or similar authentication, if any.
    var pinnedConnections: PinnedConnections?

    /// Records that a pool may hold keep-alive connections dedicated to a client.
    ///
    /// A downstream proxy can carry many clients on one connection. Above `maxClientPoolPairs`, the oldest client's backend
    /// connections are closed.
    mutating func trackDedicatedConnections(for addressPair: ProxyProtocolHeader.AddressPair, in pool: PerLoopPoolState)
    {
        if self.poolsWithDedicatedConnections.contains(where: { $0.pool === pool && $0.route == addressPair }) {
            return
        }
        if self.poolsWithDedicatedConnections.count >= Self.maxClientPoolPairs {
            let oldest = self.poolsWithDedicatedConnections.removeFirst()
            oldest.pool.closeDedicatedConnections(addressPair: oldest.route)
        }
        self.poolsWithDedicatedConnections.append((pool, addressPair))
    }

    /// Closes the dedicated backend connections when the downstream connection ends.
    mutating func closeAll() {
        let entries = self.poolsWithDedicatedConnections
        self.poolsWithDedicatedConnections = []
        for (pool, addressPair) in entries { pool.closeDedicatedConnections(addressPair: addressPair) }
        self.pinnedConnections?.close()
    }
}
