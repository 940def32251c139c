import Backends
import HTTPWire

/// An HTTP/2 or HTTP/3 client connection.
protocol MultiplexedClientConnection: MultiplexedConnection, GracefullyClosableConnection {
    var clientInfo: MultiplexedClientInfo { get }
    /// The address that the client connected to; nil for a Unix socket.
    var localEndpoint: ProxyProtocolHeader.AddressAndPort? { get }

    func streamBegan(_ stream: DownstreamStream)
    func streamEnded(_ stream: DownstreamStream)
    /// Called after Apus resets a stream.
    func streamWasReset()

    /// Starts a graceful shutdown.
    func drain()
    /// Closes the connection immediately, aborting all streams.
    func closeNow()
}

/// The client details shared by all streams of a connection.
final class MultiplexedClientInfo {
    let version: HTTPVersion
    let listener: PerLoopListenerState
    /// The client's TLS details, or nil for cleartext connections.
    let tls: (any ClientTLSInfo)?
    /// The version of the listener's trusted client CAs when the connection was accepted, used to detect that they
    /// changed.
    let clientCAGeneration: UInt32
    private(set) var effectiveClient: EffectiveClientInfo
    private(set) var clientAddress: String
    /// The original client, if the connection has a PROXY header or comes from a trusted proxy; otherwise nil.
    private(set) var proxiedClient: ProxiedClientInfo?
    /// The backend connections dedicated to this connection's clients.
    var dedicatedUpstreams = DedicatedUpstreams()
    /// The last sticky cookie that was verified on this connection.
    var stickyCookie: VerifiedStickyCookie?
    var lifetime = ConnectionLifetime()
    /// The streams whose requests outlive the connection; see ``DetachedConnection``.
    var detachedStreams: [ClientConnection] = []

    init(
        _ version: HTTPVersion,
        listener: PerLoopListenerState,
        tls: (any ClientTLSInfo)?,
        clientCAGeneration: UInt32,
        client: EffectiveClientInfo,
        proxiedClient: ProxiedClientInfo?
    ) {
        self.version = version
        self.listener = listener
        self.tls = tls
        self.clientCAGeneration = clientCAGeneration
        self.effectiveClient = client
        self.clientAddress = client.addressString
        self.proxiedClient = proxiedClient
    }

    /// Closes the dedicated backend connections of a closed connection, unless a request still needs them.
    func closeDedicatedUpstreams() { if self.detachedStreams.isEmpty { self.dedicatedUpstreams.closeAll() } }

    /// Sets the peer for later requests, after a QUIC connection has migrated.
    func move(to peer: EffectiveClientInfo) {
        self.proxiedClient = ProxiedClientInfo(peer, proxyHeader: nil, at: self.listener)
        self.effectiveClient = self.proxiedClient?.sender ?? peer
        self.clientAddress = self.effectiveClient.addressString
    }

    /// Whether the connection is marked for graceful close, or its listener was removed or changed its client CAs.
    var shouldDrain: Bool {
        self.lifetime.isMarkedForClose || self.listener.isRemoved
            || self.clientCAGeneration != self.listener.clientCAGeneration
    }
}
