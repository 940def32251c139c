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
    private static let pendingMax = 64

    private let connections: Connections
    private let broken = Atomic(false)
    private let thread: NIOLockedValueBox<SharedAcceptor?>
    private let shared: SharedAcceptState

    /// Distributes accepted connections.
    ///
    /// Used on the acceptor thread and the event loops.
    private final class Connections: Sendable {
        let entrances: [ConnectionDispatcher]
        let shared: SharedAcceptState
        let slots: ConnectionSlots
        let pending = Atomic(0)
        private let next = Atomic(0)

        init(entrances: [ConnectionDispatcher], shared: SharedAcceptState, slots: ConnectionSlots) {
            self.entrances = entrances
            self.shared = shared
            self.slots = slots
        }

        /// Whether one more connection may be accepted.
        var hasRoom: Bool {
            self.pending.load(ordering: .relaxed) < InheritedAcceptor.pendingMax && self.slots.room > 0
        }

        /// Hands a connection to the next event loop in turn.
        func take(_ descriptor: CInt) {
            let number = self.next.wrappingAdd(1, ordering: .relaxed).oldValue
            self.shared.connectionOpened()
            self.pending.wrappingAdd(1, ordering: .relaxed)
            let isCounted = self.slots.isLimited
            if isCounted { self.slots.enter() }
            self.entrances[number % self.entrances.count].take(
                AcceptedSocket(descriptor),
                whenArrived: { self.pending.wrappingSubtract(1, ordering: .relaxed) },
                whenClosed: { self.closed(isCounted: isCounted) }
            )
        }

        private func closed(isCounted: Bool) {
            self.shared.connectionClosed()
            if isCounted { self.slots.leave() }
        }
    }

    private init(connections: Connections, shared: SharedAcceptState) {
        self.connections = connections
        self.shared = shared
        self.thread = NIOLockedValueBox(nil)
    }

    /// Starts accepting, and takes ownership of the inherited socket.
    ///
    /// `shared` controls whether this instance accepts, and counts its connections. Throws `SystemFailure` if a thread
    /// or descriptor cannot be created, in which case the caller keeps the socket.
    static func start(
        _ socket: ListeningSocket,
        entrances: [ConnectionDispatcher],
        slots: ConnectionSlots,
        shared: SharedAcceptState,
        alarm: AcceptErrorLogger
    ) throws -> InheritedAcceptor {
        let connections = Connections(entrances: entrances, shared: shared, slots: slots)
        let acceptor = InheritedAcceptor(connections: connections, shared: shared)
        var hooks = SharedAcceptor.Hooks { connections.take($0) }
        hooks.takesPart = { shared.takesPart(at: NIODeadline.now().uptimeNanoseconds) }
        hooks.hasRoom = { connections.hasRoom }
        let first = entrances.first
        hooks.exhausted = { code in
            alarm.failed(IOError(errnoCode: code, reason: "accept"))
            first?.worker.eventLoop.execute { first?.listener.metrics.acceptFailures &+= 1 }
        }
        hooks.broken = { [weak acceptor] _ in
            acceptor?.broken.store(true, ordering: .relaxed)
            alarm.closed()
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
