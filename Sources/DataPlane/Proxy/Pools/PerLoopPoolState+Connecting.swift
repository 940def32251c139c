import Backends
import Certificates
import EventLoops
import NIOCore
import TLS

/// Opening new backend connections.
extension PerLoopPoolState {
    /// Borrows or opens a connection and then calls the exchange's `upstreamConnected` or `upstreamConnectFailed`.
    ///
    /// - Returns: False if the backend's address is unknown.
    func connect(backend: PerLoopBackendState, for exchange: Exchange) -> Bool {
        self.borrowConnection(to: backend, for: exchange) || self.openConnection(to: backend, for: exchange)
    }

    func openConnection(to backend: PerLoopBackendState, for exchange: Exchange) -> Bool {
        if let connectionPool = self.http2ConnectionPool(to: backend, for: exchange) {
            return self.openStream(connectionPool, backend: backend, for: exchange)
        }
        backend.requestsAtConnect = backend.counts.requests
        let failover = BackendAddressFailover(
            backend.shared,
            timeout: self.settings.connectTimeout,
            now: self.worker.now
        )
        guard let failover, self.connect(failover, backend: backend, for: exchange) else { return false }
        backend.counts.connects &+= 1
        return true
    }

    /// Connects to one backend address.
    ///
    /// Returns false if TLS setup fails.
    private func connect(_ failover: BackendAddressFailover, backend: PerLoopBackendState, for exchange: Exchange)
        -> Bool
    {
        var tls: TLSConnectionState?
        let host = self.sniHost(of: exchange.requestHead)
        if let pool = self.shared.tls {
            let (endpoint, isTunnel) = (backend.shared.endpoint, Tunnel.isUpgradeRequested(by: exchange))
            guard let handler = try? pool.makeTLSHandler(for: endpoint, host: host, isHTTP1: isTunnel) else {
                return false
            }
            tls = TLSConnectionState(handler)
        }
        let upstream = UpstreamConnection(pool: self, backend: backend, tls: tls, dedicatedHost: host)
        upstream.exchange = exchange
        exchange.upstream = upstream
        if let version = self.settings.proxyProtocolVersion {
            UpstreamProxyProtocol.prepareHeader(upstream, version, for: exchange)
        }
        upstream.connect(failover, now: self.worker.now)
        return true
    }

    /// Tries the backend's next address, if any, after a connect error.
    func connectFailed(_ upstream: UpstreamConnection, _ failover: BackendAddressFailover, _ error: any Error) {
        // The exchange is notified only when the last address fails.
        switch failover.recordFailure(error, now: self.worker.now) {
        case .next(let rest):
            guard let exchange = upstream.exchange else { return }
            upstream.exchange = nil
            exchange.upstream = nil
            if !self.connect(rest, backend: upstream.backend, for: exchange) {
                exchange.upstreamConnectFailed(error: error)
            }
        case .exhausted(let reason):
            self.connectEnded(upstream, .failure(reason))
        }
    }

    /// Hands a new connection or its error to the exchange, or pools the connection if the exchange has ended.
    func connectEnded(_ upstream: UpstreamConnection, _ result: Result<Void, any Error>) {
        if case .success = result { upstream.markOpen() }
        switch (result, upstream.exchange) {
        case (.success, let exchange?):
            exchange.upstreamConnected(upstream)
        case (.success, nil) where upstream.proxyHeader != nil || upstream.isHTTP2Stream:
            // The exchange that requested this connection has already ended.
            upstream.close()
        case (.success, nil):
            self.keepIdleConnection(upstream, now: self.worker.now)
        case (.failure(let error), let exchange):
            upstream.detachTransport()
            upstream.exchange = nil
            exchange?.upstream = nil
            exchange?.upstreamConnectFailed(error: error)
        }
    }
}
