import ApusConfiguration
import Backends
import Balancing
import Base
import Certificates
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// One event loop of the data plane with all that is used on it: without locks, and without changes of thread.
///
/// Confined to its event loop after `init`; code on other threads uses `eventLoop.execute`.
final class Worker: @unchecked Sendable {
    let index: Int
    let eventLoop: any EventLoop
    private let monotonicClock: LoopClock
    let timers: TimerWheel
    let connector: Connector
    let parser = HeadParser()
    /// Memory that HTTP/2 connections share.
    let frames = FrameMemory()
    /// The budget for finding the route of one request; reused for the next.
    let scanBudget = ScanBudget()
    var random: FastGenerator
    var buffers = BufferPool()
    /// Buffers for the heads of answers, and for small bodies.
    var answerBuffers = BufferRing()
    private(set) var pools: [LoopPool] = []
    private var poolsByShared: [ObjectIdentifier: LoopPool] = [:]
    private(set) var listeners: [LoopListener] = []
    /// Where exchanges that begin now are logged; nil for nowhere.
    private(set) var accessLog: LoopAccessLog?
    let answers: AnswerBook
    let files = FilesOfTurn()
    let requests = LoopRequests()
    var spans = LoopSpans()
    /// What the loop has to do with UDP; nil where there are no sockets, as in tests.
    let datagrams: LoopDatagrams?
    var sockets: SocketLoop { self.realDatagrams.loop }
    var packets: PacketSender { self.realDatagrams.packets }
    private var realDatagrams: LoopDatagrams {
        guard let datagrams = self.datagrams else { preconditionFailure("this worker has no sockets") }
        return datagrams
    }
    /// Whether connections are to end: set when the node stops accepting.
    private(set) var isDraining = false
    /// Whether the loop's connections were all closed at the end.
    private(set) var isStopped = false
    /// All client connections of HTTP/1.1 and all streams of other versions, newest first.
    private var connections: ClientConnection?
    /// Exchanges that serve no request now.
    private var spareExchanges: [Exchange] = []
    /// All client connections whose requests are streams.
    private var multiplexed: [ObjectIdentifier: any DownstreamParent] = [:]
    private(set) var connectionCount = 0
    /// The limit on the node's client connections, and those that were turned away.
    var clients = ClientRoom()
    /// Clients of HTTP/2 and HTTP/3 whose connections were ended for misuse.
    var abuses = AbuseNotes()
    /// Clients that limits of tcp and udp listeners turned away.
    var refused = RefusedClients()
    /// The streams of tcp listeners.
    let streams = StreamList()
    /// Exchanges and streams under way now.
    var exchangeCount = 0
    /// Connections to backends that are kept for a moment beyond the number that their pools keep.
    var extraConnections = 0
    /// Whether there may be one more of those: they take descriptors, of which clients need enough.
    var mayKeepExtra: Bool { self.extraConnections < self.clients.slots.room / self.loopCount }
    /// Bytes of requests that are held: bodies that decide on routes, and copies for mirrors.
    var heldBytes = 0 { didSet { self.held.change(by: self.heldBytes - oldValue) } }
    /// The same of all event loops together.
    private(set) var held = HeldMemory()
    /// The most such bytes; beyond that nothing more is mirrored, and requests whose route depends on more of the body are
    /// answered 503.
    private static let heldBytesMax = 64 << 20
    /// Whether more may be held.
    var mayHold: Bool { self.heldBytes < Self.heldBytesMax }
    /// Whether bodies may be gathered that could go on at once.
    var mayGather: Bool { self.mayHold && self.held.hasRoom }
    private(set) lazy var compression = CompressionLane(eventLoop: self.eventLoop)
    private var peers: [Worker] = []
    private var clock = WallClock()

    init(
        index: Int,
        eventLoop: any EventLoop,
        seed: UInt64,
        accessLog: LoopAccessLog?,
        answers: AnswerBook,
        datagrams: LoopDatagrams? = nil,
        clock: LoopClock = LoopClock(),
        connector: Connector = Connector()
    ) {
        self.index = index
        self.eventLoop = eventLoop
        self.monotonicClock = clock
        self.connector = connector
        self.timers = TimerWheel(eventLoop: eventLoop, clock: clock)
        self.random = FastGenerator(seed: seed)
        self.accessLog = accessLog
        self.answers = answers
        self.datagrams = datagrams
    }

    /// Gives the loop all workers, in the order of their indices, since requests may wait on any of them.
    func meet(_ peers: [Worker]) {
        self.peers = peers
        if let first = peers.first { self.held = first.held }
    }

    /// Nanoseconds of the monotonic clock.
    var now: UInt64 { self.monotonicClock.now }

    /// Event loops of the node.
    var loopCount: Int { max(1, self.peers.count) }

    /// Client connections and sessions of UDP open now.
    var clientCount: Int { self.connectionCount + self.streams.count + (self.datagrams?.sessionCount ?? 0) }

