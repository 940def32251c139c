import ApusConfiguration
import Backends
import Balancing
import Base
import EventLoops
import Glibc
import HTTPWire
import NIOCore
import Routing
import TLS

/// One data plane event loop and its state, used without locks or thread hops.
///
/// Confined to its event loop after `init`; other threads must use `eventLoop.execute`.
final class Worker: @unchecked Sendable {
    let index: Int
    let eventLoop: any EventLoop
    private let monotonicClock: LoopClock
    let timers: TimerWheel
    let connector: BackendConnector
    let parser = HeadParser()
    /// Memory that HTTP/2 connections share.
    let http2Buffers = HTTP2SharedBuffers()
    /// Limits the cost of route matching for one request.
    ///
    /// It is reset and reused for each request.
    let routeMatchBudget = RuleMatchingCPUBudget()
    var random: FastRandomGenerator
    var requestIDs: RequestIDGenerator = RequestIDGenerator()
    var buffers = BufferPool()
    /// Buffers for response heads and small bodies.
    var responseBuffers = BufferRing()
    private(set) var pools: [PerLoopPoolState] = []
    private var loopPoolsBySharedPool: [ObjectIdentifier: PerLoopPoolState] = [:]
    private(set) var listeners: [PerLoopListenerState] = []
    /// The access log for new exchanges, if any.
    private(set) var accessLog: PerLoopAccessLogBuffer?
    let errorResponseWriter: ErrorResponseWriter
    var nodeName: String { self.errorResponseWriter.nodeName }
    let filterResources: PerLoopFilterResources
    let requestRecorder = FinishedRequestRecorder()
    let observations: ObservationBuffer
    let stickyKeys: OpenStickyKeys
    var spanBuffer = PerLoopSpanBuffer()
    /// The loop's UDP state; nil in tests without real sockets.
    let udpListeners: PerLoopUDPListeners?
    var epollLoop: EpollEventLoop { self.unwrappedUDPListeners.loop }
    var packetSender: QUICPacketSender { self.unwrappedUDPListeners.packetSender }
    private var unwrappedUDPListeners: PerLoopUDPListeners {
        guard let datagrams = self.udpListeners else { preconditionFailure("this worker has no sockets") }
        return datagrams
    }
    /// Whether the node has stopped accepting connections and is closing the existing ones gracefully.
    private(set) var isDraining = false
    /// Whether shutdown has closed all connections.
    private(set) var isStopped = false
    let clients = ClientConnectionRegistry()
    /// The open TCP and Unix connections that acceptors have assigned to this loop; used from any thread.
    let assignedClients: NonBlockingSemaphore = NonBlockingSemaphore()
    /// The HTTP/2 and HTTP/3 clients that were disconnected for protocol abuse and have not been logged yet.
    var abuseLog = ProtocolAbuseLogBuffer()
    /// The clients rejected by the limits of TCP and UDP listeners that have not been logged yet.
    var rejectedClients = RejectedClientLog()
    /// The counts of failed requests, TCP connections and UDP sessions that have not been logged yet.
    var unloggedFailures = ProxyFailureCountsByCause()
    /// The proxied connections of this event loop's TCP listeners.
    let tcpStreams = TCPStreamList()
    /// The number of HTTP exchanges and TCP streams in progress on this event loop.
    var inFlightCount = 0
    var idleBudget: IdleBudget = IdleBudget()
    /// When this loop may next ask all loops to close their idle connections.
    private var nextShedAt: UInt64 = 0
    /// The node's budget for request data that waits for routing, a filter, a backend or a mirror.
    private(set) var requestBufferUsage: BufferBudget = BufferBudget()
    /// The node's budget for `response_buffering`.
    private(set) var responseBufferUsage: BufferBudget = BufferBudget()
    /// The node's budget for ``RequestReplay``.
    private(set) var replayBufferUsage: BufferBudget = BufferBudget()
    var uploadSpool: UploadSpool = UploadSpool(directory: "", maxBytesInMemory: 0)
    var optionalMemory: OptionalMemory = OptionalMemory()
    var memoryGuard: MemoryGuard?
    var readinessResponder: ReadinessResponder = ReadinessResponder()
    private(set) var allWorkers: [Worker] = []
    private var wallClock = WallClock()

