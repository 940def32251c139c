import EventLoops
import Glibc
import NIOCore

/// The sockets of all health checks that use neither TLS nor HTTP/2.
///
/// These are raw sockets, because a SwiftNIO channel makes 19 system calls per check. The control event loop cannot
/// watch foreign sockets, so it polls them every few milliseconds while any are open.
///
/// Confined to the control event loop.
final class HealthCheckSockets: @unchecked Sendable {
    /// The polling intervals with and without recent events.
    private static let pollIntervals = (busy: TimeAmount.milliseconds(1), idle: TimeAmount.milliseconds(4))

    private let eventLoop: any EventLoop
    /// The socket loop, created on first use.
    private var loop: SocketLoop?
    /// The number of open connections.
    private var openConnectionCount = 0
    private var isPollScheduled = false
    private var isPolling = false

    init(eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    /// Starts connecting to an address.
    ///
    /// - Parameters:
    ///   - address: The backend's address.
    ///   - handler: Reads the response.
    ///   - opened: Called later with the open connection or the error.
    /// - Returns: The connection, or nil if no file descriptor is available.
    func connect(
        to address: SocketAddress,
        _ handler: HealthCheckHandler,
        opened: @escaping (Result<Connection, any Error>) -> Void
    ) -> Connection? {
        guard let loop = self.loop ?? (try? SocketLoop.embedded()) else { return nil }
        self.loop = loop
        let connection = SocketConnection(to: address, on: loop)
        connection.delegate = CheckConnectionDelegate(connection, handler, opened: opened) {
            self.openConnectionCount -= 1
        }
        connection.read()
        self.openConnectionCount += 1
        if !self.isPollScheduled { self.schedulePoll(after: Self.pollIntervals.busy) }
        return connection
    }

    /// Handles pending socket events and returns whether there were any.
    @discardableResult
    func poll() -> Bool {
        guard let loop = self.loop, self.openConnectionCount > 0, !self.isPolling else { return false }
        self.isPolling = true
        defer { self.isPolling = false }
        return loop.pollOnce()
    }

    private func schedulePoll(after delay: TimeAmount) {
        self.isPollScheduled = true
        self.eventLoop.scheduleTask(in: delay) {
            let isBusy = self.poll()
            self.isPollScheduled = false
            if self.openConnectionCount > 0 {
                self.schedulePoll(after: isBusy ? Self.pollIntervals.busy : Self.pollIntervals.idle)
            }
        }
    }
}

/// Forwards connection events to the health check's handler.
private final class CheckConnectionDelegate: ConnectionDelegate {
    private let connection: Connection
    private let handler: HealthCheckHandler
    private var opened: ((Result<Connection, any Error>) -> Void)?
    private let ended: () -> Void

    init(
        _ connection: Connection,
        _ handler: HealthCheckHandler,
        opened: @escaping (Result<Connection, any Error>) -> Void,
        ended: @escaping () -> Void
    ) {
        self.connection = connection
        self.handler = handler
        self.opened = opened
        self.ended = ended
    }

    func connected() { self.opened.take()?(.success(self.connection)) }
    func received(_ bytes: ByteBuffer) { self.handler.read(bytes) }
    func readEnded() { self.connection.read() }
    func inputEnded() { self.connection.close() }

    func connectionEnded(_ error: (any Error)?) {
        self.ended()
        if let opened = self.opened.take() {
            // ECONNRESET means that the connection was established and then reset before the sockets were polled.
            guard let error = error as? IOError, error.errnoCode == ECONNRESET else {
                return opened(.failure(error ?? ChannelError.eof))
            }
            opened(.success(self.connection))
        }
        self.handler.connectionEnded()
    }
}
