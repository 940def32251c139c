import Backends
import Balancing
import EventLoops
import Health
import NIOCore
import NIOPosix

/// A pool as one event loop sees it: the published pick table, its kept connections, its waiting requests, its counts.
///
/// Confined to its event loop.
final class LoopPool: @unchecked Sendable {
    /// The event loop that owns this pool.
    let worker: Worker
    let shared: PoolShared
    let settings: PoolSettings
    /// The newest snapshot; replaced whole by ``publish(_:)``.
    private var snapshot: PoolSnapshot
    /// The same, for other types.
    var present: PoolSnapshot { self.snapshot }
    /// The list of backends that the snapshot is about.
    var roster: PoolRoster { self.snapshot.roster }
    /// The same backends as this event loop sees them; nil until it needs one, since thousands of pools may never have work here.
    private var list: LoopBackends?
    /// Whether the last snapshot had all backends in use, and nothing that was to leave them.
    private var isCalm = false
    var metrics: PoolMetrics
    var retryBudget: RetryBudget
    private let waiters = WaitingList()
    private var isServing = false
    /// Requests that wait for a backend to come back; made for the first one.
    var returnWatch: ReturnWatch?
    /// For copies of other pools' requests; made for the first one.
    private var mirrorLane: MirrorLane?
    /// The connections in a pool whose backends speak HTTP/2, or may; nil in others.
    private(set) var http2: HTTP2Lane?

    /// Whether kept connections serve only some requests: by the pool's settings, or since a client has logged one in.
    var keepsApart: Bool

    /// Whether a reload put another in its place: it finishes what it has and keeps no connection.
    private(set) var isRetired = false

    /// `previous`: What a pool of this name was before a reload, whose counts go on.
    init(worker: Worker, shared: PoolShared, snapshot: PoolSnapshot, previous: LoopPool? = nil) {
        self.worker = worker
        self.shared = shared
        self.settings = shared.settings
        self.keepsApart = shared.settings.keepsApart
        self.snapshot = snapshot
        // What is still under way at the previous one is counted here, too.
        self.list = previous.map { LoopBackends(snapshot.roster, previous: $0.list ?? $0.makeList()) }
        self.metrics = previous?.metrics ?? PoolMetrics()
        self.retryBudget = RetryBudget(percent: shared.settings.retryBudget, loops: worker.loopCount)
        if shared.settings.isHTTP2 || shared.settings.agreesOnProtocol { self.http2 = HTTP2Lane(pool: self) }
    }

    /// The backends of the present list, in its order.
    var backends: [LoopBackend] { self.list?.present ?? self.makeList().present }

    /// The same where this event loop has needed any; else none has a connection, an exchange or a count here.
    var usedBackends: [LoopBackend] { self.list?.present ?? [] }

    @inline(never)
    private func makeList() -> LoopBackends {
        let list = LoopBackends(self.snapshot.roster)
        for (index, backend) in list.present.enumerated() {
            (backend.isLeft, backend.hasEndedStreams) = (
                self.snapshot.mustLeave(index), self.snapshot.endsStreams[index]
            )
        }
        self.list = list
        return list
    }

    /// What was counted at backends that have left the pool.
    var formerCounts: BackendCounts { self.list?.formerCounts ?? BackendCounts() }

    /// Replaces the snapshot; waiting requests may find a backend by that, or learn that there is none.
    func publish(_ snapshot: PoolSnapshot) {
        let roster = self.snapshot.roster
        self.snapshot = snapshot
        if snapshot.roster !== roster {
            for backend in self.list?.apply(snapshot.roster) ?? [] { self.part(with: backend) }
        }
        let wasCalm = self.isCalm
        self.isCalm = snapshot.isCalm
        if !wasCalm || !self.isCalm { self.leaveBackends() }
        self.serveOrPassOn()
        if snapshot.isUsable.contains(true) { self.returnWatch?.tryFirst() }
    }

    /// Removes kept connections, exchanges and streams from backends that are not to have them any more.
    private func leaveBackends() {
        for (index, backend) in self.usedBackends.enumerated() where !self.snapshot.keepsConnections[index] {
            self.dropIdle(backend)
        }
        self.leaveDeadBackends()
        for (index, backend) in self.usedBackends.enumerated() {
            let isEnd = self.snapshot.endsStreams[index]
            let isNew = isEnd && !backend.hasEndedStreams
            backend.hasEndedStreams = isEnd
            if isNew { self.worker.streams.end(at: backend.shared) }
        }
    }

    /// Whether streams at a backend are to end.
    ///
    /// A stream that is only connecting has to ask, too, since nothing would end it later.
    func endsStreams(at backend: LoopBackend) -> Bool { backend.index.map { self.snapshot.endsStreams[$0] } ?? true }

    /// A backend has left the pool: what is under way there ends by itself.
    private func part(with backend: LoopBackend) {
        self.dropIdle(backend)
        for listener in self.worker.listeners { listener.streamCounters.part(with: backend.shared) }
    }

