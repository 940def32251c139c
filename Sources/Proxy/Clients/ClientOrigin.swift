import HTTPWire

/// The real client of a connection that has a PROXY header or comes from a trusted proxy.
final class ClientOrigin: Sendable {
    let introduction: ProxyProtocolHeader?
    /// The client named in the PROXY header, or else the socket's peer.
    let peer: RequestClient
    /// Whether the PROXY header has no addresses, so the sender connects on its own behalf.
    var isFrontItself: Bool { self.introduction.map { $0.route == nil } ?? false }
    let peerText: String

    /// Returns nil for a direct connection from a client.
    ///
    /// `connected` is the socket's peer. `listener` supplies the trusted proxies.
    init?(_ connected: RequestClient, introduction: ProxyProtocolHeader?, at listener: LoopListener) {
        var peer = connected
        peer.trust = []
        if let source = introduction?.route?.source {
            peer.address = source.address
            peer.port = source.port
        }
        if introduction?.isSecure == true { peer.isSecure = true }
        if !listener.settings.trustedProxies.isEmpty, listener.settings.trustedProxies.contains(peer.address) {
            peer.trust = listener.settings.fieldTrust
        }
        // A direct client that is not a trusted proxy needs only the socket address.
        guard introduction != nil || !peer.trust.isEmpty else { return nil }
        self.introduction = introduction
        self.peer = peer
        self.peerText = peer.text
    }
}