    init(
        index: Int,
        eventLoop: any EventLoop,
        seed: UInt64,
        accessLog: PerLoopAccessLogBuffer?,
        errorResponseWriter: ErrorResponseWriter,
        udpListeners: PerLoopUDPListeners? = nil,
        wallClock: LoopClock = LoopClock(),
        connector: BackendConnector = BackendConnector()
    ) {
        self.index = index
        self.eventLoop = eventLoop
        self.monotonicClock = wallClock
        self.connector = connector
        self.observations = ObservationBuffer(eventLoop: eventLoop)
        self.stickyKeys = OpenStickyKeys(eventLoop: eventLoop)
        self.filterResources = PerLoopFilterResources(eventLoop: eventLoop)
        self.timers = TimerWheel(eventLoop: eventLoop, clock: wallClock)
        self.random = FastRandomGenerator(seed: seed)
        self.accessLog = accessLog
        self.errorResponseWriter = errorResponseWriter
        self.udpListeners = udpListeners
    }

    /// Sets the list of all workers, by index, so that this one can wake requests queued on the others.
    func setPeerWorkers(_ allWorkers: [Worker]) {
        self.allWorkers = allWorkers
        if let first = allWorkers.first {
            self.requestBufferUsage = first.requestBufferUsage
            self.responseBufferUsage = first.responseBufferUsage
            self.replayBufferUsage = first.replayBufferUsage
            self.stickyKeys.store = first.stickyKeys.store
            self.clients.capacity.halfClosedClients = first.clients.capacity.halfClosedClients
            self.clients.capacity.rejectionsInProgress = first.clients.capacity.rejectionsInProgress
        }
    }

    /// The monotonic time in nanoseconds.
    var now: UInt64 { self.monotonicClock.now }

    /// The number of event loops in the node.
    var loopCount: Int { max(1, self.allWorkers.count) }

    /// The number of open client connections and UDP sessions.
    var clientCount: Int {
        self.clients.connectionCount + self.tcpStreams.count + (self.udpListeners?.sessionCount ?? 0)
    }

    /// Replaces the pools together with the listener settings, whose routes refer to pools by index.
    ///
    /// An unchanged pool is kept. A replacement with the same name inherits the metrics and queued requests, while
    /// active exchanges finish on the old pool. `snapshots` covers the new pools. `settings` is keyed by each
    /// listener's old name.
    func applyPoolChanges(
        _ pools: ListPatch<SharedPoolState>,
        snapshots: [ObjectIdentifier: PoolSnapshot],
        listenerSettings settings: [String: ListenerSettings] = [:]
    ) {
        let staying = Set(pools.changes.map { ObjectIdentifier($0.element) })
        var (old, new) = ([String: PerLoopPoolState](), [String: PerLoopPoolState]())
        for pool in pools.replacedElements(in: self.pools) where !staying.contains(ObjectIdentifier(pool.shared)) {
            old[pool.settings.name] = self.loopPoolsBySharedPool.removeValue(forKey: ObjectIdentifier(pool.shared))
        }
        let patch = pools.map { shared in
            if let known = self.perLoopState(of: shared) { return known }
            let (key, name) = (ObjectIdentifier(shared), shared.settings.name)
            guard let snapshot = snapshots[key] else { preconditionFailure("a new pool has no snapshot") }
            let pool = PerLoopPoolState(worker: self, shared: shared, snapshot: snapshot, previous: old[name])
            (self.loopPoolsBySharedPool[key], new[name]) = (pool, pool)
            return pool
        }
        if !patch.changes.isEmpty || patch.newCount != self.pools.count { patch.apply(to: &self.pools) }
        self.applyListenerSettings(settings)
        for (name, pool) in old { pool.retire(successor: new[name]) }
        for pool in new.values { pool.failOverFromDownBackends() }
        if !old.isEmpty { self.tcpStreams.moveToReloadedPools(new) }
        let filePools = Array(self.pools.prefix { $0.shared.configuration.origin == nil })
        for listener in self.listeners { listener.tcpCounters.retireRemovedBackends(filePools) }
    }

