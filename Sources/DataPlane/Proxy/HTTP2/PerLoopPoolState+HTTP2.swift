import Backends
import EventLoops
import Multiplexing

/// Exchanges with backends that use or may negotiate HTTP/2.
extension PerLoopPoolState {
    /// Returns the HTTP/2 connection pool, or nil if the backend uses HTTP/1.1.
    func http2ConnectionPool(to backend: PerLoopBackendState) -> HTTP2ConnectionPool? {
        backend.negotiatedHTTP1 ? nil : self.http2Pool
    }

    /// Returns the HTTP/2 connection pool, or nil if this exchange must use HTTP/1.1.
    func http2ConnectionPool(to backend: PerLoopBackendState, for exchange: Exchange) -> HTTP2ConnectionPool? {
        backend.lacksExtendedConnect && Tunnel.isUpgradeRequested(by: exchange)
            ? nil : self.http2ConnectionPool(to: backend)
    }

    /// Opens a stream, which the exchange sees as a new connection.
    ///
    /// - Returns: False if the backend's address is unknown.
    func openStream(_ connectionPool: HTTP2ConnectionPool, backend: PerLoopBackendState, for exchange: Exchange) -> Bool
    {
        let upstream = UpstreamConnection(
            pool: self,
            backend: backend,
            dedicatedHost: self.sniHost(of: exchange.requestHead)
        )
        upstream.exchange = exchange
        exchange.upstream = upstream
        return connectionPool.openStream(backend: backend, for: upstream)
    }

    /// Opens an HTTP/1.1 connection for a request that was waiting for an HTTP/2 stream.
    ///
    /// If the backend negotiates HTTP/1.1, only the first waiting request can use that connection, so the others need
    /// their own.
    func reconnectWithHTTP1(_ upstream: UpstreamConnection) {
        guard let exchange = upstream.exchange else { return }
        upstream.exchange = nil
        exchange.upstream = nil
        if !self.connect(backend: upstream.backend, for: exchange) {
            exchange.upstreamConnectFailed(error: HTTP2BackendError.notNegotiated)
        }
    }
}

extension UpstreamConnection: UpstreamStreamRequester {
    func streamOpened(_ connection: Connection, isReused: Bool) {
        let stream = (connection as? StreamConnectionAdapter)?.stream
        self.isHTTP2Stream = stream != nil
        self.isCounted = stream == nil
        // Only HTTP/2 and HTTP/3 clients can mark headers as never-indexed, so the list is empty for HTTP/1.1.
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
