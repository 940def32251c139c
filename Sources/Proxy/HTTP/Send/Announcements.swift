import EventLoops
import HTTPWire
import NIOCore

/// Sends PROXY headers to backends, so that each request uses a connection whose header names its client.
enum UpstreamProxyProtocol {
    /// Sets the PROXY header of a connection that is opened for an exchange.
    static func announce(_ upstream: UpstreamHandler, _ version: ProxyProtocolHeader.Version, for exchange: Exchange) {
        let route = self.route(of: exchange, at: upstream.pool)
        upstream.announcement = OutboundProxyHeader(route: route, version: version)
    }

    /// Sends the PROXY header first, if it was not sent yet.
    static func send(_ upstream: UpstreamHandler) {
        if let header = upstream.announcement?.takeHeader() { upstream.enqueue(header) }
    }

    /// Returns the PROXY header addresses for an exchange, and registers the pool with the client's connection.
    static func route(of exchange: Exchange, at pool: LoopPool) -> ProxyProtocolHeader.AddressPair? {
        let route = self.route(of: exchange.connection)
        if let route { self.remember(route, of: exchange.connection, at: pool) }
        return route
    }

    /// Notes that a pool may keep connections for a client, as long as the client's own connection lasts.
    private static func remember(_ route: ProxyProtocolHeader.AddressPair, of client: ClientConnection, at pool: LoopPool) {
        if let peer = client.stream?.peer {
            peer.announced.remember(route, at: pool)
        } else {
            client.announced.remember(route, at: pool)
        }
    }

    /// Returns the real client's address (port 0 if unknown) and the destination that it or its proxy connected to.
    static func route(of client: ClientConnection) -> ProxyProtocolHeader.AddressPair? {
        let local = client.stream?.connection.localPlace ?? client.connection?.localPlace
        let destination = client.origin?.introduction?.route?.destination ?? local
        guard let address = client.client.address, let destination else { return nil }
        return ProxyProtocolHeader.AddressPair(
            source: ProxyProtocolHeader.AddressAndPort(address, port: client.client.port),
            destination: destination
        )
    }
}
