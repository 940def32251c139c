import ApusConfiguration
import Backends
import Balancing
import Base
import EventLoops
import Health
import NIOCore
import NIOPosix

/// A pool's state on one event loop: its load balancing table, idle connections, request queue and metrics.
///
/// Confined to its event loop.
final class PerLoopPoolState: @unchecked Sendable {
    /// The worker whose event loop owns this pool.
    let worker: Worker
    let shared: SharedPoolState
    let settings: PoolSettings
    // Constant references let requests use these shared objects without retaining them.
    let idleFlag: PoolIdleFlag
    let inFlightChangeSignal: ControlPlaneWakeSignal
    /// The pool's latest backend list and load balancing table, replaced as a whole by ``applySnapshot(_:)``.
    private(set) var snapshot: PoolSnapshot
    /// The pool's backend list as last published to this event loop.
    var backendList: PoolBackendList { self.snapshot.backendList }
    /// A copy of the backend list's property, which requests read without retaining the shared list.
    private(set) var hasConnectionLimits: Bool
    /// The per-backend state on this event loop.
    ///
    /// It is created on first use, because there may be thousands of pools that get no traffic.
    private var perLoopBackendList: PerLoopBackendList?
    /// Whether all backends were in service at the last state update.
    ///
    /// While they stay so, updates skip the search for connections to close and requests to fail over.
    private var areAllBackendsInService = false
    var metrics: PoolMetrics
    let admissionState: PoolAdmission.State
    var admission: PoolAdmission { PoolAdmission(self) }
    /// Sends requests mirrored to this pool; created on first use.
    private var mirrorSender: MirrorSender?
    /// The HTTP/2 connections, or nil if the pool uses only HTTP/1.1.
    private(set) var http2Pool: HTTP2ConnectionPool?

    /// Whether idle connections may be dedicated to a client or host, by configuration or by NTLM pinning.
    var mayHavePerClientOrHostConnections: Bool

    /// Whether a reload has replaced or removed this pool.
    ///
    /// It finishes its requests and keeps no idle connections.
    private(set) var isRetired = false
    /// The pool that has this one's name after a reload; nil if this one is still in use or was removed.
    @inline(__always)
    var successor: PerLoopPoolState? { self.isRetired ? self.findSuccessor() : nil }
    /// This pool, or the one that a reload has put in its place.
    var current: PerLoopPoolState { self.successor ?? self }

    /// Creates a pool, carrying over the metrics of the `previous` pool of that name.
    init(worker: Worker, shared: SharedPoolState, snapshot: PoolSnapshot, previous: PerLoopPoolState? = nil) {
        self.worker = worker
        self.shared = shared
        (self.idleFlag, self.inFlightChangeSignal) = (shared.idleFlag, shared.inFlightChangeSignal)
        self.settings = shared.settings
        self.mayHavePerClientOrHostConnections = shared.settings.limitsReuseToSameClientOrHost
        self.snapshot = snapshot
        self.hasConnectionLimits = snapshot.backendList.hasConnectionLimits
        // Share the backend counters with the pool that the reload replaced, so that its in-flight requests still
        // count.
        self.perLoopBackendList = previous?.perLoopBackendList.map {
            PerLoopBackendList(snapshot.backendList, previous: $0)
        }
        self.admissionState = PoolAdmission.State(shared, snapshot, previous: previous?.admissionState)
        self.metrics = previous?.metrics ?? PoolMetrics()
        if shared.settings.isHTTP2 || shared.settings.negotiatesProtocol {
            self.http2Pool = HTTP2ConnectionPool(pool: self)
        }
    }

    private func findSuccessor() -> PerLoopPoolState? {
        self.worker.pools.first { $0.settings.name == self.settings.name && !$0.isRetired }
    }

    /// Returns the index of a backend that may come from before a reload, or nil if the pool no longer has it.
    func index(of backend: PerLoopBackendState) -> Int? {
        let list: [SharedBackendState] = self.backendList.backends
        if let index = backend.indexInPool, index < list.count, list[index] === backend.shared { return index }
        return self.backendList.index(of: backend.shared)
    }

