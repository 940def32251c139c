import Base
import EventLoops
import Glibc
import NIOCore

/// The sockets of all health checks that use neither TLS nor HTTP/2.
///
/// These are raw sockets, because a SwiftNIO channel makes 19 system calls per check. The control event loop cannot
/// watch sockets that SwiftNIO does not own, so it polls them every few milliseconds while any are open.
///
/// Confined to the control event loop.
final class HealthCheckSockets: @unchecked Sendable {
    /// The intervals for polling health check sockets: `busy` after recent socket events, otherwise `idle`.
    private static let pollIntervals = (busy: TimeAmount.milliseconds(1), idle: TimeAmount.milliseconds(4))

    private let eventLoop: any EventLoop
    /// The I/O loop that polls the health check sockets, created on first use.
    private var socketPollingLoop: EpollEventLoop?
    /// The number of open connections.
    private var openConnectionCount = 0
    private var isPollScheduled = false
    private var isPolling = false

    init(eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    /// Starts connecting to an address.
    ///
    /// - Parameters:
    ///   - address: The backend's address.
    ///   - source: The local address, or nil to let the kernel choose.
    ///   - isProbe: Whether nothing will be exchanged, so that the server need not see the connection.
    ///   - handler: Reads the response.
    ///   - completion: Called later with the open connection or the error.
    /// - Returns: The connection, or nil if no file descriptor is available.
    func connect(
        to address: SocketAddress,
        from source: SocketAddress? = nil,
        isProbe: Bool,
        handler: HealthCheckHandler,
        completion: @escaping (Result<Connection, any Error>) -> Void
    ) -> Connection? {
        guard let loop = self.socketPollingLoop ?? (try? EpollEventLoop.embedded()) else { return nil }
        self.socketPollingLoop = loop
        let connection = SocketConnection(to: address, from: source, for: .background, isProbe: isProbe, on: loop)
        connection.delegate = HealthCheckSocketDelegate(connection, handler, onConnectResult: completion) {
            self.openConnectionCount -= 1
        }
        connection.read()
        self.openConnectionCount += 1
        if !self.isPollScheduled { self.schedulePoll(after: Self.pollIntervals.busy) }
        return connection
    }

    /// Handles pending socket events and returns whether there were any.
    @discardableResult
    func pollSocketEvents() -> Bool {
        guard let loop = self.socketPollingLoop, self.openConnectionCount > 0, !self.isPolling else { return false }
        self.isPolling = true
        defer { self.isPolling = false }
        return loop.pollOnce()
    }

    private func schedulePoll(after delay: TimeAmount) {
        self.isPollScheduled = true
        self.eventLoop.scheduleTask(in: delay) {
            let isBusy = self.pollSocketEvents()
            self.isPollScheduled = false
            if self.openConnectionCount > 0 {
                self.schedulePoll(after: isBusy ? Self.pollIntervals.busy : Self.pollIntervals.idle)
            }
        }
    }
}

/// Forwards connection events to the health check's handler.
private final class HealthCheckSocketDelegate: ConnectionDelegate {
    private let connection: Connection
    private let handler: HealthCheckHandler
    private var onConnectResult: ((Result<Connection, any Error>) -> Void)?
    private let onClose: () -> Void

    init(
        _ connection: Connection,
        _ handler: HealthCheckHandler,
        onConnectResult: @escaping (Result<Connection, any Error>) -> Void,
        onClose: @escaping () -> Void
    ) {
        self.connection = connection
        self.handler = handler
        self.onConnectResult = onConnectResult
        self.onClose = onClose
    }

    func connected() { self.onConnectResult.take()?(.success(self.connection)) }
    func received(_ bytes: ByteBuffer) { self.handler.read(bytes) }
    func readCompleted() { self.connection.read() }
    func inputEnded() { self.connection.close() }

    func connectionEnded(_ error: (any Error)?) {
        self.onClose()
        if let opened = self.onConnectResult.take() {
            // ECONNRESET means that the connection was established and then reset before the sockets were polled.
            guard let error = error as? IOError, error.errnoCode == ECONNRESET else {
                return opened(.failure(error ?? ChannelError.eof))
            }
            opened(.success(self.connection))
        }
        self.handler.connectionEnded()
    }
}
