import Backends
import Balancing
import Base
import Health
import NIOCore
import Statistics

/// A backend's idle connections and counters on one event loop.
///
/// The object is stable while the backend stays in the pool, so hold it rather than its index, which changes. Confined
/// to its event loop.
final class PerLoopBackendState: @unchecked Sendable {
    let shared: SharedBackendState
    // Constant references let requests use these shared objects without retaining them.
    let load: BackendLoad
    let failureStreak: ConsecutiveFailureCounter
    /// The backend's index in its pool's current backend list, or nil once the backend is removed.
    fileprivate(set) var indexInPool: Int?
    /// Idle keep-alive connections in LIFO order, so that a few stay warm and the rest time out.
    var idleConnections: [UpstreamConnection] = []
    /// Whether ``BackendConnections`` lists this loop as a lender.
    var isLender: Bool = false
    /// The value of `counts.requests` when this loop last opened a connection.
    var requestsAtConnect: UInt64 = 0
    /// When this loop may next ask all loops to close their idle connections to the backend.
    var nextShedAt: UInt64 = 0
    /// Idle connections for mirrored requests.
    var idleMirrorConnections: [MirrorConnection] = []
    /// The HTTP/2 connections that accept new streams.
    var http2Connections: [UpstreamHTTP2Connection] = []
    /// Whether the backend chose HTTP/1.1 by ALPN.
    var negotiatedHTTP1 = false
    /// Whether this HTTP/2 backend lacks extended CONNECT, so that upgrades use HTTP/1.1.
    var lacksExtendedConnect = false
    /// The backend's last advertised stream limit, used by new connections until their SETTINGS arrive.
    var http2MaxConcurrentStreams: Int?
    /// A counter that is incremented to prevent the reuse of all connections opened to this backend so far.
    private(set) var connectionGeneration: UInt32 = 0
    /// The exchanges that have already been moved off this backend since it went down.
    var failover: PoolSnapshot.Failover = .none
    /// Whether the TCP streams to this backend have already been closed since it went down or finished draining.
    var didCloseTCPStreams = false
    /// The sticky sessions that have used the backend since it stopped accepting new sessions; nil before the first.
    @Boxed var recentStickySessions: RecentStickySessions?
    var observation: BackendObservation = BackendObservation()
    /// Whether the ``ObservationBuffer`` holds this backend.
    var hasObservation: Bool = false
    fileprivate var countsBox: BackendTrafficCountsBox

    /// Creates a backend with no connections, whose metrics accumulate in `counter`.
    init(_ shared: SharedBackendState, index: Int, counter: BackendTrafficCountsBox = BackendTrafficCountsBox()) {
        self.shared = shared
        (self.load, self.failureStreak) = (shared.load, shared.failureStreak)
        self.indexInPool = index
        self.countsBox = counter
    }

    /// The backend's traffic counters.
    ///
    /// Once the backend is removed from its pool, this accesses the pool's counters of work that outlasts a removal.
    var counts: BackendTrafficCounts {
        get { self.countsBox.counts }
        set { self.countsBox.counts = newValue }
    }

    /// The histogram of this backend's request durations, or nil before its first request.
    var durationHistogram: DurationHistogram? { self.countsBox.durationHistogram }

    func countResponse(status: Int, nanoseconds: UInt64) {
        self.countsBox.counts.responses.record(status: status, nanoseconds: nanoseconds)
    }

    func recordDuration(nanoseconds: UInt64) {
        if self.countsBox.durationHistogram == nil { self.countsBox.durationHistogram = DurationHistogram() }
        self.countsBox.durationHistogram?.record(nanoseconds: nanoseconds)
    }

    /// Prevents the reuse of all existing connections.
    func invalidateConnections() { self.connectionGeneration &+= 1 }
}

struct BackendTrafficCounts: Sendable, Equatable {
    var requests: UInt64 = 0
    var failures: UInt64 = 0
    var responses: ResponseCounts = ResponseCounts()
    var connects: UInt64 = 0
    var connectFailures: UInt64 = 0
    var retries: UInt64 = 0
    /// When a request to this backend last succeeded, in monotonic nanoseconds, or 0 if none has.
    var lastSuccessTime: UInt64 = 0

