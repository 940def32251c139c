import Base
import EventLoops
import HTTPWire
import NIOCore

/// Sends PROXY headers to backends, so that each request uses a connection whose header names its client.
enum UpstreamProxyProtocol {
    /// Sets the PROXY header of a connection that is opened for an exchange.
    static func prepareHeader(
        _ upstream: UpstreamConnection,
        _ version: ProxyProtocolHeader.Version,
        for exchange: Exchange
    ) {
        let route = self.registerClientAddresses(of: exchange, with: upstream.pool)
        upstream.proxyHeader = OutboundProxyProtocolHeader(addressPair: route, version: version)
    }

    /// Sends the PROXY header first, if it was not sent yet.
    static func sendHeaderIfNeeded(_ upstream: UpstreamConnection) {
        if let header = upstream.proxyHeader?.takeHeader() { upstream.enqueue(header) }
    }

    /// Returns the source and destination addresses for the PROXY header that is sent to the backend.
    ///
    /// It also registers `pool` with the client connection, so that this client's backend connections close when it
    /// disconnects.
    static func registerClientAddresses(of exchange: Exchange, with pool: PerLoopPoolState) -> ProxyProtocolHeader
        .AddressPair?
    {
        let route = self.addresses(of: exchange.connection)
        if let route { self.registerDedicatedConnections(route, of: exchange.connection, at: pool) }
        return route
    }

    /// Records that a pool may hold keep-alive connections dedicated to a client until that client disconnects.
    private static func registerDedicatedConnections(
        _ addressPair: ProxyProtocolHeader.AddressPair,
        of client: ClientConnection,
        at pool: PerLoopPoolState
    ) {
        if let peer = client.stream?.clientInfo {
            peer.dedicatedUpstreams.trackDedicatedConnections(for: addressPair, in: pool)
        } else {
            client.dedicatedUpstreams.trackDedicatedConnections(for: addressPair, in: pool)
        }
    }

    /// Returns the real client's address (port 0 if unknown) and the destination that it or its proxy connected to.
    static func addresses(of client: ClientConnection) -> ProxyProtocolHeader.AddressPair? {
        var local = client.stream?.connection.localEndpoint ?? client.connection?.localEndpoint
        if client.isBackground { local = (client.connection as? BackgroundConnection)?.destination }
        // A closed socket has no address, but a header without a destination could not name the client either.
        if local == nil, client.isDetached || client.isDisconnected {
            local = ProxyProtocolHeader.AddressAndPort(IPAddress(v4: 0), port: 0)
        }
        let destination = client.proxiedClient?.proxyHeader?.endpoints?.destination ?? local
        guard let address = client.client.address, let destination else { return nil }
        return ProxyProtocolHeader.AddressPair(
            source: ProxyProtocolHeader.AddressAndPort(address, port: client.client.port),
            destination: destination
        )
    }
}
