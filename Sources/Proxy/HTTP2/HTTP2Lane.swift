import Backends
import Certificates
import EventLoops
import NIOCore

/// The HTTP/2 connections of one event loop to a pool's backends, called a lane.
///
/// Many exchanges share each connection; in other pools a connection serves one exchange at a time.
///
/// Confined to its event loop.
final class HTTP2Lane {
    private unowned(unsafe) let pool: LoopPool

    init(pool: LoopPool) { self.pool = pool }

    /// Opens a stream to a backend for an owner, over the first connection with room for it or over a new one.
    ///
    /// - Returns: False when the backend's address is not known.
    func open(backend: LoopBackend, for owner: any StreamOwner) -> Bool {
        if let connection = backend.connections.first(where: { $0.hasRoom && $0.host == owner.host }) {
            connection.open(for: owner)
            return true
        }
        let round = AddressRound(
            backend.shared,
            timeout: self.pool.settings.connectTimeout,
            now: self.pool.worker.now
        )
        guard let round, self.connect(round, backend: backend, for: [owner]) else { return false }
        backend.counts.connects &+= 1
        return true
    }

    /// Connects to one address of a backend, for the owners that wait; false when its TLS cannot begin.
    func connect(_ round: AddressRound, backend: LoopBackend, for waiting: [any StreamOwner]) -> Bool {
        var tls: SecuredConnection?
        if let secured = self.pool.shared.tls {
            let (endpoint, host) = (backend.shared.endpoint, waiting.first?.host)
            guard let handler = try? secured.handler(for: endpoint, host: host) else { return false }
            tls = SecuredConnection(handler)
        }
        self.add(backend: backend, tls: tls, for: waiting).connect(round)
        return true
    }

    /// Takes over a connection that has turned out to speak HTTP/2, and gives its owner a stream there.
    func adopt(_ bytes: Connection, backend: LoopBackend, for owner: any StreamOwner) {
        backend.speaksText = false
        let connection = self.add(backend: backend, tls: nil, for: [owner])
        connection.use(bytes)
        connection.opened()
        bytes.read()
    }

    private func add(
        backend: LoopBackend,
        tls: SecuredConnection?,
        for waiting: [any StreamOwner]
    ) -> UpstreamHTTP2 {
        let host = waiting.first?.host
        let connection = UpstreamHTTP2(lane: self, pool: self.pool, backend: backend, tls: tls, host: host)
        backend.connections.append(connection)
        for owner in waiting { connection.open(for: owner) }
        return connection
    }

    /// A connection for one host waits for exchanges: the one that has done so for longest ends where more wait than may be kept.
    func becameIdle(_ connection: UpstreamHTTP2) {
        let backend = connection.backend
        self.remove(connection)
        backend.connections.append(connection)
        let idle = backend.connections.filter(\.isIdle)
        if idle.count > max(1, self.pool.settings.keepalive) { idle[0].leave() }
    }

    /// Forgets a connection that takes no more exchanges.
    func remove(_ connection: UpstreamHTTP2) {
        connection.backend.connections.removeAll { $0 === connection }
    }

    /// Lets the connections to a backend end with the exchanges that they have.
    func drop(_ backend: LoopBackend) {
        let connections = backend.connections
        backend.connections = []
        for connection in connections { connection.leave() }
    }
}
