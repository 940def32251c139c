import Backends
import EventLoops
import Glibc
import Multiplexing
import NIOCore

/// Shares backend connections between event loops, so that their number does not grow with the thread count.
///
/// A loop without an idle connection sends a task to one that has had some. Only a plain socket can move. At the
/// backend's `max_connections`, TLS connections and HTTP/2 streams are relayed, and unsuitable connections are closed.
extension PerLoopPoolState {
    private struct Loan: Sendable {
        enum Transport: Sendable {
            case socket(CInt, SocketAddress)
            case relay(ConnectionRelay, isStream: Bool)
        }

        let transport: Transport
        var address: SocketAddress?
        var announcedTimeout: UInt64?
        var idleSince: UInt64 = 0
    }

    private struct LoanRequest: Sendable {
        let pool: SharedPoolState
        let backend: SharedBackendState
        let borrower: Worker
        /// Whether an existing connection will do; otherwise the lender closes one to make room.
        let canReuse: Bool
        let neverIndexed: [[UInt8]]
        /// How many more loops may be asked.
        var hops: Int
        /// Runs on the borrower's loop.
        let completion: @Sendable (Loan?) -> Void

        func finish(_ loan: Loan?) { self.borrower.eventLoop.execute { self.completion(loan) } }
    }

    /// The number of requests to a backend after which a loop opens a connection instead of borrowing one.
    ///
    /// A busy loop thus soon has all the connections that it needs, and at least 15 in 16 requests still reuse one.
    private static let requestsPerConnect: UInt64 = 16
    /// The number of loops to ask when opening a connection is also an option.
    private static let maxHops: Int = 4

    func setLender(of backend: PerLoopBackendState, hasIdle: Bool) {
        backend.isLender = hasIdle
        backend.shared.connections.setLender(self.worker.index, hasIdle: hasIdle)
    }

    /// Asks the other loops for a connection, or returns false if the caller should open one now.
    func borrowConnection(to backend: PerLoopBackendState, for exchange: Exchange) -> Bool {
        let isAtLimit: Bool = self.hasConnectionLimits && self.spareConnections(at: backend) <= 0
        guard isAtLimit || self.http2Pool == nil && self.shared.tls == nil,
            !backend.http2Connections.contains(where: \.canOpenAnotherStream)
        else { return false }
        if isAtLimit, let unsuitable = self.takeUnpinnedConnection(to: backend) {
            unsuitable.close()
            return false
        }
        let canReuse: Bool =
            !self.settings.limitsReuseToSameClientOrHost && !exchange.needsNewUpstreamConnection
            && (self.http2Pool == nil || !Tunnel.isUpgradeRequested(by: exchange))
        let isBusy: Bool = backend.counts.requests &- backend.requestsAtConnect >= Self.requestsPerConnect
        guard isAtLimit || canReuse && !isBusy,
            let lender = backend.shared.connections.lender(for: self.worker.index)
        else { return false }
        let upstream: UpstreamConnection = UpstreamConnection(pool: self, backend: backend)
        upstream.exchange = exchange
        exchange.upstream = upstream
        let request: LoanRequest = LoanRequest(
            pool: self.shared,
            backend: backend.shared,
            borrower: self.worker,
            canReuse: canReuse,
            neverIndexed: exchange.connection.stream?.stream.sensitiveHeaderNames ?? [],
            hops: isAtLimit ? self.worker.loopCount : Self.maxHops
        ) { self.finishBorrowing($0, as: upstream) }
        Self.send(request, to: self.worker.allWorkers[lender])
        return true
    }

    private static func send(_ request: LoanRequest, to lender: Worker) {
        lender.eventLoop.execute {
            guard let pool = lender.perLoopState(of: request.pool),
                let index = pool.backendList.index(of: request.backend)
            else { return request.finish(nil) }
            let backend: PerLoopBackendState = pool.backends[index]
            guard !pool.lendStream(to: backend, request), !pool.lendConnection(to: backend, request) else { return }
            var request: LoanRequest = request
            request.hops -= 1
            guard request.hops > 0, let next = request.backend.connections.lender(for: request.borrower.index) else {
                return request.finish(nil)
            }
            Self.send(request, to: lender.allWorkers[next])
        }
    }

