import ApusConfiguration
import Balancing
import Gossip
import Synchronization

/// Tracks whether a pool is idle, meaning that no member has sent it traffic for a while.
///
/// The control plane polls a busy pool 50 times a second and an idle one every two seconds, so that thousands of idle
/// pools cost little.
package final class PoolActivity: Sendable {
    private let idle = Atomic<Bool>(false)

    var isIdle: Bool { self.idle.load(ordering: .relaxed) }

    /// Marks the pool as active after traffic or a change; thread-safe.
    package func markActive() {
        // Avoid writing the shared flag while the pool is busy.
        if self.isIdle { self.idle.store(false, ordering: .relaxed) }
    }

    fileprivate func markIdle() { self.idle.store(true, ordering: .sequentiallyConsistent) }
}

/// Samples one pool's local load for reports to the cluster, less often while the pool is idle.
struct PoolLoadSampler {
    /// The time without traffic after which a pool is idle.
    static let idleTimeout = Duration.seconds(10)
    /// The sampling interval of an idle pool.
    ///
    /// Sampling also catches traffic that began just as the pool became idle.
    static let idleSampleInterval = Duration.seconds(2)
    /// The sampling interval of a dormant pool, after its first idle sample.
    static let dormantSampleInterval = Duration.seconds(20)

    let activity: PoolActivity
    let poolGossipID: PoolKey
    private(set) var counts: [LoadReport.BackendCount] = []
    private(set) var rate: LoadReport.PoolRate?
    /// When traffic stopped; nil before the first sample and once the pool is marked idle.
    private var idleSince: Duration?
    /// The time of the next sample if the pool is idle.
    private(set) var nextSampleAt = Duration.zero

    init(_ supervisor: PoolSupervisor) {
        self.activity = supervisor.shared.activity
        self.poolGossipID = GossipIdentifiers.pool(supervisor.shared.settings.name)
    }

    /// Marks the pool as active because another member has traffic for it.
    mutating func markActive() {
        self.idleSince = nil
        self.activity.markActive()
    }

    /// Samples the pool's in-flight counts and arrival rate.
    mutating func sample(_ supervisor: PoolSupervisor, at time: Duration) {
        let wasIdle = self.activity.isIdle
        if wasIdle {
            _ = supervisor.refreshTrafficShares(at: time)
            supervisor.updateSuccessRates()
        }
        let (report, keys) = (supervisor.publishLoad(at: time), supervisor.backendList.gossipIDs)
        self.counts = report.counts.map { .init(key: keys[$0.backend], inFlight: UInt32(clamping: $0.inFlight)) }
        self.rate = report.arrivalRate.map { rate in
            .init(
                key: self.poolGossipID,
                milliPerSecond: UInt32(clamping: Int((min(rate, 4_000_000) * 1_000).rounded()))
            )
        }
        let interval = wasIdle && supervisor.isDormant ? Self.dormantSampleInterval : Self.idleSampleInterval
        // Offset the time by the pool's hash, so that the pools are not all sampled in one event loop iteration.
        self.nextSampleAt = time + interval - .milliseconds(self.poolGossipID.rawValue % 500)
        if self.rate?.milliPerSecond ?? 0 > 0 || self.counts.contains(where: { $0.inFlight > 0 })
            || supervisor.hasRemoteLoad
        {
            self.markActive()
        } else if !wasIdle {
            let since = self.idleSince ?? time
            self.idleSince = time - since < Self.idleTimeout ? since : nil
            guard self.idleSince == nil else { return }
            supervisor.markUnused()
            self.activity.markIdle()
        }
    }
}

/// The in-flight counts and arrival rates that this node reports to the cluster for all pools.
///
/// Sampling updates only the pools whose next sample is due.
struct PoolLoadTable {
    /// The load sampler of each pool, in the same order as `counts` and `rates`.
    private(set) var pools: [PoolLoadSampler] = []
    private(set) var counts: [LoadReport.BackendCount] = []
    private(set) var rates: [LoadReport.PoolRate] = []
    /// Each pool's offsets in `counts` and `rates`, or nil if those must be rebuilt.
    private var poolOffsets: [(counts: Int, rate: Int)]?

    /// Updates the list of pools, preserving the state of those that remain.
    mutating func set(_ patch: ListPatch<PoolSupervisor>) {
        guard !patch.changes.isEmpty || patch.count != self.pools.count else { return }
        let displaced = patch.replacedElements(in: self.pools)
        let known = Dictionary(displaced.map { (ObjectIdentifier($0.activity), $0) }) { first, _ in first }
        patch.map { known[ObjectIdentifier($0.shared.activity)] ?? PoolLoadSampler($0) }.apply(to: &self.pools)
        self.poolOffsets = nil
    }

    func isIdle(_ pool: Int) -> Bool { self.pools[pool].activity.isIdle }

    func isSampleDue(_ pool: Int, at time: Duration) -> Bool {
        !self.isIdle(pool) || time >= self.pools[pool].nextSampleAt
    }

    /// Marks a pool as active because another member has traffic for it.
    mutating func markActive(_ pool: Int) { self.pools[pool].markActive() }

    /// Samples the pools that are due and updates `counts` and `rates`.
    mutating func sample(_ supervisors: [PoolSupervisor], at time: Duration) {
        for index in self.pools.indices where self.isSampleDue(index, at: time) {
            let before = (self.pools[index].counts.count, self.pools[index].rate == nil)
            self.pools[index].sample(supervisors[index], at: time)
            let (counts, rate) = (self.pools[index].counts, self.pools[index].rate)
            if (counts.count, rate == nil) != before { self.poolOffsets = nil }
            guard let start = self.poolOffsets?[index] else { continue }
            self.counts.replaceSubrange(start.counts..<start.counts + counts.count, with: counts)
            if let rate { self.rates[start.rate] = rate }
        }
        guard self.poolOffsets == nil else { return }
        var (counts, rates) = ([LoadReport.BackendCount](), [LoadReport.PoolRate]())
        counts.reserveCapacity(self.counts.count)
        self.poolOffsets = self.pools.map { pool in
            defer {
                counts += pool.counts
                if let rate = pool.rate { rates.append(rate) }
            }
            return (counts.count, rates.count)
        }
        (self.counts, self.rates) = (counts, rates)
    }
}
