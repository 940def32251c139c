import Backends
import Base
import EventLoops
import Glibc
import HTTPWire
import NIOCore
import Routing

/// A UDP listener's socket and client sessions on one event loop.
///
/// Confined to its event loop.
final class DatagramListener: SocketSource, @unchecked Sendable {
    /// The session idle timeout while the listener drains, in nanoseconds.
    ///
    /// It matches the time after which clients such as DNS resolvers retry.
    private static let patience: UInt64 = 5_000_000_000
    /// Nanoseconds for which a session keeps using a responsive address that the backend no longer resolves to.
    private static let movingTime: UInt64 = 90_000_000_000
    /// The maximum number of reads used to empty the socket's queue on close.
    private static let lastCallsMax = 256

    unowned(unsafe) let worker: Worker
    unowned(unsafe) let datagrams: LoopDatagrams
    let listener: LoopListener
    let outlet: DatagramReplySocket
    private let isInherited: Bool
    private let alarm: AcceptErrorLogger
    private let firstSettings: UDPSessionSettings
    private var sessions: [DatagramPath: DatagramSession] = [:]
    private var newcomers = UnverifiedSessionQueue()
    /// Whether the listener is closing, so only backend responses are still forwarded.
    private var isLeaving = false
    private var isClosed = false

    /// Starts receiving datagrams from a socket, which belongs to the listener from then on.
    init(
        _ listener: LoopListener,
        settings: UDPSessionSettings,
        socket: CInt,
        isInherited: Bool,
        on worker: Worker,
        datagrams: LoopDatagrams,
        alarm: AcceptErrorLogger
    ) {
        let address = ListeningSocket.boundAddress(of: socket)
        let isIPv6 = address?.protocol == .inet6
        self.worker = worker
        self.datagrams = datagrams
        self.listener = listener
        self.outlet = DatagramReplySocket(socket: socket, isIPv6: isIPv6) { [listener] count in
            listener.metrics.datagrams.lose(count, .toClient)
        }
        self.isInherited = isInherited
        self.alarm = alarm
        self.firstSettings = settings
        super.init()
        if address?.isUnspecified == true { DatagramSocket.tellLocalAddress(socket, isIPv6: isIPv6) }
        if settings.responses == nil { DatagramSocket.joinDatagrams(socket) }
        _ = datagrams.loop.watch(socket, for: self, isShared: isInherited)
    }

    /// The settings of the last reload.
    var settings: UDPSessionSettings { self.listener.settings.sessions ?? self.firstSettings }

    /// The pool of a client's new sessions, as of the last reload; nil when no route matches.
    func pool(for client: RawSocketAddress) -> LoopPool? { self.settings.pool(for: client).map { self.listener.pools[$0] } }

    var sessionCount: Int { self.sessions.count }

    // MARK: Datagrams

    override func becameReady(_ events: SocketEvents, now: UInt64) {
        if !self.isClosed { _ = self.receive(now: now) }
    }

    /// Receives and forwards client datagrams, and returns whether there were any.
    private func receive(now: UInt64) -> Bool {
        let batch = self.datagrams.batch
        guard case .datagrams(let slots) = batch.receiveRequests(from: self.outlet.socket) else { return false }
        for slot in slots where !self.isClosed {
            let remarks = batch.remarks(slot)
            let arrival = batch.arrival(slot, remarks)
            self.listener.metrics.datagrams.requests.count(arrival)
            let path = DatagramPath(client: batch.sender(slot), local: remarks.local)
            if let session = self.sessions[path] {
                session.clientSent(slot, arrival, now: now)
            } else if let pool = self.pool(for: path.client) {
                self.begin(path, with: arrival, pool: pool, now: now)?.clientSent(slot, arrival, now: now)
            } else {
                self.lose(arrival.count, .noRoute)
            }
        }
        batch.makeReady(slots)
        return true
    }

    /// Creates a session for a new client.
    ///
    /// Returns nil and drops the datagrams if a limit is reached.
    private func begin(
        _ path: DatagramPath,
        with arrival: ReceivedDatagrams,
        pool: LoopPool,
        now: UInt64
    ) -> DatagramSession? {
        var counted: ClientConnectionSlot?
        switch self.enter(path.client.address, arrival, now: now) {
        case .free: break
        case .counted(let connection): counted = connection
        case .refused: return nil
        }
        guard self.makeRoom(now: now) else {
            counted?.leave()
            self.lose(arrival.count, .sessionLimit)
            return nil
        }
        let session = DatagramSession(path, pool: pool, listener: self, now: now)
        session.counted = counted
        self.sessions[path] = session
        self.newcomers.append(session)
        self.worker.exchangeCount += 1
        self.listener.metrics.connections += 1
        self.listener.metrics.accepted &+= 1
        return session
    }