    /// The current backends, in order.
    var backends: [PerLoopBackendState] { self.perLoopBackendList?.backends ?? self.makePerLoopBackendList().backends }

    /// The current backends, or none if this loop has never used the pool.
    var backendsIfCreated: [PerLoopBackendState] { self.perLoopBackendList?.backends ?? [] }

    @inline(never)
    private func makePerLoopBackendList() -> PerLoopBackendList {
        let loopBackends = PerLoopBackendList(self.snapshot.backendList)
        // A request that began before a reload counts in the metrics of the current pool.
        if let current = self.successor {
            loopBackends.shareCounters(of: current.perLoopBackendList ?? current.makePerLoopBackendList())
        }
        for (index, backend) in loopBackends.backends.enumerated() {
            (backend.failover, backend.didCloseTCPStreams) = (
                self.snapshot.failover(fromBackend: index), self.snapshot.shouldCloseTCPStreamsByBackend[index]
            )
        }
        self.perLoopBackendList = loopBackends
        return loopBackends
    }

    /// The accumulated counters of removed backends.
    var removedBackendCounts: BackendTrafficCounts {
        var counts: BackendTrafficCounts = self.countsAfterRemoval
        counts.add(self.perLoopBackendList?.countsUntilRemoval ?? BackendTrafficCounts())
        return counts
    }

    /// The part of ``removedBackendCounts`` that was counted after each backend's removal.
    var countsAfterRemoval: BackendTrafficCounts {
        self.perLoopBackendList?.countsAfterRemoval ?? BackendTrafficCounts()
    }

    /// Installs the pool's new backend state, and retries backend selection for queued requests.
    func applySnapshot(_ snapshot: PoolSnapshot) {
        let backendList = self.snapshot.backendList
        self.snapshot = snapshot
        self.hasConnectionLimits = snapshot.backendList.hasConnectionLimits
        self.admissionState.apply(snapshot)
        if snapshot.backendList !== backendList {
            for backend in self.perLoopBackendList?.updateReturningRemoved(to: snapshot.backendList) ?? [] {
                self.cleanUpRemovedBackend(backend)
            }
            if self.hasConnectionLimits { self.closeExcessConnections() }
        }
        let wasSteady = self.areAllBackendsInService
        self.areAllBackendsInService = snapshot.areAllBackendsInService
        if !wasSteady || !self.areAllBackendsInService { self.moveTrafficOffOutOfServiceBackends() }
        self.admission.snapshotChanged()
    }

    /// Closes the idle connections and TCP streams of out-of-service backends and fails over their requests, as needed.
    private func moveTrafficOffOutOfServiceBackends() {
        for (index, backend) in self.backendsIfCreated.enumerated()
        where !self.snapshot.keepsIdleConnectionsByBackend[index] {
            self.closeIdleConnections(backend)
        }
        self.failOverFromDownBackends()
        for (index, backend) in self.backendsIfCreated.enumerated() {
            let isEnd = self.snapshot.shouldCloseTCPStreamsByBackend[index]
            let isNew = isEnd && !backend.didCloseTCPStreams
            backend.didCloseTCPStreams = isEnd
            if isNew { self.worker.tcpStreams.endStreams(to: backend.shared) }
        }
    }

    /// Whether TCP streams to a backend must be closed.
    ///
    /// A stream must also check this when it finishes connecting, or it could miss the closure and stay open.
    func shouldCloseTCPStreams(at backend: PerLoopBackendState) -> Bool {
        backend.indexInPool.map { self.snapshot.shouldCloseTCPStreamsByBackend[$0] } ?? true
    }

    /// Cleans up after a removed backend.
    ///
    /// Its active requests run to completion.
    private func cleanUpRemovedBackend(_ backend: PerLoopBackendState) {
        self.closeIdleConnections(backend)
        for listener in self.worker.listeners { listener.tcpCounters.retireCounter(ofRemovedBackend: backend.shared) }
    }