    /// Returns this event loop's state for a pool, or nil if a reload has replaced the pool.
    func perLoopState(of sharedPool: SharedPoolState) -> PerLoopPoolState? {
        self.loopPoolsBySharedPool[ObjectIdentifier(sharedPool)]
    }

    /// Combines a listener's settings with the current pools.
    func snapshot(of settings: ListenerSettings) -> ListenerSnapshot {
        ListenerSnapshot(settings, pools: self.pools, budget: self.routeMatchBudget)
    }

    func add(_ listener: PerLoopListenerState) {
        listener.apply(self.snapshot(of: listener.current.settings))
        self.listeners.append(listener)
    }

    /// Updates listener settings.
    ///
    /// A listener with no entry keeps its routes and pools until its last connection closes.
    private func applyListenerSettings(_ settingsByName: [String: ListenerSettings]) {
        for listener in self.listeners {
            guard !listener.isRemoved, let new = settingsByName[listener.name] else {
                listener.isRemoved = true
                continue
            }
            listener.apply(self.snapshot(of: new))
        }
        self.listeners.removeAll { $0.isRemoved && $0.metrics.openConnections == 0 }
    }

    /// Applies `accept_from` and the other peer rules of listeners that moved to the clients of their old sockets.
    func applyPeerPolicies(_ policies: [String: PeerPolicy]) {
        for listener in self.listeners where listener.isRemoved {
            if let policy = policies[listener.name] { listener.apply(listener.current.with(policy)) }
        }
    }

    private func closeDeniedTunnels() {
        guard self.listeners.contains(where: \.needsTunnelCheck) else { return }
        self.clients.closeDeniedTunnels()
        self.tcpStreams.endDeniedStreams()
        for listener in self.listeners { listener.needsTunnelCheck = false }
    }

    /// Switches to another access log.
    ///
    /// Exchanges in progress finish in the old one.
    func setAccessLog(_ log: AccessLog?) {
        let previous = self.accessLog
        guard previous?.log !== log else { return }
        self.accessLog = log.map { PerLoopAccessLogBuffer($0, nodeName: self.nodeName) }
        guard let previous else { return }
        previous.flushAndStopBuffering()
        self.clients.keepLoggingActiveExchanges(to: previous)
    }

    /// Disconnects clients that have lost their access, and retires the given pools' connections.
    ///
    /// Call this after a reload and after certificate files change.
    func certificatesChanged(of backendTLSContexts: [BackendTLS]) {
        for listener in self.listeners { listener.updateTrustedClientCAs() }
        self.closeDeniedTunnels()
        guard !backendTLSContexts.isEmpty else { return }
        for pool in self.pools where backendTLSContexts.contains(where: { $0 === pool.shared.tls }) {
            pool.invalidateConnections()
        }
    }

    /// Retires connections to a backend's old address after it changes.
    func backendAddressesChanged(_ backend: SharedBackendState, of sharedPool: SharedPoolState) {
        self.udpListeners?.backendAddressesChanged(backend, now: self.now)
        guard let pool = self.perLoopState(of: sharedPool) else { return }
        for loopBackend in pool.backendsIfCreated where loopBackend.shared === backend {
            pool.invalidateConnections(to: loopBackend)
        }
    }

    /// Closes a backend's idle connections and returns their number.
    func closeIdleConnections(to backend: SharedBackendState, of sharedPool: SharedPoolState) -> Int {
        guard let pool = self.perLoopState(of: sharedPool), !pool.settings.isHTTP2,
            let loopBackend = pool.backends.first(where: { $0.shared === backend })
        else { return 0 }
        let count = loopBackend.idleConnections.count + loopBackend.idleMirrorConnections.count
        pool.closeIdleConnections(loopBackend)
        return count
    }

    /// Closes cached files, and the connections to one or all backends that have been idle for at least this long.
    func shedIdleConnections(idleFor nanoseconds: UInt64, to endpoint: Endpoint? = nil) {
        self.filterResources.files.closeAll()
        let cutoff: UInt64 = self.now - min(self.now, nanoseconds)
        for pool in self.pools where self.idleBudget.idleCount > 0 {
            pool.shedIdleConnections(usedBefore: cutoff, to: endpoint)
        }
    }

