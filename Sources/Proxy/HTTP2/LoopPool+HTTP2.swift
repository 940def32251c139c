import Backends
import EventLoops
import Multiplexing

/// Exchanges with backends that speak HTTP/2, or may.
extension LoopPool {
    /// The lane to a backend; nil where each exchange has a connection of its own.
    func lane(to backend: LoopBackend) -> HTTP2Lane? { backend.speaksText ? nil : self.http2 }

    /// The lane by which an exchange gets to a backend; nil where it has a connection of its own.
    func lane(to backend: LoopBackend, for exchange: Exchange) -> HTTP2Lane? {
        backend.lacksTunnels && Tunnel.isAskedFor(by: exchange) ? nil : self.lane(to: backend)
    }

    /// Opens a stream for an exchange, which is told of it as of a new connection.
    ///
    /// - Returns: False when the backend's address is not known.
    func openStream(_ lane: HTTP2Lane, backend: LoopBackend, for exchange: Exchange) -> Bool {
        let upstream = UpstreamHandler(pool: self, backend: backend, host: self.requestedHost(of: exchange.requestHead))
        upstream.exchange = exchange
        exchange.upstream = upstream
        return lane.open(backend: backend, for: upstream)
    }

    /// The backend negotiated HTTP/1.1 on a connection that another exchange got: so this one needs a connection of its own.
    func connectAgain(_ upstream: UpstreamHandler) {
        guard let exchange = upstream.exchange else { return }
        upstream.exchange = nil
        exchange.upstream = nil
        if !self.connect(backend: upstream.backend, for: exchange) {
            exchange.upstreamConnectFailed(error: StreamFailure.otherProtocol)
        }
    }
}

extension UpstreamHandler: StreamOwner {
    func streamOpened(_ connection: Connection, isReused: Bool) {
        let stream = (connection as? FramedConnection)?.stream
        self.isStream = stream != nil
        // Clients of HTTP/1.1 mark no fields.
        let names = self.exchange?.connection.stream?.stream.secretNames ?? []
        if !names.isEmpty { stream?.secretNames = names }
        self.isReused = isReused
        self.use(connection)
        self.connected()
        self.pool.connectEnded(self, .success(()))
    }

    /// The client is to keep these fields of the answer out of compression tables, as the backend does.
    func secretsArrived(_ names: [[UInt8]]) { self.exchange?.connection.stream?.stream.secretNames = names }

    func streamFailed(_ error: any Error) {
        if self.pool.settings.agreesOnProtocol, case StreamFailure.otherProtocol = error {
            self.pool.connectAgain(self)
        } else {
            self.pool.connectEnded(self, .failure(error))
        }
    }
}
