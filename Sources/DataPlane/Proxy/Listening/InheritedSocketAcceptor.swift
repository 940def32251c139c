import Backends
import EventLoops
import NIOConcurrencyHelpers
import NIOCore
import Synchronization
import Systemd

/// Accepts connections on a socket that systemd shares between all instances on this host.
final class InheritedSocketAcceptor: ConnectionAcceptor {
    /// The limit on accepted connections that have not reached their event loop.
    ///
    /// While the loops lag, new connections are better left to another instance or the kernel's backlog.
    private static let maxUndispatchedConnections = 64

    private let descriptor: CInt
    private let distributor: ConnectionDistributor
    private let hasFailed = Atomic(false)
    private let acceptorThread: NIOLockedValueBox<SharedSocketAcceptor?>
    private let acceptState: SharedSocketAcceptState

    /// Distributes accepted connections among the event loops.
    ///
    /// Used on both the acceptor thread and the event loops.
    private final class ConnectionDistributor: Sendable {
        let dispatchers: [ConnectionDispatcher]
        let acceptState: SharedSocketAcceptState
        let policy: SharedSocketAcceptPolicy
        let connectionLimiter: ListenerConnectionLimiter
        let pendingCount = Atomic(0)
        private let nextDispatcherIndex = Atomic(0)

        init(
            dispatchers: [ConnectionDispatcher],
            acceptState: SharedSocketAcceptState,
            policy: SharedSocketAcceptPolicy,
            connectionLimiter: ListenerConnectionLimiter
        ) {
            self.dispatchers = dispatchers
            self.acceptState = acceptState
            self.policy = policy
            self.connectionLimiter = connectionLimiter
        }

        /// Whether one more connection may be accepted.
        var canAccept: Bool {
            self.pendingCount.load(ordering: .relaxed) < InheritedSocketAcceptor.maxUndispatchedConnections
                && self.connectionLimiter.remainingConnections > 0
        }

        /// Hands a connection to an event loop.
        func dispatch(_ descriptor: CInt) {
            let number = self.nextDispatcherIndex.wrappingAdd(1, ordering: .relaxed).oldValue
            self.acceptState.connectionOpened()
            let phaseGeneration = self.policy.connectionOpened()
            self.pendingCount.wrappingAdd(1, ordering: .relaxed)
            let countsTowardListenerLimit = self.connectionLimiter.hasLimit
            if countsTowardListenerLimit { self.connectionLimiter.acquire() }
            self.dispatchers.leastLoaded(turn: number).dispatch(
                AcceptedSocket(descriptor),
                onReachedEventLoop: { self.pendingCount.wrappingSubtract(1, ordering: .relaxed) },
                onClose: {
                    self.connectionClosed(
                        countsTowardListenerLimit: countsTowardListenerLimit,
                        phaseGeneration: phaseGeneration
                    )
                }
            )
        }

        private func connectionClosed(countsTowardListenerLimit: Bool, phaseGeneration: Int) {
            self.policy.connectionClosed(phaseGeneration: phaseGeneration)
            self.acceptState.connectionClosed()
            if countsTowardListenerLimit { self.connectionLimiter.release() }
        }
    }

    private init(_ descriptor: CInt, distributor: ConnectionDistributor, acceptState: SharedSocketAcceptState) {
        self.descriptor = descriptor
        self.distributor = distributor
        self.acceptState = acceptState
        self.acceptorThread = NIOLockedValueBox(nil)
    }

    /// Starts accepting, and takes ownership of the inherited socket.
    ///
    /// `acceptState` says whether this instance accepts, and counts its connections. Throws `SystemCallFailure` if a thread
    /// or descriptor cannot be created, in which case the caller keeps the socket.
    static func start(
        _ socket: ListeningSocket,
        dispatchers: [ConnectionDispatcher],
        connectionLimiter: ListenerConnectionLimiter,
        acceptState: SharedSocketAcceptState,
        policy: SharedSocketAcceptPolicy,
        errorLogger: AcceptErrorLogger
    ) throws -> InheritedSocketAcceptor {
        let distributor = ConnectionDistributor(
            dispatchers: dispatchers,
            acceptState: acceptState,
            policy: policy,
            connectionLimiter: connectionLimiter
        )
        let acceptor = InheritedSocketAcceptor(socket.descriptor, distributor: distributor, acceptState: acceptState)
        var hooks = SharedSocketAcceptor.Hooks { distributor.dispatch($0) }
        hooks.shouldAccept = { acceptState.shouldAccept(at: NIODeadline.now().uptimeNanoseconds) }
        hooks.hasCapacity = { [descriptor = socket.descriptor] in
            distributor.canAccept && policy.mayAccept(on: descriptor)
        }
        let first = dispatchers.first
        hooks.onResourceExhaustion = { code in
            errorLogger.logFailure(IOError(errnoCode: code, reason: "accept"))
            first?.worker.eventLoop.execute { first?.listener.metrics.acceptFailures &+= 1 }
        }
        hooks.onSocketFailure = { [weak acceptor] _ in
            acceptor?.hasFailed.store(true, ordering: .relaxed)
            errorLogger.logSocketClosed()
        }
        let thread = try SharedSocketAcceptor.start(socket.descriptor, hooks: hooks)
        acceptor.acceptorThread.withLockedValue { $0 = thread }
        acceptState.socketOpened()
        return acceptor
    }

    var hasSocketFailed: Bool { self.hasFailed.load(ordering: .relaxed) }

    var backlogLength: Int { StreamSocket.acceptQueueLength(in: self.descriptor) ?? 0 }

    /// Closes this node's descriptor, leaving queued connections to the other instances.
    func close(waitForEventLoops: () async -> Void) async {
        let thread = self.acceptorThread.withLockedValue { thread in
            defer { thread = nil }
            return thread
        }
        guard let thread else { return }
        self.acceptState.socketClosed()
        thread.stop()
        await waitForEventLoops()
    }
}