    /// Fails over exchanges from newly down backends, since a hung backend would hold them until they time out.
    func failOverFromDownBackends() {
        for (index, backend) in self.backendsIfCreated.enumerated() {
            let failover: PoolSnapshot.Failover = self.snapshot.failover(fromBackend: index)
            let isNew: Bool = failover > backend.failover
            backend.failover = failover
            if isNew { self.worker.clients.failOverExchanges(from: backend, now: self.worker.now) }
        }
    }

    /// Retires the pool after a reload, moving queued requests to its successor, if any.
    func retire(successor: PerLoopPoolState?) {
        self.isRetired = true
        self.closeAllIdleConnections()
        self.admission.continueQueues(in: successor)
    }

    // MARK: Connections

    /// Takes the most recently used idle connection to a backend, if any.
    func takeIdleConnection(backend: PerLoopBackendState) -> UpstreamConnection? {
        while let upstream = backend.idleConnections.popLast() {
            self.worker.idleBudget.release()
            if upstream.isOpen {
                self.worker.timers.clearDeadline(upstream)
                return upstream
            }
        }
        return nil
    }

    /// Takes the most recently used idle connection that matches a condition.
    func takeIdleConnection(backend: PerLoopBackendState, where matches: (UpstreamConnection) -> Bool)
        -> UpstreamConnection?
    {
        guard let index = backend.idleConnections.lastIndex(where: matches) else { return nil }
        return self.endIdle(backend.idleConnections.remove(at: index))
    }

    /// Takes the least recently used idle connection.
    func takeOldestIdleConnection(backend: PerLoopBackendState) -> UpstreamConnection? {
        backend.idleConnections.isEmpty
            ? nil : self.endIdle(backend.idleConnections.removeFirst())
    }

    /// Returns the permit of a connection that has left the idle list.
    @discardableResult
    private func endIdle(_ upstream: UpstreamConnection) -> UpstreamConnection {
        self.worker.idleBudget.release()
        return upstream
    }

    /// The idle timeout in nanoseconds for connections beyond the `keepalive` limit.
    ///
    /// They are kept briefly to absorb bursts.
    private static let idleTimeoutOverKeepAliveLimit: UInt64 = 1_000_000_000

    /// Keeps a connection alive for reuse, but only briefly if it exceeds the `keepalive` limit.
    ///
    /// A connection pinned to a client, as by NTLM, always gets the full idle timeout, since no other can replace it.
    func keepIdleConnection(_ upstream: UpstreamConnection, now: UInt64, atMost limit: UInt64 = .max) {
        upstream.exchange = nil
        if self.settings.limitsReuseToSameClientOrHost, !upstream.isHTTP2Stream {
            self.evictOldestIdleConnection(toMakeRoomFor: upstream)
        }
        let backend = upstream.backend
        let isExtra = backend.idleConnections.count >= self.settings.maxIdleConnections
        guard upstream.isOpen, !upstream.isHTTP2Stream, self.http2ConnectionPool(to: backend) == nil,
            upstream.backendGenerationAtConnect == backend.connectionGeneration, self.allowsKeepAlive(backend: backend),
            backend.shared.allowsKeepAlive(now: now),
            self.acquireIdlePermit(for: upstream)
        else {
            upstream.close()
            return
        }
        upstream.isReused = true
        if !backend.isLender, upstream.pinnedConnectionSet == nil { self.setLender(of: backend, hasIdle: true) }
        backend.idleConnections.append(upstream)
        let isBrief = isExtra && upstream.pinnedConnectionSet == nil
        let time =
            isBrief
            ? min(Self.idleTimeoutOverKeepAliveLimit, self.settings.keepaliveTimeout) : self.settings.keepaliveTimeout
        self.worker.timers.setDeadline(
            upstream,
            now: now,
            after: min(min(time, limit), upstream.announcedTimeout ?? .max)
        )
        upstream.resumeReading()
    }