    /// Moves exchanges away from backends that went down since the last call: a backend that hangs would keep its requests until
    /// their timeout.
    func leaveDeadBackends() {
        for (index, backend) in self.usedBackends.enumerated() {
            let isLeft = self.snapshot.mustLeave(index)
            let isNew = isLeft && !backend.isLeft
            backend.isLeft = isLeft
            if isNew { self.worker.moveExchanges(from: backend, of: self) }
        }
    }

    /// A reload has put `successor` in this pool's place, or nothing: requests that wait here go there.
    func retire(successor: LoopPool?) {
        self.isRetired = true
        self.dropAllIdle()
        while let client = self.waiters.first ?? self.returnWatch?.first { client.move(to: successor) }
        // Event loops apply a reload one after the other: requests that wait on those that have done so were not told of slots
        // that became free here.
        self.roomCame()
    }

    // MARK: Connections

    /// Takes a kept connection to a backend, the one used last; nil when there is none.
    func leaseIdle(backend: LoopBackend) -> UpstreamHandler? {
        while let upstream = backend.idle.popLast() {
            self.leftIdle(upstream)
            if upstream.isOpen {
                self.worker.timers.clear(upstream)
                return upstream
            }
        }
        return nil
    }

    /// Takes the kept connection used last of those to a backend that a condition holds for.
    func takeIdle(backend: LoopBackend, where isMeant: (UpstreamHandler) -> Bool) -> UpstreamHandler? {
        guard let index = backend.idle.lastIndex(where: isMeant) else { return nil }
        return self.leftIdle(backend.idle.remove(at: index))
    }

    /// Takes the kept connection to a backend that was used the longest ago.
    func takeOldestIdle(backend: LoopBackend) -> UpstreamHandler? {
        backend.idle.isEmpty ? nil : self.leftIdle(backend.idle.removeFirst())
    }

    /// Notes that a connection is not among the kept ones any more.
    @discardableResult
    private func leftIdle(_ upstream: UpstreamHandler) -> UpstreamHandler {
        if upstream.isExtra {
            upstream.isExtra = false
            self.worker.extraConnections -= 1
        }
        return upstream
    }

    /// Nanoseconds for which a connection beyond the pool's `keepalive` is kept: as many clients may send requests again at once.
    private static let extraTime: UInt64 = 1_000_000_000

    /// Keeps a connection for the next exchange, for a moment only where enough are kept.
    ///
    /// One that a client has logged in is kept for its whole time: no other can stand in for it.
    func keep(_ upstream: UpstreamHandler, now: UInt64) {
        upstream.exchange = nil
        if self.settings.keepsApart, !upstream.isStream { self.makeRoom(for: upstream) }
        let backend = upstream.backend
        let isExtra = backend.idle.count >= self.settings.keepalive
        guard upstream.isOpen, !upstream.isStream, self.lane(to: backend) == nil,
            upstream.generation == backend.generation, self.mayKeep(backend: backend), backend.shared.mayKeep(now: now),
            !isExtra || self.worker.mayKeepExtra
        else {
            upstream.close()
            return
        }
        upstream.isReused = true
        if isExtra {
            upstream.isExtra = true
            self.worker.extraConnections += 1
        }
        backend.idle.append(upstream)
        let isBrief = isExtra && upstream.login == nil
        let time = isBrief ? min(Self.extraTime, self.settings.keepaliveTimeout) : self.settings.keepaliveTimeout
        self.worker.timers.set(upstream, now: now, after: time)
        upstream.resumeReading()
    }

    /// Forgets a kept connection that ended.
    func removeIdle(_ upstream: UpstreamHandler) {
        if let index = upstream.backend.idle.lastIndex(where: { $0 === upstream }) {
            self.leftIdle(upstream.backend.idle.remove(at: index))
        }
    }

    /// Closes the kept connections of one backend.
    func dropIdle(_ backend: LoopBackend) {
        let connections = backend.idle
        backend.idle = []
        for upstream in connections { self.leftIdle(upstream).close() }
        self.mirrorLane?.dropIdle(backend)
        self.http2?.drop(backend)
        // The backend may come back as another program, which speaks other protocols.
        backend.speaksText = false
        backend.lacksTunnels = false
    }

    /// The lane for copies of other pools' requests.
    func useMirrorLane() -> MirrorLane {
        if let lane = self.mirrorLane { return lane }
        let lane = MirrorLane(pool: self)
        self.mirrorLane = lane
        return lane
    }

    func dropAllIdle() {
        for backend in self.usedBackends { self.dropIdle(backend) }
    }

    /// The certificates that backends must have, or this node's own, have changed: none of the connections so far serves another
    /// exchange.
    func renewConnections() {
        for backend in self.usedBackends { self.renewConnections(to: backend) }
    }

