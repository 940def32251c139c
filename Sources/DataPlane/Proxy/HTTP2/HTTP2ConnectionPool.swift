import Backends
import Certificates
import EventLoops
import NIOCore
import TLS

/// One event loop's multiplexed HTTP/2 connections to a pool's backends.
///
/// Confined to its event loop.
final class HTTP2ConnectionPool {
    private unowned(unsafe) let pool: PerLoopPoolState

    init(pool: PerLoopPoolState) { self.pool = pool }

    /// Opens a stream on the first connection with capacity, or on a new connection.
    ///
    /// - Returns: False if the backend's address is unknown.
    func openStream(backend: PerLoopBackendState, for requester: any UpstreamStreamRequester) -> Bool {
        if let connection = backend.http2Connections.first(where: {
            $0.canOpenAnotherStream && $0.dedicatedSNIHost == requester.dedicatedSNIHost
        }) {
            connection.openStream(for: requester)
            return true
        }
        let failover = BackendAddressFailover(
            backend.shared,
            timeout: self.pool.settings.connectTimeout,
            now: self.pool.worker.now
        )
        guard let failover, self.connect(failover, backend: backend, for: [requester]) else { return false }
        backend.counts.connects &+= 1
        return true
    }

    /// Connects to one backend address on behalf of the pending stream requests.
    ///
    /// Returns false if TLS setup fails.
    func connect(
        _ failover: BackendAddressFailover,
        backend: PerLoopBackendState,
        for requesters: [any UpstreamStreamRequester]
    )
        -> Bool
    {
        var tls: TLSConnectionState?
        if let secured = self.pool.shared.tls {
            let (endpoint, host) = (backend.shared.endpoint, requesters.first?.dedicatedSNIHost)
            guard let handler = try? secured.makeTLSHandler(for: endpoint, host: host) else { return false }
            tls = TLSConnectionState(handler)
        }
        self.addConnection(backend: backend, tls: tls, for: requesters).connect(failover)
        return true
    }

    /// Adopts a backend connection that negotiated HTTP/2, and opens a stream on it for the requester.
    func adopt(_ transport: Connection, backend: PerLoopBackendState, for requester: any UpstreamStreamRequester) {
        backend.negotiatedHTTP1 = false
        let connection = self.addConnection(backend: backend, tls: nil, for: [requester])
        connection.attachTransport(transport)
        connection.markEstablished()
        transport.read()
    }

    private func addConnection(
        backend: PerLoopBackendState,
        tls: TLSConnectionState?,
        for requesters: [any UpstreamStreamRequester]
    ) -> UpstreamHTTP2Connection {
        let host = requesters.first?.dedicatedSNIHost
        let connection = UpstreamHTTP2Connection(
            connectionPool: self,
            pool: self.pool,
            backend: backend,
            tls: tls,
            dedicatedHost: host
        )
        backend.http2Connections.append(connection)
        for requester in requesters { connection.openStream(for: requester) }
        return connection
    }

    /// Records that a connection dedicated to one host name is idle, and closes the oldest idle connection if the
    /// `keepalive` limit is exceeded.
    func connectionBecameIdle(_ connection: UpstreamHTTP2Connection) {
        let backend = connection.backend
        self.remove(connection)
        backend.http2Connections.append(connection)
        let idle = backend.http2Connections.filter(\.isIdle)
        if idle.count > max(1, self.pool.settings.maxIdleConnections) { idle[0].drain() }
    }

    /// Removes a connection that accepts no more streams.
    func remove(_ connection: UpstreamHTTP2Connection) {
        connection.backend.http2Connections.removeAll { $0 === connection }
    }

    /// Closes a backend's connections once their current streams finish.
    func drainConnections(_ backend: PerLoopBackendState) {
        let connections = backend.http2Connections
        backend.http2Connections = []
        for connection in connections { connection.drain() }
    }
}