    private func acquireIdlePermit(for upstream: UpstreamConnection) -> Bool {
        guard upstream.pinnedConnectionSet != nil else { return self.acquireIdlePermit(at: upstream.backend) }
        upstream.isCounted = false
        self.worker.idleBudget.forceAcquire()
        return true
    }

    /// Returns whether one more connection may stay idle, within `max_connections` and the node's limit.
    func acquireIdlePermit(at backend: PerLoopBackendState) -> Bool {
        if self.hasConnectionLimits {
            let isSingle: Bool = backend.indexInPool.map(self.backendList.singleConnectionBackends.contains) ?? false
            guard !isSingle, self.spareConnections(at: backend) >= 0 else { return false }
        }
        return self.worker.idleBudget.tryAcquire()
    }

    /// How many more connections the backend's `max_connections` allows this node to open.
    func spareConnections(at backend: PerLoopBackendState) -> Int {
        guard let index = backend.indexInPool, let limit = self.backendList.configuredBackends[index].maxConnections
        else { return .max }
        return limit - backend.shared.connections.openCount
    }

    /// Closes idle connections, except those pinned to a client.
    func shedIdleConnections(usedBefore cutoff: UInt64, to endpoint: Endpoint?) {
        for backend in self.backendsIfCreated where endpoint == nil || backend.shared.endpoint == endpoint {
            while let upstream = self.takeIdleConnection(
                backend: backend,
                where: { $0.pinnedConnectionSet == nil && $0.lastExchangeEndedAt <= cutoff }
            ) { upstream.close() }
            for connection in backend.http2Connections where connection.idleSince ?? .max <= cutoff {
                connection.drain()
            }
            self.mirrorSender?.closeIdleConnections(backend)
        }
    }

    /// Removes an idle connection that has closed, and returns whether it was idle.
    func removeIdleConnection(_ upstream: UpstreamConnection) -> Bool {
        self.takeIdleConnection(backend: upstream.backend) { $0 === upstream } != nil
    }

    /// Closes a backend's idle connections.
    func closeIdleConnections(_ backend: PerLoopBackendState) {
        let connections = backend.idleConnections
        backend.idleConnections = []
        for upstream in connections { self.endIdle(upstream).close() }
        self.mirrorSender?.closeIdleConnections(backend)
        self.http2Pool?.drainConnections(backend)
        // Forget the ALPN result, since the backend may support HTTP/2 after a restart.
        backend.negotiatedHTTP1 = false
        backend.lacksExtendedConnect = false
    }

    func ensureMirrorSender() -> MirrorSender {
        if let connectionPool = self.mirrorSender { return connectionPool }
        let connectionPool = MirrorSender(pool: self)
        self.mirrorSender = connectionPool
        return connectionPool
    }

    func closeAllIdleConnections() {
        for backend in self.backendsIfCreated { self.closeIdleConnections(backend) }
    }

    /// Prevents the reuse of all existing connections after the CA or client certificate changes.
    func invalidateConnections() {
        for backend in self.backendsIfCreated { self.invalidateConnections(to: backend) }
    }

    /// Prevents the reuse of existing connections to a backend, such as after an address change.
    func invalidateConnections(to backend: PerLoopBackendState) {
        backend.invalidateConnections()
        self.closeIdleConnections(backend)
    }

    /// Returns the number of idle HTTP/1.1 and HTTP/2 connections to a backend.
    func idleConnectionCount(of backend: PerLoopBackendState) -> Int {
        backend.idleConnections.count + backend.http2Connections.count(where: \.isIdle)
    }

    /// Whether connections to a backend may be kept idle.
    func allowsKeepAlive(backend: PerLoopBackendState) -> Bool {
        guard let index = backend.indexInPool, self.settings.maxIdleConnections > 0 else { return false }
        return self.snapshot.keepsIdleConnectionsByBackend[index] && !self.worker.isStopped && !self.isRetired
    }
}
