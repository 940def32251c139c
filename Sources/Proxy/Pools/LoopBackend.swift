import Backends
import Base
import NIOCore
import Statistics

/// One backend of a pool as one event loop sees it: the connections that wait for work, and what was counted.
///
/// The object stays the same as long as the pool has the backend, whatever else comes and goes there. Code that works with the
/// backend holds this object and not its index in the pool's list, which changes. Confined to its event loop.
final class LoopBackend: @unchecked Sendable {
    let shared: BackendShared
    /// Its index in the pool's present list, which picks use; nil once it has left the pool.
    fileprivate(set) var index: Int?
    /// Kept connections, the one used last at the end: a few warm ones serve, the others age.
    var idle: [UpstreamHandler] = []
    /// Kept connections for copies of other pools' requests.
    var idleMirrors: [MirrorConnection] = []
    /// Connections of HTTP/2 that take exchanges.
    var connections: [UpstreamHTTP2] = []
    /// Whether it has agreed on HTTP/1.1, in a pool whose backends choose.
    var speaksText = false
    /// Whether it speaks HTTP/2 and takes no streams for other protocols, so that it is asked for these over HTTP/1.1.
    var lacksTunnels = false
    /// The limit on streams that it last announced: a new connection has exchanges before it announces one.
    var streamLimit: Int?
    /// How often all connections to it became outdated; a connection of another generation is not kept.
    private(set) var generation: UInt32 = 0
    /// Whether it has ever sent bytes on a TCP stream before the client did.
    ///
    /// True stays for good. Nil until it has sent any bytes; false becomes nil again after a stream on which it sent none.
    var speaksFirst: Bool?
    /// Whether exchanges were last told to leave it, since it is down.
    var isLeft = false
    /// Whether its streams were last told to end.
    var hasEndedStreams = false
    /// Sessions that came while it got nothing new; nil before the first one.
    @Boxed var sessions: RecentSessions?
    fileprivate var counter: BackendCounter

    /// A backend without connections, whose counts go on from those of a counter.
    init(_ shared: BackendShared, index: Int, counter: BackendCounter = BackendCounter()) {
        self.shared = shared
        self.index = index
        self.counter = counter
    }

    /// What was counted; exchanges that end after the backend has left the pool count as those of former backends.
    var counts: BackendCounts {
        get { self.counter.counts }
        set { self.counter.counts = newValue }
    }

    /// How long its exchanges took; nil before the first one.
    var duration: DurationHistogram? { self.counter.duration }

    /// Notes how long an exchange took that it has served.
    func recordDuration(nanoseconds: UInt64) {
        if self.counter.duration == nil { self.counter.duration = DurationHistogram() }
        self.counter.duration?.record(nanoseconds: nanoseconds)
    }

    /// None of the connections so far serves another exchange.
    func renew() { self.generation &+= 1 }
}

struct BackendCounts: Sendable, Equatable {
    var requests: UInt64 = 0
    var failures: UInt64 = 0
    var connects: UInt64 = 0
    var connectFailures: UInt64 = 0
    var retries: UInt64 = 0
    /// When an exchange last succeeded, in nanoseconds of the monotonic clock; 0 for never.
    var lastSuccess: UInt64 = 0

    mutating func add(_ other: BackendCounts) {
        self.requests &+= other.requests
        self.failures &+= other.failures
        self.connects &+= other.connects
        self.connectFailures &+= other.connectFailures
        self.retries &+= other.retries
        self.lastSuccess = max(self.lastSuccess, other.lastSuccess)
    }
}

/// Counts that several objects write to.
final class BackendCounter {
    var counts = BackendCounts()
    /// Made for the first exchange: many event loops never use most of a thousand backends.
    var duration: DurationHistogram?
}

/// The backends of a pool on one event loop, in the order of its list.
struct LoopBackends {
    private(set) var present: [LoopBackend]
    /// The number of the pool's list that this follows; see ``PoolRoster/number``.
    private var number: Int
    /// What was counted at those that have left.
    private let former: BackendCounter

    /// The backends of a list; counts go on where a pool had them before a reload.
    init(_ roster: PoolRoster, previous: LoopBackends? = nil) {
        let former = previous?.former ?? BackendCounter()
        self.former = former
        self.number = roster.number
        var known = previous?.byIdentity ?? [:]
        self.present = roster.backends.enumerated().map { index, shared in
            let counter = known.removeValue(forKey: ObjectIdentifier(shared))?.counter
            return LoopBackend(shared, index: index, counter: counter ?? BackendCounter())
        }
        for backend in known.values { backend.countWith(former) }
    }

    /// What was counted at backends that have left.
    var formerCounts: BackendCounts { self.former.counts }

    /// Takes over another list.
    ///
    /// - Returns: Those that have left.
    mutating func apply(_ roster: PoolRoster) -> [LoopBackend] {
        let before = self.present
        // The list knows the indices in the one before it, which mostly is the present one.
        let isNext = roster.number == self.number + 1
        let known = isNext ? [:] : self.byIdentity
        self.number = roster.number
        for backend in before { backend.index = nil }
        self.present = roster.backends.enumerated().map { index, shared in
            let backend = isNext ? roster.formerIndices[index].map { before[$0] } : known[ObjectIdentifier(shared)]
            guard let backend else { return LoopBackend(shared, index: index) }
            backend.index = index
            return backend
        }
        let left = before.filter { $0.index == nil }
        for backend in left { backend.countWith(self.former) }
        return left
    }

    private var byIdentity: [ObjectIdentifier: LoopBackend] {
        Dictionary(self.present.map { (ObjectIdentifier($0.shared), $0) }, uniquingKeysWith: { first, _ in first })
    }
}

extension LoopBackend {
    /// Moves its counts to a counter, and counts there from now on: so the sum of all never falls.
    fileprivate func countWith(_ counter: BackendCounter) {
        counter.counts.add(self.counter.counts)
        self.counter = counter
    }
}
