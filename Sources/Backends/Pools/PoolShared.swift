package import ApusConfiguration
package import Certificates
package import Gossip
package import Health
package import NIOConcurrencyHelpers
import Synchronization

/// The state of one pool that all event loops share, even when its backends change.
package final class PoolShared: Sendable {
    /// The pool as configured, without its backends: these are in ``roster``.
    package let pool: Pool
    /// The configuration as event loops read it.
    package let settings: PoolSettings
    package let stickyKeys: KeyRing?
    /// The TLS settings of connections to backends; nil without TLS.
    package let tls: BackendTLS?
    /// What a healthy backend's answer to a check has in its body; nil for anything.
    let expectedBody: ExpectedBody?
    /// The state of each backend; written by the pool's supervisor, read by endpoints of the admin API.
    package let states: NIOLockedValueBox<[BackendState]>
    /// Whether this node has reached a backend itself that may take new work; written and read in the same way.
    package let isServing: NIOLockedValueBox<Bool>
    /// How many backends this node has no result of its own for, whatever others report; written and read in the same way.
    package let uncheckedCount = NIOLockedValueBox(0)
    /// Whether there is a usable backend, or the first results of all of them.
    package var canServe: Bool { self.states.withLockedValue { $0.contains(.up) || !$0.contains(.unchecked) } }
    /// The limit on requests in flight; nil in a pool without a limit of its own.
    package let slots: Slots?
    /// The limit on requests that have reached a second backend.
    package let retries: Slots
    package let outage: Outage
    package let activity = PoolActivity()
    private let isClustered: Bool
    private let connectFailures: ConnectFailures
    private let present: NIOLockedValueBox<PoolRoster>
    /// Requests that wait for a backend with room, on all event loops.
    private let waitingTotal = Atomic<Int>(0)
    /// By event loop, when the oldest of its waiting requests came.
    private let oldestByLoop: [OldestWaiting]
    /// From when on a search for backends may be requested again, in nanoseconds of the monotonic clock.
    private let nextSearch = Atomic<UInt64>(0)
    private let failuresHandler = NIOLockedValueBox<(@Sendable (BackendShared, BackendFailure) -> Void)?>(nil)

    /// A time in an object of its own, since atomics cannot be elements of an array; written by its event loop alone.
    private final class OldestWaiting: Sendable {
        /// Nanoseconds of the monotonic clock; `UInt64.max` while no request waits.
        let time = Atomic<UInt64>(.max)
    }

    /// A pool; backends that `previous` has under the same name and address go on with their counters.
    ///
    /// `isClustered`: Whether other nodes balance over the same backends, so that hold times and failures matter.
    /// `connectFailures`: Called with backends that no connection reaches.
    package init(
        pool: Pool,
        loops: Int,
        isClustered: Bool = false,
        stickyKeys: KeyRing? = nil,
        tls: BackendTLS? = nil,
        previous: PoolShared? = nil,
        connectFailures: @escaping ConnectFailures = { _, _ in }
    ) {
        var settled = pool
        settled.backends = []
        self.pool = settled
        self.tls = tls
        self.isClustered = isClustered
        self.connectFailures = connectFailures
        self.settings = PoolSettings(pool)
        // The configuration has no expression that cannot be compiled.
        self.expectedBody = try? ExpectedBody(pool.healthCheck)
        self.retries = Slots(limit: pool.retries?.limit)
        self.outage = previous?.outage ?? Outage()
        self.slots = pool.maxConnections.map { limit in
            let slots = previous?.slots ?? Slots()
            slots.setLimit(limit)
            return slots
        }
        self.stickyKeys = stickyKeys
        let roster = PoolRoster(
            pool.backends,
            of: settled,
            previous: previous?.roster,
            isClustered: isClustered,
            stickyKeys: stickyKeys,
            connectFailures: connectFailures
        )
        self.present = NIOLockedValueBox(roster)
        let state = pool.healthCheck == nil ? BackendState.up : .unchecked
        self.states = NIOLockedValueBox(pool.backends.map { _ in state })
        self.isServing = NIOLockedValueBox(state == .up)
        self.oldestByLoop = (0..<loops).map { _ in OldestWaiting() }
    }

    /// The list of backends; event loops use that of their snapshot, which comes a moment later.
    package var roster: PoolRoster { self.present.withLockedValue { $0 } }

    /// The backends of the present list.
    var backends: [BackendShared] { self.roster.backends }

    /// Takes over another list, and returns it; backends that are in the present one, or in `leaving`, go on with their
    /// counters.
    ///
    /// Called by the pool's supervisor alone.
    func change(to backends: [Pool.Backend], leaving: [BackendShared]) -> PoolRoster {
        let roster = PoolRoster(
            backends,
            of: self.pool,
            previous: self.roster,
            leaving: leaving,
            isClustered: self.isClustered,
            stickyKeys: self.stickyKeys,
            connectFailures: self.connectFailures
        )
        self.present.withLockedValue { $0 = roster }
        return roster
    }

    /// Sets what is called when backends fail; called once, by the pool's supervisor.
    package func onFailures(_ handler: @escaping @Sendable (_ backend: BackendShared, _ last: BackendFailure) -> Void) {
        self.failuresHandler.withLockedValue { $0 = handler }
    }

    /// A backend failed as many times in a row as the pool tolerates, the last time like this; returns at once.
    package func failuresReached(backend: BackendShared, _ last: BackendFailure) {
        self.failuresHandler.withLockedValue { $0 }?(backend, last)
    }

    /// A request found no backend, and some have no address: asks for their host names to be looked up, at most once a second.
    package func seek(now: UInt64) {
        let next = self.nextSearch.load(ordering: .relaxed)
        guard now >= next,
            self.nextSearch.compareExchange(expected: next, desired: now &+ 1_000_000_000, ordering: .relaxed).exchanged
        else { return }
        self.connectFailures(self.settings.name, nil)
    }

    /// Whether a request waits; called by whoever has just freed a slot.
    ///
    /// The fence pairs with the one in ``enterQueue(loop:)``: either the request that enters the queue sees the free slot on its
    /// second look, or this sees the request.
    package func someoneWaitsAfterRelease() -> Bool {
        atomicMemoryFence(ordering: .sequentiallyConsistent)
        return self.waiting > 0
    }

    /// Requests that wait on this node now.
    package var waiting: Int { self.waitingTotal.load(ordering: .relaxed) }

    /// Takes a place in the queue; false when it is full.
    ///
    /// A request that gets one must look for a free backend once more. `since`: When the request came.
    package func enterQueue(loop: Int, since: UInt64) -> Bool {
        let before = self.waitingTotal.wrappingAdd(1, ordering: .sequentiallyConsistent).oldValue
        guard before < self.settings.queueLimit else {
            self.waitingTotal.wrappingSubtract(1, ordering: .sequentiallyConsistent)
            return false
        }
        let oldest = self.oldestByLoop[loop]
        if since < oldest.time.load(ordering: .relaxed) {
            oldest.time.store(since, ordering: .sequentiallyConsistent)
        }
        atomicMemoryFence(ordering: .sequentiallyConsistent)
        return true
    }

    /// Gives the place in the queue back; `oldest` is when the oldest request came that still waits on the loop.
    package func leaveQueue(loop: Int, oldest: UInt64) {
        self.oldestByLoop[loop].time.store(oldest, ordering: .sequentiallyConsistent)
        self.waitingTotal.wrappingSubtract(1, ordering: .sequentiallyConsistent)
    }

    /// The event loop with the oldest waiting request, which gets the next free slot; nil when none waits.
    package func loopWithOldest(preferring local: Int) -> Int? {
        var best = local
        var oldest = self.oldestByLoop[local].time.load(ordering: .sequentiallyConsistent)
        for (loop, waiting) in self.oldestByLoop.enumerated() {
            let time = waiting.time.load(ordering: .sequentiallyConsistent)
            if time < oldest { (best, oldest) = (loop, time) }
        }
        return oldest < .max ? best : nil
    }

    /// The event loop to try next when no request of one loop can use the free slots; nil after the last one.
    package func loop(behind local: Int) -> Int? {
        let times = self.oldestByLoop.map { $0.time.load(ordering: .sequentiallyConsistent) }
        // A loop without a waiting request comes before all others.
        let own = times[local] == .max ? (0, -1) : (times[local], local)
        return times.indices.filter { times[$0] < .max && (times[$0], $0) > own }.min { times[$0] < times[$1] }
    }
}
