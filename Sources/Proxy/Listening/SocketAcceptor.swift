import EventLoops
import Glibc
import NIOCore
import Synchronization

/// Accepts the connections of a socket of this node's own on one event loop and deals them out to all loops in turn.
///
/// Only one loop accepts: otherwise all would be woken for every connection and all but one find nothing, and the load would be
/// on those that the kernel happens to wake first.
///
/// Confined to that event loop, except where a comment says otherwise.
final class SocketAcceptor: SocketSource, ConnectionAcceptor, @unchecked Sendable {
    /// The pause between two attempts while nothing can be accepted.
    private static let pauseTime = TimeAmount.milliseconds(100)

    let socket: ListeningSocket
    private let loop: SocketLoop
    private let listener: LoopListener
    private let entrances: [Entrance]
    private let alarm: AcceptAlarm
    private var next = 0
    /// Whether the kernel reports new connections.
    private var isWatching = false
    private var isClosed = false
    private let broken = Atomic(false)

    private init(
        _ socket: ListeningSocket,
        loop: SocketLoop,
        listener: LoopListener,
        entrances: [Entrance],
        alarm: AcceptAlarm
    ) {
        self.socket = socket
        self.loop = loop
        self.listener = listener
        self.entrances = entrances
        self.alarm = alarm
    }

    /// Begins to accept; the socket belongs to the acceptor from then on.
    ///
    /// - Parameters:
    ///   - socket: A socket that listens.
    ///   - first: Where it accepts.
    ///   - entrances: The listener on all event loops.
    ///   - alarm: Logs failures.
    /// - Returns: The acceptor.
    /// - Throws: `IOError` when the socket cannot be watched; what the event loop throws when it has ended.
    static func start(
        _ socket: ListeningSocket,
        on first: Entrance,
        entrances: [Entrance],
        alarm: AcceptAlarm
    ) async throws -> SocketAcceptor {
        let loop = first.worker.sockets
        let acceptor = SocketAcceptor(
            socket,
            loop: loop,
            listener: first.listener,
            entrances: entrances,
            alarm: alarm
        )
        // Accepting must not block: the client may be gone by the time that the loop is woken.
        let flags = fcntl(socket.descriptor, F_GETFL)
        _ = fcntl(socket.descriptor, F_SETFL, flags | O_NONBLOCK)
        try await loop.submit {
            guard acceptor.watch() else { throw IOError(errnoCode: errno, reason: "epoll_ctl") }
        }.get()
        return acceptor
    }

    /// Whether the socket is of no use any more; from any thread.
    var isBroken: Bool { self.broken.load(ordering: .relaxed) }

    // MARK: Accepting

    /// The most connections that are accepted in one iteration of the event loop, so that the others need not wait long.
    private static let acceptsMax = 32
    /// Where it is unknown how many connections wait, one is accepted for so many events of the iteration.
    private static let eventsPerAccept = 8

    override func becameReady(_ events: SocketEvents, now: UInt64) {
        guard self.isWatching else { return }
        // Asking is cheaper than an attempt that finds no connection, which costs as much as a tenth of a short request.
        let waiting = StreamSocket.waitingConnections(in: self.socket.descriptor)
        self.accept(atMost: min(max(1, waiting ?? self.loop.eventCount / Self.eventsPerAccept), Self.acceptsMax))
    }

    /// Takes connections as long as there are any, and room for them.
    private func accept(atMost count: Int) {
        let slots = self.listener.settings.slots.connections
        for _ in 0..<count where !self.isBroken {
            guard slots.room > 0 else {
                self.waitForRoom(in: slots)
                return
            }
            do throws(IOError) {
                guard let connection = try StreamSocket.accept(from: self.socket.descriptor) else { return }
                if self.isClosed { ListeningSocket.setMinimumTTL(0, on: connection.socket) }
                self.take(connection, of: slots)
            } catch {
                self.failed(error)
                if !self.isWatching { return }
            }
        }
    }

    private func take(_ connection: AcceptedSocket, of slots: ConnectionSlots) {
        var whenClosed: (@Sendable () -> Void)?
        if slots.isLimited {
            slots.enter()
            whenClosed = { slots.leave() }
        }
        self.entrances[self.next].take(connection, whenClosed: whenClosed)
        self.next = (self.next + 1) % self.entrances.count
    }

    private func failed(_ failure: IOError) {
        self.listener.metrics.acceptFailures &+= 1
        switch failure.errnoCode {
        case EBADF, EINVAL, ENOTSOCK, EOPNOTSUPP:
            self.unwatch()
            self.broken.store(true, ordering: .relaxed)
            self.alarm.closed()
        case let code where IOError.exhaustionCodes.contains(code):
            self.alarm.failed(failure)
            self.unwatch()
            self.loop.scheduleTask(in: Self.pauseTime) { self.watchAgain() }
        default:
            // A client that disconnects before it is accepted is no failure.
            break
        }
    }

    /// Lets the kernel keep connections until one of the listener's has ended.
    private func waitForRoom(in slots: ConnectionSlots) {
        self.unwatch()
        slots.whenRoom { self.loop.execute { self.watchAgain() } }
    }

    private func watch() -> Bool {
        guard !self.isWatching else { return true }
        self.isWatching = self.loop.watch(self.socket.descriptor, for: self)
        return self.isWatching
    }

    private func unwatch() {
        guard self.isWatching else { return }
        self.isWatching = false
        self.loop.unwatch(self.socket.descriptor)
    }

    private func watchAgain() {
        guard !self.isClosed, !self.isBroken else { return }
        // Watching may fail for want of memory, so it is tried again in a while.
        if !self.watch() { self.loop.scheduleTask(in: Self.pauseTime) { self.watchAgain() } }
    }

    // MARK: The end, from any thread

    /// Takes all connections that wait in the socket, which would be reset otherwise, and closes it; removes a Unix socket's file.
    func close(settle: () async -> Void) async {
        try? await self.loop.submit { self.closeSocket() }.get()
        // What was accepted may still be on its way to its event loop.
        await settle()
    }

    private func closeSocket() {
        guard !self.isClosed else { return }
        self.isClosed = true
        if !self.isBroken {
            // Otherwise clients that connect without a pause would never let the queue become empty.
            self.socket.keepOutNewConnections()
            self.accept(atMost: 2 * Int(ListeningSocket.backlog))
        }
        self.unwatch()
        Glibc.close(self.socket.descriptor)
        // This iteration of the event loop may have more events for this object.
        self.loop.keepForThisTurn(self)
    }
}
