import Backends
import EventLoops
import Multiplexing

/// Exchanges with backends that use or may negotiate HTTP/2.
extension LoopPool {
    /// Returns the HTTP/2 connection pool, or nil if the backend uses HTTP/1.1.
    func connectionPool(to backend: LoopBackend) -> HTTP2ConnectionPool? { backend.usesHTTP1 ? nil : self.http2Pool }

    /// Returns the HTTP/2 connection pool, or nil if this exchange must use HTTP/1.1.
    func connectionPool(to backend: LoopBackend, for exchange: Exchange) -> HTTP2ConnectionPool? {
        backend.lacksExtendedConnect && Tunnel.isUpgradeRequested(by: exchange) ? nil : self.connectionPool(to: backend)
    }

    /// Opens a stream, which the exchange sees as a new connection.
    ///
    /// - Returns: False if the backend's address is unknown.
    func openStream(_ connectionPool: HTTP2ConnectionPool, backend: LoopBackend, for exchange: Exchange) -> Bool {
        let upstream = UpstreamHandler(pool: self, backend: backend, host: self.requestedHost(of: exchange.requestHead))
        upstream.exchange = exchange
        exchange.upstream = upstream
        return connectionPool.openStream(backend: backend, for: upstream)
    }

    /// Opens a dedicated connection after the shared one negotiated HTTP/1.1 and went to another exchange.
    func reconnectWithHTTP1(_ upstream: UpstreamHandler) {
        guard let exchange = upstream.exchange else { return }
        upstream.exchange = nil
        exchange.upstream = nil
        if !self.connect(backend: upstream.backend, for: exchange) {
            exchange.upstreamConnectFailed(error: HTTP2BackendError.notNegotiated)
        }
    }
}

extension UpstreamHandler: UpstreamStreamRequester {
    func streamOpened(_ connection: Connection, isReused: Bool) {
        let stream = (connection as? StreamConnectionAdapter)?.stream
        self.isHTTP2Stream = stream != nil
        // HTTP/1.1 clients have no never-indexed headers.
        let names = self.exchange?.connection.stream?.stream.sensitiveHeaderNames ?? []
        if !names.isEmpty { stream?.sensitiveHeaderNames = names }
        self.isReused = isReused
        self.attach(connection)
        self.connected()
        self.pool.connectEnded(self, .success(()))
    }

    /// Keeps the backend's never-indexed response headers out of the client's compression tables too.
    func setNeverIndexedHeaders(_ names: [[UInt8]]) {
        self.exchange?.connection.stream?.stream.sensitiveHeaderNames = names
    }

    func streamFailed(_ error: any Error) {
        if self.pool.settings.negotiatesProtocol, case HTTP2BackendError.notNegotiated = error {
            self.pool.reconnectWithHTTP1(self)
        } else {
            self.pool.connectEnded(self, .failure(error))
        }
    }
}