    /// Replaces pools, and the settings of all listeners, whose routes refer to pools by index.
    ///
    /// A pool that is the same object goes on as it is; another of the same name takes over the counts and the waiting requests.
    /// Exchanges finish on the pool they began on. `snapshots`: Those of the pools that are new. `settings`: By the listener's old
    /// name.
    func apply(
        _ pools: ListPatch<PoolShared>,
        snapshots: [ObjectIdentifier: PoolSnapshot],
        settings: [String: ListenerSettings] = [:]
    ) {
        let staying = Set(pools.changes.map { ObjectIdentifier($0.element) })
        var (old, new) = ([String: LoopPool](), [String: LoopPool]())
        for pool in pools.displaced(in: self.pools) where !staying.contains(ObjectIdentifier(pool.shared)) {
            old[pool.settings.name] = self.poolsByShared.removeValue(forKey: ObjectIdentifier(pool.shared))
        }
        let patch = pools.map { shared in
            if let known = self.pool(of: shared) { return known }
            let (key, name) = (ObjectIdentifier(shared), shared.settings.name)
            guard let snapshot = snapshots[key] else { preconditionFailure("a new pool has no snapshot") }
            let pool = LoopPool(worker: self, shared: shared, snapshot: snapshot, previous: old[name])
            (self.poolsByShared[key], new[name]) = (pool, pool)
            return pool
        }
        if !patch.changes.isEmpty || patch.count != self.pools.count { patch.apply(to: &self.pools) }
        self.apply(settings)
        // These keep the order that their routes were made for.
        for listener in self.listeners where listener.isRemoved && !new.isEmpty {
            listener.pools = listener.pools.map { new[$0.settings.name] ?? $0 }
        }
        for (name, pool) in old { pool.retire(successor: new[name]) }
        for pool in new.values { pool.leaveDeadBackends() }
        if !old.isEmpty { self.streams.apply(new) }
        let filePools = Array(self.pools.prefix { $0.shared.pool.origin == nil })
        for listener in self.listeners { listener.streamCounters.keep(filePools) }
    }

    /// Nil for a pool that a reload has replaced.
    private func pool(of shared: PoolShared) -> LoopPool? { self.poolsByShared[ObjectIdentifier(shared)] }

    func add(_ listener: LoopListener) {
        listener.pools = self.pools
        listener.takeMaps(budget: self.scanBudget)
        self.listeners.append(listener)
    }

    /// Gives listeners new settings, and forgets those that `settings` has nothing for once their connections are gone;
    /// until then these go on with the routes and the pools that they had.
    private func apply(_ settings: [String: ListenerSettings]) {
        for listener in self.listeners {
            guard !listener.isRemoved, let new = settings[listener.name] else {
                listener.isRemoved = true
                continue
            }
            // Connections that were made for HTTP cannot go on with routes for streams: they end with their next answer.
            if (listener.settings.streamRouter == nil) != (new.streamRouter == nil) { listener.trustGeneration &+= 1 }
            listener.settings = new
            listener.takeMaps(budget: self.scanBudget)
            listener.renewTrust()
            listener.pools = self.pools
        }
        self.listeners.removeAll { $0.isRemoved && $0.metrics.connections == 0 }
    }

    /// Uses another access log from now on; exchanges under way are written to the one that their lines began for.
    func use(_ log: AccessLog?) {
        let former = self.accessLog
        guard former?.log !== log else { return }
        self.accessLog = log.map { LoopAccessLog($0) }
        guard let former else { return }
        former.retire()
        var connection = self.connections
        while let current = connection {
            connection = current.nextConnection
            guard let exchange = current.exchange, exchange.logLine != nil else { continue }
            let extras = exchange.useExtras()
            extras.accessLog = extras.accessLog ?? former
        }
    }

    /// Certificate files have changed: listeners check whom they trust, and pools stop using connections made with other files.
    func certificatesChanged(of pools: [BackendTLS]) {
        for listener in self.listeners { listener.renewTrust() }
        guard !pools.isEmpty else { return }
        for pool in self.pools where pools.contains(where: { $0 === pool.shared.tls }) { pool.renewConnections() }
    }

    /// A backend of a pool has another address: connections to the old one serve no more exchanges.
    func backendMoved(_ backend: BackendShared, of shared: PoolShared) {
        self.datagrams?.backendMoved(backend, now: self.now)
        guard let pool = self.pool(of: shared) else { return }
        for own in pool.usedBackends where own.shared === backend { pool.renewConnections(to: own) }
    }

    /// Closes connections to a backend that are kept without a request; returns how many there were.
    func closeKept(to backend: BackendShared, of shared: PoolShared) -> Int {
        guard let pool = self.pool(of: shared), !pool.settings.isHTTP2,
            let own = pool.backends.first(where: { $0.shared === backend })
        else { return 0 }
        let count = own.idle.count + own.idleMirrors.count
        pool.dropIdle(own)
        return count
    }

    /// Publishes a pool's new snapshot on this loop; a pool that a reload has replaced gets none.
    func publish(_ snapshot: PoolSnapshot, for shared: PoolShared) {
        self.pool(of: shared)?.publish(snapshot)
    }