    /// Evicts the oldest unverified session if the limit is reached, and returns whether a new session fits.
    private func makeRoom(now: UInt64) -> Bool {
        guard self.sessions.count >= max(1, self.settings.limit / self.worker.loopCount) else { return true }
        guard let oldest = self.newcomers.first else { return false }
        oldest.end(.replaced, now: now)
        // A listener that is closing ends with its last session.
        return !self.isClosed
    }

    func lose(_ count: Int, _ loss: DatagramDropReason) { self.listener.metrics.datagrams.lose(count, loss) }

    func answered(_ arrival: ReceivedDatagrams) { self.listener.metrics.datagrams.answers.count(arrival) }

    // MARK: Sessions

    func arm(_ session: DatagramSession, now: UInt64) {
        let silence = self.settings.idleTimeout
        self.worker.timers.set(session, now: now, after: self.isLeaving ? min(silence, Self.patience) : silence)
    }

    /// Protects a session from eviction once its source address is known not to be spoofed.
    func becameProven(_ session: DatagramSession) { self.newcomers.remove(session) }

    /// Removes a finished session.
    func ended(_ session: DatagramSession, _ end: UDPSessionEndReason) {
        self.worker.timers.remove(session)
        self.newcomers.remove(session)
        self.datagrams.loop.keepForThisTurn(session)
        self.sessions[session.path] = nil
        session.counted?.leave()
        self.worker.exchangeCount -= 1
        self.listener.metrics.connections -= 1
        self.listener.metrics.datagrams.countEnd(end)
        self.closeIfOver()
    }

    /// Handles a DNS change: sessions at a removed address move with their client's next datagram.
    ///
    /// Sessions that still get responses have a grace period, because name servers may return only a subset of the
    /// addresses.
    func backendMoved(_ backend: SharedBackend, now: UInt64) {
        for session in self.sessions.values where session.upstream >= 0 && session.backend?.shared === backend {
            if let address = session.address, !backend.isStill(at: address) {
                session.leavesAt = min(session.leavesAt, now &+ Self.movingTime)
            }
        }
    }

    /// Returns whether a socket error means resource exhaustion, and logs it if so.
    func isExhausted(by failure: DatagramSocket.Failure) -> Bool {
        // EAGAIN: no ephemeral port is left. ENOSPC: the user's epoll watch limit is reached.
        guard IOError.exhaustionCodes.contains(failure.errno) || [EAGAIN, ENOSPC].contains(failure.errno) else {
            return false
        }
        self.alarm.failed(IOError(errnoCode: failure.errno, reason: "opening a UDP session socket"))
        return true
    }

    // MARK: Shutdown

    /// Stops receiving datagrams, but still forwards backend responses.
    ///
    /// On shutdown this applies only if each datagram is an independent request. Longer sessions would break, so they
    /// continue until they are idle or the drain ends.
    func leave(now: UInt64) {
        guard !self.isLeaving, !self.isClosed else { return }
        if self.worker.isDraining, self.settings.responses == nil { return }
        if self.isInherited {
            self.datagrams.loop.unwatch(self.outlet.socket)
        } else if !DatagramSocket.withdraw(self.outlet.socket) {
            self.close(now: now)
            return
        }
        // No other socket gets the datagrams that the kernel has queued here already, or has woken this loop for.
        var calls = 0
        while calls < Self.lastCallsMax, self.receive(now: now) { calls += 1 }
        self.isLeaving = true
        for session in self.sessions.values { self.arm(session, now: now) }
        self.closeIfOver()
    }

    private func closeIfOver() {
        if self.isLeaving, self.sessions.isEmpty { self.close(now: 0) }
    }

    /// Ends all sessions and closes the socket.
    func close(now: UInt64) {
        guard !self.isClosed else { return }
        self.isClosed = true
        for session in Array(self.sessions.values) { session.end(.shutdown, now: now) }
        // Flush the responses received in this event loop iteration.
        self.datagrams.batch.flush()
        // An inherited socket stays open in other processes, so closing it here would not remove it from this loop's epoll set.
        self.datagrams.loop.unwatch(self.outlet.socket)
        Glibc.close(self.outlet.socket)
        self.datagrams.remove(self)
    }
}

/// Per-client limits.
extension DatagramListener {
    /// Checks whether a client may start a session, and counts its datagrams as dropped if not.
    private func enter(_ client: IPAddress?, _ arrival: ReceivedDatagrams, now: UInt64) -> LimitOutcome {
        if self.listener.turnsAway(client) {
            self.lose(arrival.count, .turnedAway)
            return .refused(.notAccepted)
        }
        guard let limits = self.listener.settings.arrivalLimits else { return .free }
        let outcome = limits.enter(client, now: now)
        if case .refused(let reason) = outcome {
            self.lose(arrival.count, reason == .rateLimited ? .rateLimited : .clientLimit)
            self.worker.refused.add(reason, by: client, at: self.listener.name)
        }
        return outcome
    }
}