    mutating func add(_ other: BackendTrafficCounts) {
        self.requests &+= other.requests
        self.failures &+= other.failures
        self.responses.add(other.responses)
        self.connects &+= other.connects
        self.connectFailures &+= other.connectFailures
        self.retries &+= other.retries
        self.lastSuccessTime = max(self.lastSuccessTime, other.lastSuccessTime)
    }
}

/// A shared, mutable box for a backend's counters.
final class BackendTrafficCountsBox {
    var counts = BackendTrafficCounts()
    /// The backend's request durations, allocated on first use, since an event loop may never use most backends of a
    /// large pool.
    var durationHistogram: DurationHistogram?
}

/// The backends of a pool on one event loop, in the order of its list.
struct PerLoopBackendList {
    private(set) var backends: [PerLoopBackendState]
    /// The version of the ``PoolBackendList`` that this list reflects.
    private var listGeneration: Int
    /// The sum of the counters that removed backends had at their removal.
    private(set) var countsUntilRemoval: BackendTrafficCounts
    /// The counters that all removed backends share from their removal on.
    private let removedBackendCountsBox: BackendTrafficCountsBox

    /// Creates this event loop's state for a pool's backends, carrying over their counters from before a reload.
    init(_ backendList: PoolBackendList, previous: PerLoopBackendList? = nil) {
        let former = previous?.removedBackendCountsBox ?? BackendTrafficCountsBox()
        self.removedBackendCountsBox = former
        self.countsUntilRemoval = previous?.countsUntilRemoval ?? BackendTrafficCounts()
        self.listGeneration = backendList.generation
        var known = previous?.backendsBySharedBackendID ?? [:]
        self.backends = backendList.backends.enumerated().map { index, shared in
            let counter = known.removeValue(forKey: ObjectIdentifier(shared))?.countsBox
            return PerLoopBackendState(shared, index: index, counter: counter ?? BackendTrafficCountsBox())
        }
        for backend in known.values { self.retireCounts(of: backend) }
    }

    /// Makes these unused backends count in a newer list.
    func shareCounters(of current: PerLoopBackendList) {
        let known: [ObjectIdentifier: PerLoopBackendState] = current.backendsBySharedBackendID
        for backend in self.backends {
            backend.countsBox = known[ObjectIdentifier(backend.shared)]?.countsBox ?? current.removedBackendCountsBox
        }
    }

    var countsAfterRemoval: BackendTrafficCounts { self.removedBackendCountsBox.counts }

    /// Switches to a new backend list.
    ///
    /// - Returns: The removed backends.
    mutating func updateReturningRemoved(to backendList: PoolBackendList) -> [PerLoopBackendState] {
        let before = self.backends
        // Each version of the backend list records where its backends were in the preceding version. If this event loop
        // skipped a version, match the backends by identity instead.
        let isNext = backendList.generation == self.listGeneration + 1
        let known = isNext ? [:] : self.backendsBySharedBackendID
        self.listGeneration = backendList.generation
        for backend in before { backend.indexInPool = nil }
        self.backends = backendList.backends.enumerated().map { index, shared in
            let backend =
                isNext ? backendList.indicesInPreviousList[index].map { before[$0] } : known[ObjectIdentifier(shared)]
            guard let backend else { return PerLoopBackendState(shared, index: index) }
            backend.indexInPool = index
            return backend
        }
        let removed = before.filter { $0.indexInPool == nil }
        for backend in removed { self.retireCounts(of: backend) }
        return removed
    }

    /// Keeps a removed backend's past and future counts, so that the pool's totals never decrease.
    private mutating func retireCounts(of backend: PerLoopBackendState) {
        self.countsUntilRemoval.add(backend.countsBox.counts)
        backend.countsBox = self.removedBackendCountsBox
    }

    private var backendsBySharedBackendID: [ObjectIdentifier: PerLoopBackendState] {
        Dictionary(self.backends.map { (ObjectIdentifier($0.shared), $0) }, uniquingKeysWith: { first, _ in first })
    }
}