    /// Lets requests that wait for a pool look for room.
    func offerRoom(in shared: PoolShared) {
        self.pool(of: shared)?.offerRoom()
    }

    /// Lets another loop offer free slots to its waiting requests.
    func wakeWaiting(_ shared: PoolShared, loop: Int) {
        let other = self.peers[loop]
        other.eventLoop.execute { other.pool(of: shared)?.serveOrPassOn() }
    }

    /// Tells a source when the present turn of the event loop is over.
    func tellAtTurnEnd(_ source: SocketSource) {
        guard let loop = self.datagrams?.loop else {
            return self.eventLoop.assumeIsolated().execute { source.turnEnded() }
        }
        loop.keepForThisTurn(source)
    }

    /// Lets a source go on when the calls under way have returned.
    func continueSoon(_ source: SocketSource) {
        guard let loop = self.datagrams?.loop else {
            return self.eventLoop.assumeIsolated().execute { source.becameReady([], now: self.now) }
        }
        loop.continueSoon(source)
    }

    /// The value of `Date` for an answer of the node's own.
    func httpDate() -> String {
        _ = self.clock.update()
        return self.clock.httpDate
    }

    /// The time as RFC 3339 has it, in seconds.
    func timestamp() -> String {
        _ = self.clock.update()
        return self.clock.timestamp + "Z"
    }

    // MARK: Client connections

    func add(_ connection: ClientConnection) {
        connection.nextConnection = self.connections
        self.connections?.previousConnection = connection
        self.connections = connection
        if connection.stream == nil { self.connectionOpened() }
    }

    func remove(_ connection: ClientConnection) {
        let previous = connection.previousConnection
        let next = connection.nextConnection
        connection.previousConnection = nil
        connection.nextConnection = nil
        if let previous { previous.nextConnection = next } else { self.connections = next }
        next?.previousConnection = previous
        if connection.stream == nil { self.connectionClosed() }
    }

    /// An exchange for a connection's next request.
    func takeExchange(for connection: ClientConnection) -> Exchange {
        guard let exchange = self.spareExchanges.popLast() else { return Exchange(for: connection) }
        exchange.serve(connection)
        return exchange
    }

    /// An exchange is over, and may serve another request at once.
    func giveBack(_ exchange: Exchange) {
        if self.spareExchanges.count < BufferPool.spareMax { self.spareExchanges.append(exchange) }
    }

    func add(_ connection: any DownstreamParent) {
        self.multiplexed[ObjectIdentifier(connection)] = connection
        self.connectionOpened()
    }

    func remove(_ connection: any DownstreamParent) {
        self.multiplexed[ObjectIdentifier(connection)] = nil
        self.connectionClosed()
    }

    private func connectionOpened() {
        self.connectionCount += 1
        self.clients.slots.acquireAnyway()
    }

    private func connectionClosed() {
        self.connectionCount -= 1
        self.clients.slots.release()
    }

    /// From now on each response ends its connection.
    func beginDraining() {
        guard !self.isDraining else { return }
        self.isDraining = true
        for connection in Array(self.multiplexed.values) { connection.drain() }
    }

    /// Closes client connections that are between two requests and have been silent for a while.
    ///
    /// A client that was silent for `quiet` nanoseconds is unlikely to be sending a request at this very moment.
    func closeQuietConnections(quiet: UInt64, now: UInt64) {
        var connection = self.connections
        while let current = connection {
            connection = current.nextConnection
            current.closeIfQuiet(for: quiet, now: now)
        }
        for connection in Array(self.multiplexed.values) { connection.closeIfQuiet(for: quiet, now: now) }
    }

    /// Lets exchanges that a backend has not begun to answer go elsewhere, since checks found it down; tunnels to it end.
    func moveExchanges(from backend: LoopBackend, of pool: LoopPool) {
        let now = self.now
        // A tunnel may be older than the last reload, and then has another object for the same backend.
        let down = backend.shared
        // Gathered first: one that moves may end others, which leave the list then.
        var concerned: [ClientConnection] = []
        var connection = self.connections
        while let current = connection {
            connection = current.nextConnection
            if current.exchange?.isInFlight(at: down) == true { concerned.append(current) }
        }
        for connection in concerned {
            guard let exchange = connection.exchange, exchange.isInFlight(at: down) else { continue }
            exchange.proceed(Failover.backendWentDown(exchange, backend, of: pool, now: now), now: now)
        }
    }

    /// Ends everything on this loop: the drain's deadline has passed, or nothing is left.
    func stop() {
        self.isStopped = true
        var connection = self.connections
        while let current = connection {
            connection = current.nextConnection
            current.abort(.shutdown)
        }
        for connection in Array(self.multiplexed.values) { connection.closeNow() }
        self.streams.endAll()
        self.datagrams?.stop(now: self.now)
        // Sessions that have ended by this are still to be written to the log.
        self.datagrams?.loop.endTurn()
        for pool in self.pools { pool.dropAllIdle() }
        self.accessLog?.flush()
        self.spans.flush()
        self.timers.stop()
    }
}
