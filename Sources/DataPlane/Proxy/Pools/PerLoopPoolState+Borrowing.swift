import Backends
import EventLoops
import Glibc
import NIOCore

/// Moves idle HTTP/1.1 connections between event loops, so that their number does not grow with the thread count.
///
/// A loop without an idle connection sends a task to one that has had some. Only a plain socket can move. For any other
/// kind, the lender closes a connection instead if the new one would exceed the backend's `max_connections`.
extension PerLoopPoolState {
    /// A socket on its way to another loop.
    private struct Loan: Sendable {
        let socket: CInt
        let address: SocketAddress
        let announcedTimeout: UInt64?
    }

    private struct LoanRequest: Sendable {
        let pool: SharedPoolState
        let backend: SharedBackendState
        let borrower: Worker
        let wantsSocket: Bool
        /// How many more loops may be asked.
        var hops: Int
        /// Runs on the borrower's loop.
        let completion: @Sendable (Loan?) -> Void
    }

    /// The number of loans after which a loop opens a connection, since a busy loop is better off with its own.
    private static let maxBorrowCount: Int = 24
    /// The number of loops to ask when opening a connection is also an option.
    private static let maxHops: Int = 4

    func setLender(of backend: PerLoopBackendState, hasIdle: Bool) {
        backend.isLender = hasIdle
        backend.shared.connections.setLender(self.worker.index, hasIdle: hasIdle)
    }

    /// Asks the other loops for a connection, or returns false if the caller should open one now.
    func borrowConnection(to backend: PerLoopBackendState, for exchange: Exchange) -> Bool {
        let isAtLimit: Bool = self.hasConnectionLimits && self.spareConnections(at: backend) <= 0
        if isAtLimit, let unsuitable = self.takeUnpinnedConnection(to: backend) {
            unsuitable.close()
            return false
        }
        let wantsSocket: Bool =
            self.shared.tls == nil && !self.settings.limitsReuseToSameClientOrHost
            && !exchange.needsNewUpstreamConnection
        guard isAtLimit || wantsSocket && backend.borrowCount < Self.maxBorrowCount,
            let lender = backend.shared.connections.lender(for: self.worker.index)
        else { return false }
        backend.borrowCount += 1
        let upstream: UpstreamConnection = UpstreamConnection(pool: self, backend: backend)
        upstream.exchange = exchange
        exchange.upstream = upstream
        let request: LoanRequest = LoanRequest(
            pool: self.shared,
            backend: backend.shared,
            borrower: self.worker,
            wantsSocket: wantsSocket,
            hops: isAtLimit ? self.worker.loopCount : Self.maxHops
        ) { self.finishBorrowing($0, as: upstream) }
        Self.send(request, to: self.worker.allWorkers[lender])
        return true
    }

    private static func send(_ request: LoanRequest, to lender: Worker) {
        lender.eventLoop.execute {
            var request: LoanRequest = request
            var loan: Loan?
            request.hops -= 1
            if lender.perLoopState(of: request.pool)?.lend(request, &loan) == false, request.hops > 0,
                let next = request.backend.connections.lender(for: request.borrower.index)
            {
                return Self.send(request, to: lender.allWorkers[next])
            }
            request.borrower.eventLoop.execute { [request, loan] in request.completion(loan) }
        }
    }

    /// Hands over or closes an idle connection, or returns false if this loop has none.
    private func lend(_ request: LoanRequest, _ loan: inout Loan?) -> Bool {
        guard let index = self.backendList.index(of: request.backend) else { return true }
        let backend: PerLoopBackendState = self.backends[index]
        let upstream: UpstreamConnection? = self.takeUnpinnedConnection(to: backend)
        if upstream == nil || backend.idleConnections.isEmpty { self.setLender(of: backend, hasIdle: false) }
        guard let upstream else { return false }
        guard request.wantsSocket, let address = upstream.address, backend.shared.hasAddress(address),
            let socket = (upstream.transport as? SocketConnection)?.detachIdleSocket()
        else {
            upstream.close()
            return true
        }
        // The socket stays counted while it moves.
        backend.shared.connections.addOpen(1)
        self.worker.timers.remove(upstream)
        upstream.detachTransport()
        loan = Loan(socket: socket, address: address, announcedTimeout: upstream.announcedTimeout)
        return true
    }

    private func takeUnpinnedConnection(to backend: PerLoopBackendState) -> UpstreamConnection? {
        self.takeIdleConnection(backend: backend) { $0.pinnedConnectionSet == nil }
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
        guard !self.worker.isStopped else { return _ = close(loan.socket) }
        let connection: SocketConnection = SocketConnection(
            adopting: loan.socket,
            to: loan.address,
            on: self.worker.epollLoop
        )
        (upstream.address, upstream.isReused, upstream.isCounted) = (loan.address, true, true)
        upstream.backend.shared.connections.addOpen(-1)
        upstream.announcedTimeout = loan.announcedTimeout
        upstream.attach(connection)
        // The backend's idle timeout is already running, so the connection cannot wait for another exchange.
        if upstream.exchange == nil, loan.announcedTimeout != .max { return upstream.close() }
        connection.open()
        connection.read()
        self.connectEnded(upstream, .success(()))
    }
}
