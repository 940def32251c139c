import Backends
import EventLoops
import NIOConcurrencyHelpers
import NIOCore
import Synchronization
import Systemd

/// Accepts connections on a socket that systemd shares between all instances on this host.
final class InheritedAcceptor: ConnectionAcceptor {
    /// The limit on accepted connections that have not reached their event loop.
    ///
    /// While the loops lag, new connections are better left to another instance or the kernel's backlog.
    private static let maxPending = 64

    private let connections: Connections
    private let broken = Atomic(false)
    private let thread: NIOLockedValueBox<SharedAcceptor?>
    private let shared: SharedAcceptState

    /// Distributes accepted connections.
    ///
    /// Used on the acceptor thread and the event loops.
    private final class Connections: Sendable {
        let dispatchers: [ConnectionDispatcher]
        let shared: SharedAcceptState
        let slots: ConnectionSlots
        let pending = Atomic(0)
        private let next = Atomic(0)

        init(dispatchers: [ConnectionDispatcher], shared: SharedAcceptState, slots: ConnectionSlots) {
            self.dispatchers = dispatchers
            self.shared = shared
            self.slots = slots
        }

        /// Whether one more connection may be accepted.
        var canAccept: Bool {
            self.pending.load(ordering: .relaxed) < InheritedAcceptor.maxPending && self.slots.available > 0
        }

        /// Hands a connection to the next event loop in turn.
        func dispatch(_ descriptor: CInt) {
            let number = self.next.wrappingAdd(1, ordering: .relaxed).oldValue
            self.shared.connectionOpened()
            self.pending.wrappingAdd(1, ordering: .relaxed)
            let isCounted = self.slots.isLimited
            if isCounted { self.slots.acquire() }
            self.dispatchers[number % self.dispatchers.count].dispatch(
                AcceptedSocket(descriptor),
                whenArrived: { self.pending.wrappingSubtract(1, ordering: .relaxed) },
                whenClosed: { self.closed(isCounted: isCounted) }
            )
        }

        private func closed(isCounted: Bool) {
            self.shared.connectionClosed()
            if isCounted { self.slots.release() }
        }
    }

    private init(connections: Connections, shared: SharedAcceptState) {
        self.connections = connections
        self.shared = shared
        self.thread = NIOLockedValueBox(nil)
    }

    /// Starts accepting, and takes ownership of the inherited socket.
    ///
    /// `acceptState` says whether this instance accepts, and counts its connections. Throws `SystemFailure` if a thread
    /// or descriptor cannot be created, in which case the caller keeps the socket.
    static func start(
        _ socket: ListeningSocket,
        dispatchers: [ConnectionDispatcher],
        slots: ConnectionSlots,
        shared: SharedAcceptState,
        errorLogger: AcceptErrorLogger
    ) throws -> InheritedAcceptor {
        let connections = Connections(dispatchers: dispatchers, shared: shared, slots: slots)
        let acceptor = InheritedAcceptor(connections: connections, shared: shared)
        var hooks = SharedAcceptor.Hooks { connections.dispatch($0) }
        hooks.shouldAccept = { shared.shouldAccept(at: NIODeadline.now().uptimeNanoseconds) }
        hooks.hasCapacity = { connections.canAccept }
        let first = dispatchers.first
        hooks.exhausted = { code in
            errorLogger.failed(IOError(errnoCode: code, reason: "accept"))
            first?.worker.eventLoop.execute { first?.listener.metrics.acceptFailures &+= 1 }
        }
        hooks.broken = { [weak acceptor] _ in
            acceptor?.broken.store(true, ordering: .relaxed)
            errorLogger.closed()
        }
        let thread = try SharedAcceptor.start(socket.descriptor, hooks: hooks)
        acceptor.thread.withLockedValue { $0 = thread }
        shared.socketOpened()
        return acceptor
    }

    var isBroken: Bool { self.broken.load(ordering: .relaxed) }

    /// Closes this node's descriptor, leaving queued connections to the other instances.
    func close(settle: () async -> Void) async {
        let thread = self.thread.withLockedValue { thread in
            defer { thread = nil }
            return thread
        }
        guard let thread else { return }
        self.shared.socketClosed()
        thread.stop()
        await settle()
    }
}