    /// Opens a stream or closes an idle HTTP/2 connection, or returns false if this loop has no suitable connection.
    private func lendStream(to backend: PerLoopBackendState, _ request: LoanRequest) -> Bool {
        guard
            let connection = backend.http2Connections.first(where: {
                request.canReuse ? $0.canOpenAnotherStream : $0.isIdle
            })
        else { return false }
        guard request.canReuse else {
            connection.drain()
            request.finish(nil)
            return true
        }
        connection.openStream(
            for: RelayedStreamRequester(neverIndexed: request.neverIndexed) { stream in
                guard let stream else { return request.finish(nil) }
                // The backend may have negotiated HTTP/1.1 instead.
                let isStream: Bool = stream is StreamConnectionAdapter
                if !isStream { backend.shared.connections.addOpen(1) }
                request.finish(
                    Loan(transport: .relay(ConnectionRelay(stream, on: self.worker.eventLoop), isStream: isStream))
                )
            }
        )
        return true
    }

    /// Hands over or closes an idle HTTP/1.1 connection, or returns false if this loop has none.
    private func lendConnection(to backend: PerLoopBackendState, _ request: LoanRequest) -> Bool {
        let upstream: UpstreamConnection? = self.takeUnpinnedConnection(to: backend)
        if upstream == nil || backend.idleConnections.isEmpty { self.setLender(of: backend, hasIdle: false) }
        guard let upstream else { return false }
        if request.canReuse, self.setAsideIfExpiring(upstream, now: self.worker.now) {
            request.finish(nil)
            return true
        }
        guard request.canReuse, upstream.isOpen, upstream.address.map(backend.shared.hasAddress) != false,
            let transport = self.detach(upstream)
        else {
            upstream.close()
            request.finish(nil)
            return true
        }
        request.finish(
            Loan(
                transport: transport,
                address: upstream.address,
                announcedTimeout: upstream.announcedTimeout,
                idleSince: upstream.lastExchangeEndedAt
            )
        )
        return true
    }

    private func detach(_ upstream: UpstreamConnection) -> Loan.Transport? {
        guard let connection = upstream.transport else { return nil }
        var moved: Loan.Transport?
        if let plain = connection as? SocketConnection {
            guard let address = upstream.address, let socket = plain.detachIdleSocket() else { return nil }
            moved = .socket(socket, address)
        }
        // The connection stays counted while it changes hands.
        upstream.backend.shared.connections.addOpen(1)
        self.worker.timers.remove(upstream)
        upstream.detachTransport()
        return moved
            ?? .relay(
                upstream.relayed.take()?.detach() ?? ConnectionRelay(connection, on: self.worker.eventLoop),
                isStream: false
            )
    }

    private func takeUnpinnedConnection(to backend: PerLoopBackendState) -> UpstreamConnection? {
        self.takeIdleConnection(backend: backend) { $0.pinnedConnectionSet == nil }
    }

    /// Closes the idle connections beyond a `max_connections` that has been lowered.
    func closeExcessConnections() {
        for backend in self.backendsIfCreated {
            while self.spareConnections(at: backend) < 0, let upstream = self.takeUnpinnedConnection(to: backend) {
                upstream.close()
            }
            for connection in backend.http2Connections where connection.isIdle && self.spareConnections(at: backend) < 0
            { connection.drain() }
        }
    }

    private func finishBorrowing(_ loan: Loan?, as upstream: UpstreamConnection) {
        guard let loan else {
            guard let exchange = upstream.exchange.take() else { return }
            exchange.upstream = nil
            if !self.openConnection(to: upstream.backend, for: exchange) {
                exchange.upstreamConnectFailed(error: ChannelError.eof)
            }
            return
        }
        // After shutdown, this may run on the lender's thread.
        switch loan.transport {
        case .socket(let socket, let address):
            guard !self.worker.isStopped else { return _ = close(socket) }
            let connection: SocketConnection = SocketConnection(
                adopting: socket,
                to: address,
                on: self.worker.epollLoop
            )
            upstream.attach(connection)
            connection.open()
        case .relay(let relay, let isStream):
            guard !self.worker.isStopped else { return relay.perform { $0.close() } }
            upstream.isHTTP2Stream = isStream
            if self.settings.negotiatesProtocol { upstream.backend.negotiatedHTTP1 = !isStream }
            let connection: RelayedConnection = RelayedConnection(relay, on: self.worker.eventLoop)
            upstream.relayed = connection
            upstream.attach(connection)
        }
        (upstream.address, upstream.announcedTimeout, upstream.isReused) = (loan.address, loan.announcedTimeout, true)
        upstream.lastExchangeEndedAt = loan.idleSince
        if !upstream.isHTTP2Stream {
            upstream.isCounted = true
            upstream.backend.shared.connections.addOpen(-1)
        }
        // The backend's idle timeout is already running, so the connection cannot wait for another exchange.
        if upstream.exchange == nil, loan.announcedTimeout != .max { return upstream.close() }
        upstream.transport?.read()
        self.connectEnded(upstream, .success(()))
    }
}
