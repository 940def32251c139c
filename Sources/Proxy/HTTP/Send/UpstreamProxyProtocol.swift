import EventLoops
import HTTPWire
import NIOCore

/// Sends PROXY headers to backends, so that each request uses a connection whose header names its client.
enum UpstreamProxyProtocol {
    /// Sets the PROXY header of a connection that is opened for an exchange.
    static func prepare(_ upstream: UpstreamHandler, _ version: ProxyProtocolHeader.Version, for exchange: Exchange) {
        let route = self.addresses(of: exchange, at: upstream.pool)
        upstream.proxyHeader = OutboundProxyHeader(addressPair: route, version: version)
    }

    /// Sends the PROXY header first, if it was not sent yet.
    static func send(_ upstream: UpstreamHandler) {
        if let header = upstream.proxyHeader?.takeHeader() { upstream.enqueue(header) }
    }

    /// Returns the PROXY header addresses for an exchange, and registers the pool with the client's connection.
    static func addresses(of exchange: Exchange, at pool: LoopPool) -> ProxyProtocolHeader.AddressPair? {
        let route = self.addresses(of: exchange.connection)
        if let route { self.register(route, of: exchange.connection, at: pool) }
        return route
    }

    /// Records that a pool may hold keep-alive connections dedicated to a client until that client disconnects.
    private static func register(
        _ route: ProxyProtocolHeader.AddressPair,
        of client: ClientConnection,
        at pool: LoopPool
    ) {
        if let peer = client.stream?.peer {
            peer.perClientUpstreams.register(route, at: pool)
        } else {
            client.perClientUpstreams.register(route, at: pool)
        }
    }

    /// Returns the real client's address (port 0 if unknown) and the destination that it or its proxy connected to.
    static func addresses(of client: ClientConnection) -> ProxyProtocolHeader.AddressPair? {
        let local = client.stream?.connection.localEndpoint ?? client.connection?.localEndpoint
        let destination = client.origin?.proxyHeader?.endpoints?.destination ?? local
        guard let address = client.client.address, let destination else { return nil }
        return ProxyProtocolHeader.AddressPair(
            source: ProxyProtocolHeader.AddressAndPort(address, port: client.client.port),
            destination: destination
        )
    }
}
