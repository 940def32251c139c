import HTTPWire

/// A client's connection whose requests are streams.
protocol DownstreamParent: MultiplexedConnection {
    var peer: StreamPeer { get }
    /// The address that the client connected to; nil for a Unix socket.
    var localPlace: ProxyHeader.Place? { get }

    func streamBegan(_ stream: DownstreamStream)
    func streamEnded(_ stream: DownstreamStream)
    /// This end has reset a stream.
    func streamWasReset()

    /// The node shuts down.
    func drain()
    /// Ends the connection if it has had no request for a while.
    func closeIfQuiet(for quiet: UInt64, now: UInt64)
    /// Closes the connection now, with all that is under way.
    func closeNow()
}

/// What all streams of a client's connection know of that client.
final class StreamPeer {
    let version: HTTPVersion
    let listener: LoopListener
    /// Nil for a client that speaks without TLS.
    let tls: (any ClientSecurity)?
    /// The listener's trust generation when the connection was made.
    let trustGeneration: UInt32
    /// Who sends the requests.
    let client: RequestClient
    let clientAddress: String
    /// Where requests come from when the connection's own address does not tell; nil when it does.
    let origin: ClientOrigin?
    /// The clients that were named in PROXY headers on connections to backends.
    var announced = AnnouncedClients()

    init(
        _ version: HTTPVersion,
        listener: LoopListener,
        tls: (any ClientSecurity)?,
        trustGeneration: UInt32,
        client: RequestClient,
        origin: ClientOrigin?
    ) {
        self.version = version
        self.listener = listener
        self.tls = tls
        self.trustGeneration = trustGeneration
        self.client = client
        self.clientAddress = client.text
        self.origin = origin
    }

    /// Whether the connection is to end: its listener was removed, or other client certificates are trusted now.
    var isOutdated: Bool { self.listener.isRemoved || self.trustGeneration != self.listener.trustGeneration }
}