    /// Closes idle backend connections on all loops if a connect error shows that they hold what has run out.
    func relieveShortage(after error: any Error, at backend: PerLoopBackendState, now: UInt64) {
        guard let code = (error as? IOError)?.errnoCode, IOError.resourceExhaustionCodes.contains(code) else { return }
        // Descriptors and memory run out for the whole node, but ports only for one destination.
        let endpoint: Endpoint? = code == EADDRNOTAVAIL ? backend.shared.endpoint : nil
        guard now >= (endpoint == nil ? self.nextShedAt : backend.nextShedAt) else { return }
        backend.nextShedAt = now + 100_000_000
        if endpoint == nil {
            self.nextShedAt = backend.nextShedAt
            self.clients.capacity.halfClosedClients.evictAll()
        }
        self.shedIdleConnections(idleFor: 0, to: endpoint)
        for other in self.allWorkers where other !== self {
            other.eventLoop.execute { other.shedIdleConnections(idleFor: 0, to: endpoint) }
        }
    }

    /// Updates this event loop's view of a pool's backends, unless a reload has replaced the pool.
    func publish(_ snapshot: PoolSnapshot, for sharedPool: SharedPoolState) {
        self.perLoopState(of: sharedPool)?.applySnapshot(snapshot)
    }

    /// Dispatches the requests in a pool's wait queue if its backends have capacity.
    func dispatchQueuedRequests(in sharedPool: SharedPoolState) {
        self.perLoopState(of: sharedPool)?.admission.dispatchQueuedRequests()
    }

    /// Wakes another event loop to dispatch its queued requests for a pool.
    func wakeQueuedRequests(in sharedPool: SharedPoolState, onLoop loopIndex: Int) {
        self.withAdmission(of: sharedPool, onLoop: loopIndex) { $0.dispatchQueueOrWakeOtherLoop() }
    }

    /// Runs `body` with a pool's admission on another event loop.
    func withAdmission(
        of sharedPool: SharedPoolState,
        onLoop loopIndex: Int,
        _ body: @escaping @Sendable (PoolAdmission) -> Void
    ) {
        let other: Worker = self.allWorkers[loopIndex]
        other.eventLoop.execute { if let pool = other.perLoopState(of: sharedPool) { body(pool.admission) } }
    }

    /// Calls the event source's `iterationEnded()` at the end of the current event loop iteration.
    func notifyAtIterationEnd(_ source: SocketEventSource) {
        guard let loop = self.udpListeners?.loop else {
            return self.eventLoop.assumeIsolated().execute { source.iterationEnded() }
        }
        loop.retainUntilIterationEnds(source)
    }

    /// Schedules an event source to resume once the current call stack has unwound.
    func scheduleResume(_ source: SocketEventSource) {
        guard let loop = self.udpListeners?.loop else {
            return self.eventLoop.assumeIsolated().execute { source.becameReady([], now: self.now) }
        }
        loop.resumeAfterCurrentEvents(source)
    }

    /// Returns the `Date` value for a local response.
    func httpDate() -> String {
        _ = self.wallClock.refreshReturningMilliseconds()
        return self.wallClock.httpDate
    }

    /// Returns the current time in RFC 3339 format, to the second.
    func rfc3339Timestamp() -> String {
        _ = self.wallClock.refreshReturningMilliseconds()
        return self.wallClock.rfc3339Timestamp + "Z"
    }

    // MARK: Shutdown

    /// Starts a graceful shutdown: each client connection closes after its next response.
    func beginDraining() {
        guard !self.isDraining else { return }
        self.isDraining = true
        self.clients.drainMultiplexedConnections()
        for connection in self.clients.connections(where: \.isBackground)
        where connection.exchange?.extras?.isFinishingUpload != true { connection.abort(.clientGone) }
    }

    /// Closes everything on this loop once the drain has finished or timed out.
    func stop() {
        self.isStopped = true
        self.observations.deliver = { _ in }
        self.clients.closeAll()
        self.tcpStreams.endAll()
        self.udpListeners?.stop(now: self.now)
        // End the event loop iteration now, so that the UDP sessions that were just closed are logged.
        self.udpListeners?.loop.endIteration()
        for pool in self.pools { pool.closeAllIdleConnections() }
        self.accessLog?.flush()
        self.spanBuffer.flush()
        self.timers.stop()
    }
}
