import HTTPWire

/// A client connection of any HTTP version that the node can close gracefully, with `Connection: close` or GOAWAY.
protocol GracefullyClosableConnection: AnyObject {
    var listener: PerLoopListenerState { get }
    var lifetime: ConnectionLifetime { get }
    var hasRequestInFlight: Bool { get }

    /// Makes the client send its future requests on a new connection.
    func closeGracefully()
    /// Closes the connection if it has been idle for `idleNanoseconds`.
    func closeIfIdle(for idleNanoseconds: UInt64, now: UInt64)
}

extension GracefullyClosableConnection {
    func isActive(now: UInt64) -> Bool { self.hasRequestInFlight || self.lifetime.hasRecentRequest(now: now) }
}

extension MultiplexedClientConnection {
    var listener: PerLoopListenerState { self.clientInfo.listener }
    var lifetime: ConnectionLifetime { self.clientInfo.lifetime }

    func closeGracefully() {
        self.clientInfo.lifetime.isMarkedForClose = true
        self.drain()
    }
}

extension ClientConnection: GracefullyClosableConnection {
    var hasRequestInFlight: Bool { self.exchange != nil }

    /// Whether this is an HTTP/1 connection that can carry further requests.
    var isReusableHTTP1Connection: Bool {
        self.isCounted && self.closeState == .notClosing && self.exchange?.stateMachine.isTunnel != true
    }

    /// Whether the response just parsed is a challenge, as in NTLM, that is valid only on this connection.
    var isInAuthHandshake: Bool {
        self.exchange?.extras?.usesConnectionBasedAuth == true && self.worker.parser.response.status == 401
    }

    /// Closes the connection after its next response, since closing it earlier could lose a request in transit.
    func closeGracefully() { self.lifetime.isMarkedForClose = true }
}
