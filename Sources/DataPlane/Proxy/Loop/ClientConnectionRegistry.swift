import Backends
import Balancing
import Base
import EventLoops
import Routing

/// The HTTP client connections of one event loop, and the exchange objects that they share.
final class ClientConnectionRegistry {
    /// A linked list of all HTTP/1 client connections and all HTTP/2 and HTTP/3 streams, newest first.
    private(set) var firstConnection: ClientConnection?
    /// Idle exchange objects for reuse.
    private var spareExchanges: [Exchange] = []
    /// All HTTP/2 and HTTP/3 client connections.
    private var multiplexedConnections: [ObjectIdentifier: any MultiplexedClientConnection] = [:]
    private(set) var connectionCount = 0
    /// The number of ``BackgroundConnection``s, which are in the list but not in ``connectionCount``.
    var backgroundCount: Int = 0
    /// The node's client connection limit and this loop's rejection counts.
    var capacity = ClientConnectionCapacity()

    func add(_ connection: ClientConnection) {
        connection.nextConnection = self.firstConnection
        self.firstConnection?.previousConnection = connection
        self.firstConnection = connection
        if connection.isCounted { self.connectionOpened() }
    }

    func remove(_ connection: ClientConnection) {
        let previous = connection.previousConnection
        let next = connection.nextConnection
        connection.previousConnection = nil
        connection.nextConnection = nil
        if let previous { previous.nextConnection = next } else { self.firstConnection = next }
        next?.previousConnection = previous
        if connection.isCounted { self.connectionClosed() }
    }

    /// Returns a pooled or new exchange for a connection's next request.
    func takeExchange(for connection: ClientConnection) -> Exchange {
        guard let exchange = self.spareExchanges.popLast() else { return Exchange(for: connection) }
        exchange.assign(to: connection)
        return exchange
    }

    /// Keeps a finished exchange object for reuse, which may happen immediately.
    func recycle(_ exchange: Exchange) {
        if self.spareExchanges.count < BufferPool.maxSpareBuffers { self.spareExchanges.append(exchange) }
    }

    func add(_ connection: any MultiplexedClientConnection, on worker: Worker) {
        self.multiplexedConnections[ObjectIdentifier(connection)] = connection
        connection.clientInfo.lifetime = ConnectionLifetime(openedAt: worker.now, random: worker.random.next())
        self.connectionOpened()
    }

    func remove(_ connection: any MultiplexedClientConnection) {
        self.multiplexedConnections[ObjectIdentifier(connection)] = nil
        self.connectionClosed()
    }

    private func connectionOpened() {
        self.connectionCount += 1
        self.capacity.acquire()
    }

    /// Counts a connection that is about to be removed until a further call to ``connectionClosed()``.
    func keepConnectionSlot() {
        self.connectionCount += 1
        self.capacity.connectionSemaphore.forceAcquire()
    }

    func connectionClosed() {
        self.connectionCount -= 1
        self.capacity.connectionSemaphore.release()
    }

    /// Asks HTTP/2 and HTTP/3 clients to open no more streams.
    func drainMultiplexedConnections() {
        for connection in Array(self.multiplexedConnections.values) { connection.drain() }
    }

    /// Makes in-flight exchanges write their lines to the previous access log after a reload replaces it.
    func keepLoggingActiveExchanges(to previousLog: PerLoopAccessLogBuffer) {
        var connection = self.firstConnection
        while let current = connection {
            connection = current.nextConnection
            guard let exchange = current.exchange, exchange.accessLogLine != nil else { continue }
            let extras = exchange.ensureExtras()
            extras.accessLog = extras.accessLog ?? previousLog
        }
    }

    /// Closes client connections that have been idle for the given nanoseconds.
    ///
    /// Requiring some idle time makes it unlikely that the close races with a new request.
    func closeIdleClients(idleFor: UInt64, now: UInt64) {
        self.forEachClosableConnection { $0.closeIfIdle(for: idleFor, now: now) }
    }

    /// Visits the HTTP client connections that can carry further requests; `body` may close the one it is given.
    func forEachClosableConnection(_ body: (any GracefullyClosableConnection) -> Void) {
        var connection = self.firstConnection
        while let current = connection {
            connection = current.nextConnection
            if current.isReusableHTTP1Connection { body(current) }
        }
        for connection in Array(self.multiplexedConnections.values) { body(connection) }
    }

    /// Closes the tunnels of a backend that is down, and fails over its pending requests once it is silent.
    func failOverExchanges(from backend: PerLoopBackendState, now: UInt64) {
        // Identify the backend by its ``SharedBackendState``, since a tunnel opened before a reload holds a different
        // ``PerLoopBackendState`` for it.
        let down = backend.shared
        for connection in self.connections(where: { $0.exchange?.isInFlight(at: down) == true }) {
            guard let exchange = connection.exchange, exchange.isInFlight(at: down),
                backend.failover == .all || exchange.stateMachine.isTunnel
            else { continue }
            exchange.perform(BackendFailover.backendWentDown(exchange, now: now), now: now)
        }
    }

    /// Copies the matching connections to an array, since ending one may remove others from the list.
    func connections(where matches: (ClientConnection) -> Bool) -> [ClientConnection] {
        guard let first = self.firstConnection else { return [] }
        return sequence(first: first) { $0.nextConnection }.filter(matches)
    }

    /// Closes the tunnels of peers that have lost their access.
    func closeDeniedTunnels() {
        guard let first = self.firstConnection else { return }
        for connection in Array(sequence(first: first, next: \.nextConnection))
        where connection.listener.needsTunnelCheck && connection.exchange?.stateMachine.isTunnel == true {
            if !connection.mayKeepTunnel { connection.abort(.notAccepted) }
        }
    }

    private func closeWebSockets() {
        guard let first = self.firstConnection else { return }
        for connection in Array(sequence(first: first, next: \.nextConnection)) {
            Tunnel.sendWebSocketGoingAway(on: connection)
        }
        // Flush the WebSocket Close frames now, since aborting an HTTP/2 or HTTP/3 stream discards its unsent data.
        for connection in Array(self.multiplexedConnections.values) { connection.flushSession() }
    }

    func closeAll() {
        self.closeWebSockets()
        var connection = self.firstConnection
        while let current = connection {
            connection = current.nextConnection
            current.abort(.shutdown)
        }
        for connection in Array(self.multiplexedConnections.values) { connection.closeNow() }
    }
}