    /// A backend has another address now: none of the connections to it so far serves another exchange.
    func renewConnections(to backend: LoopBackend) {
        backend.renew()
        self.dropIdle(backend)
    }

    /// Connections to a backend that wait for an exchange now.
    func idleCount(of backend: LoopBackend) -> Int {
        backend.idle.count + backend.connections.count(where: \.isIdle)
    }

    /// Whether a connection to a backend may wait for the next exchange.
    func mayKeep(backend: LoopBackend) -> Bool {
        guard let index = backend.index, self.settings.keepalive > 0 else { return false }
        return self.snapshot.keepsConnections[index] && !self.worker.isStopped && !self.isRetired
    }

    // MARK: Requests in flight

    /// Chooses a backend and counts the request as in flight there.
    func acquire(key: UInt64, tried: TriedBackends, now: UInt64) -> BackendPick {
        guard self.acquireSlot() else { return .full }
        let pick = self.snapshot.table.acquire(key: key, random: &self.worker.random, tried: tried.indices)
        return self.lease(pick, now: now)
    }

    /// Takes a slot in the pool's own limit, which each request needs besides its backend's; false when waiting may help.
    func acquireSlot() -> Bool { self.shared.slots?.acquire() ?? true }

    /// Turns a pick of the present table into a lease; a slot in the pool's own limit was taken before.
    func lease(_ pick: Pick, now: UInt64) -> BackendPick {
        switch pick {
        case .backend(let index):
            return .backend(Lease(self.backends[index], of: self, now: now))
        case .full:
            self.shared.slots?.release()
            return .full
        case .none:
            self.shared.slots?.release()
            if self.roster.isIncomplete { self.shared.seek(now: now) }
            return .none
        }
    }

    /// Something that counted as in flight at a backend is over; called by ``Lease`` alone.
    func leaseEnded(at backend: LoopBackend, began: UInt64) {
        let load = backend.shared.load
        if self.roster.isCoordinated {
            let now = self.worker.now
            load.end(nanoseconds: now > began ? now - began : 0)
        } else {
            load.decrement()
        }
        self.shared.slots?.release()
        self.roomCame()
    }

    // MARK: Waiting requests

    /// Puts a request, or a connection, into the queue; false when the queue is full.
    func enqueue(_ client: any PoolClient) -> Bool {
        guard self.shared.enterQueue(loop: self.worker.index, since: client.cameAt) else { return false }
        self.waiters.insert(client)
        return true
    }

    /// Takes a request out of the queue, for whatever reason.
    func dequeue(_ client: any PoolClient) {
        guard self.waiters.remove(client) else { return }
        self.shared.leaveQueue(loop: self.worker.index, oldest: self.waiters.oldest)
    }

    /// Whether any request waits, on whatever loop.
    var hasWaiting: Bool { self.roster.hasLimits && self.shared.waiting > 0 }

    /// The pool that has this one's name after a reload; nil where none has.
    var successor: LoopPool? { self.worker.pools.first { $0.settings.name == self.settings.name } }

    /// This pool, or the one that a reload has put in its place.
    var latest: LoopPool { self.isRetired ? self.successor ?? self : self }

    /// A slot has become free: offers it to requests that wait, after a reload in the pool that has taken this one's place.
    private func roomCame() {
        let pool = self.isRetired ? self.successor : self
        guard let pool, pool.roster.hasLimits, pool.shared.someoneWaitsAfterRelease() else { return }
        pool.offerRoom()
    }

    /// A slot may be free: lets the loop with the oldest waiting request try to take it.
    func offerRoom() {
        guard let loop = self.shared.loopWithOldest(preferring: self.worker.index) else { return }
        if loop == self.worker.index {
            self.serveOrPassOn()
        } else {
            self.worker.wakeWaiting(self.shared, loop: loop)
        }
    }

    /// Serves this loop's waiting requests, and wakes another loop when there may be free slots left.
    ///
    /// The requests that a slot was meant for may be gone in the meantime, or may have tried that backend before.
    func serveOrPassOn() {
        guard self.serveWaiting(), self.shared.waiting > 0, let loop = self.shared.loop(behind: self.worker.index)
        else {
            return
        }
        self.worker.wakeWaiting(self.shared, loop: loop)
    }

    /// Offers backends to waiting requests, the oldest first, until one finds no room; true when there may be some left.
    private func serveWaiting() -> Bool {
        // Not reentrant: an attempt that fails at once frees its slot, and the loop that runs already finds it.
        guard !self.isServing else { return false }
        self.isServing = true
        defer { self.isServing = false }
        var candidate = self.waiters.first
        while let client = candidate {
            if client.retryPick() {
                candidate = self.waiters.first
            } else if client.tried.isEmpty {
                return false
            } else {
                // This request has tried the backends that have room; those behind it may use them.
                candidate = client.waitingAfter
            }
        }
        return true
    }
}
