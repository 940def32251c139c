import EventLoops
import Glibc
import NIOCore
import Synchronization

/// Accepts connections on one event loop and distributes them to all loops.
///
/// A single accepting loop avoids the thundering herd and the uneven load that it causes.
///
/// Confined to that event loop, unless noted otherwise.
final class SocketAcceptor: SocketEventSource, ConnectionAcceptor, @unchecked Sendable {
    /// The delay before `accept` is retried after file descriptors or memory ran out.
    private static let retryDelay = TimeAmount.milliseconds(100)

    let socket: ListeningSocket
    private let loop: EpollEventLoop
    private let listener: PerLoopListenerState
    private let dispatchers: [ConnectionDispatcher]
    private let errorLogger: AcceptErrorLogger
    private var turn: Int = 0
    /// Whether the socket is registered with epoll.
    private var isRegisteredWithEpoll = false
    private var isClosed = false
    private let hasFailed = Atomic(false)

    private init(
        _ socket: ListeningSocket,
        loop: EpollEventLoop,
        listener: PerLoopListenerState,
        dispatchers: [ConnectionDispatcher],
        errorLogger: AcceptErrorLogger
    ) {
        self.socket = socket
        self.loop = loop
        self.listener = listener
        self.dispatchers = dispatchers
        self.errorLogger = errorLogger
    }

    /// Starts accepting on the event loop of `acceptingDispatcher`, and takes ownership of the socket.
    ///
    /// Throws `IOError` if the socket cannot be registered, or the event loop's error if it has shut down.
    static func start(
        _ socket: ListeningSocket,
        onLoopOf acceptingDispatcher: ConnectionDispatcher,
        dispatchers: [ConnectionDispatcher],
        errorLogger: AcceptErrorLogger
    ) async throws -> SocketAcceptor {
        let loop = acceptingDispatcher.worker.epollLoop
        let acceptor = SocketAcceptor(
            socket,
            loop: loop,
            listener: acceptingDispatcher.listener,
            dispatchers: dispatchers,
            errorLogger: errorLogger
        )
        // Accepting must not block: the client may be gone by the time that the loop is woken.
        let flags = fcntl(socket.descriptor, F_GETFL)
        _ = fcntl(socket.descriptor, F_SETFL, flags | O_NONBLOCK)
        try await loop.submit {
            guard acceptor.registerWithEpoll() else { throw IOError(errnoCode: errno, reason: "epoll_ctl") }
        }.get()
        return acceptor
    }

    /// Whether the socket has failed permanently.
    ///
    /// Readable from any thread.
    var hasSocketFailed: Bool { self.hasFailed.load(ordering: .relaxed) }

    /// Readable from any thread.
    var backlogLength: Int { StreamSocket.acceptQueueLength(in: self.socket.descriptor) ?? 0 }

    // MARK: Accepting

    /// The limit on accepts per event loop iteration, so that established connections are not delayed.
    private static let maxAcceptsPerIteration = 32
    /// The ratio of epoll events to accepted connections per event loop iteration, used if the backlog length is unknown.
    ///
    /// A busier loop thus accepts more connections at a time.
    private static let epollEventsPerAccept = 8

    override func becameReady(_ events: SocketEvents, now: UInt64) {
        guard self.isRegisteredWithEpoll else { return }
        // Query the backlog length instead of calling `accept` until it fails. That last call would add about 10% to
        // the cost of a short request.
        let waiting = StreamSocket.acceptQueueLength(in: self.socket.descriptor)
        self.accept(
            atMost: min(
                max(1, waiting ?? self.loop.iterationEventCount / Self.epollEventsPerAccept),
                Self.maxAcceptsPerIteration
            )
        )
    }

    /// Accepts up to `count` connections, within the connection limit.
    private func accept(atMost count: Int) {
        let limiter = self.listener.current.settings.concurrencyLimits.connectionLimiter
        for _ in 0..<count where !self.hasSocketFailed {
            guard limiter.remainingConnections > 0 else {
                self.pauseUntilSlotAvailable(in: limiter)
                return
            }
            do throws(IOError) {
                guard let connection = try StreamSocket.accept(from: self.socket.descriptor) else { return }
                if self.isClosed { ListeningSocket.setMinimumTTL(0, on: connection.socket) }
                self.dispatch(connection, countingAgainst: limiter)
            } catch {
                self.handleAcceptError(error)
                if !self.isRegisteredWithEpoll { return }
            }
        }
    }

    private func dispatch(_ connection: AcceptedSocket, countingAgainst limiter: ListenerConnectionLimiter) {
        var whenClosed: (@Sendable () -> Void)?
        if limiter.hasLimit {
            limiter.acquire()
            whenClosed = { limiter.release() }
        }
        self.dispatchers.leastLoaded(turn: self.turn).dispatch(connection, onClose: whenClosed)
        self.turn += 1
    }

    private func handleAcceptError(_ failure: IOError) {
        self.listener.metrics.acceptFailures &+= 1
        switch failure.errnoCode {
        case EBADF, EINVAL, ENOTSOCK, EOPNOTSUPP:
            self.unregisterFromEpoll()
            self.hasFailed.store(true, ordering: .relaxed)
            self.errorLogger.logSocketClosed()
        case let code where IOError.resourceExhaustionCodes.contains(code):
            self.errorLogger.logFailure(failure)
            self.unregisterFromEpoll()
            self.loop.scheduleTask(in: Self.retryDelay) { self.resumeAccepting() }
        default:
            // A client that disconnects before it is accepted is not an error.
            break
        }
    }

    /// Leaves new connections in the kernel's backlog until the listener is below its connection limit.
    private func pauseUntilSlotAvailable(in limiter: ListenerConnectionLimiter) {
        self.unregisterFromEpoll()
        limiter.whenAvailable { self.loop.execute { self.resumeAccepting() } }
    }

    private func registerWithEpoll() -> Bool {
        guard !self.isRegisteredWithEpoll else { return true }
        self.isRegisteredWithEpoll = self.loop.watch(self.socket.descriptor, for: self)
        return self.isRegisteredWithEpoll
    }

    private func unregisterFromEpoll() {
        guard self.isRegisteredWithEpoll else { return }
        self.isRegisteredWithEpoll = false
        self.loop.unwatch(self.socket.descriptor)
    }

    private func resumeAccepting() {
        guard !self.isClosed, !self.hasSocketFailed else { return }
        // Registration can fail for lack of memory, so retry later.
        if !self.registerWithEpoll() { self.loop.scheduleTask(in: Self.retryDelay) { self.resumeAccepting() } }
    }

    // MARK: Shutdown (any thread)

    /// Accepts the backlog, which would otherwise be reset, then closes the socket and removes a Unix socket's file.
    func close(waitForEventLoops: () async -> Void) async {
        try? await self.loop.submit { self.closeSocket() }.get()
        // Wait until the connections already accepted have reached their event loops.
        await waitForEventLoops()
    }

    private func closeSocket() {
        guard !self.isClosed else { return }
        self.isClosed = true
        if !self.hasSocketFailed {
            // Block new connections first, or a steady stream of clients would keep the backlog from emptying.
            self.socket.blockNewConnections()
            self.accept(atMost: 2 * Int(ListeningSocket.backlog))
        }
        self.unregisterFromEpoll()
        Glibc.close(self.socket.descriptor)
        // Keep the acceptor alive, because this event loop iteration may still have events for it.
        self.loop.retainUntilIterationEnds(self)
    }
}
