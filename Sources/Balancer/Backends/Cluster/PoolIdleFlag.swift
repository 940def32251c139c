import ApusConfiguration
import Balancing
import Gossip
import Synchronization

/// Tracks whether a pool is idle, meaning that no member has sent it traffic for a while.
///
/// The control plane polls a busy pool 50 times a second and an idle one every two seconds, so that thousands of idle
/// pools cost little.
package final class PoolIdleFlag: Sendable {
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
    /// The interval between load samples of an idle pool.
    ///
    /// Idle pools are still sampled in case a request arrived just as the pool was marked idle.
    static let idleSampleInterval = Duration.seconds(2)
    /// The interval between load samples of a dormant pool, which is unused and no longer reports its load to the cluster.
    static let unusedPoolSampleInterval = Duration.seconds(20)

    let idleFlag: PoolIdleFlag
    let poolGossipID: PoolKey
    private(set) var backendInFlightCounts: [LoadReport.BackendCount] = []
    private(set) var poolRequestRate: LoadReport.PoolRate?
    /// When traffic stopped; nil before the first sample and once the pool is marked idle.
    private var idleSince: Duration?
    /// When the pool's load is next sampled, if the pool is idle.
    private(set) var nextSampleAt = Duration.zero

    init(_ supervisor: PoolSupervisor) {
        self.idleFlag = supervisor.sharedPool.idleFlag
        self.poolGossipID = GossipKeyHasher.poolKey(supervisor.sharedPool.settings.name)
    }

    /// Marks the pool as active because another member has traffic for it.
    mutating func markActive() {
        self.idleSince = nil
        self.idleFlag.markActive()
    }

    /// Samples the pool's in-flight counts and arrival rate.
    mutating func sample(_ supervisor: PoolSupervisor, at time: Duration) {
        let wasIdle = self.idleFlag.isIdle
        if wasIdle {
            _ = supervisor.refreshTrafficShares(at: time)
        }
        let (report, keys) = (supervisor.makeLoadReport(at: time), supervisor.backendList.gossipIDs)
        self.backendInFlightCounts = report.counts.map {
            .init(key: keys[$0.backendIndex], inFlight: UInt32(clamping: $0.inFlight))
        }
        self.poolRequestRate = report.picksPerSecond.map { rate in
            .init(
                key: self.poolGossipID,
                milliPicksPerSecond: UInt32(clamping: Int((min(rate, 4_000_000) * 1_000).rounded()))
            )
        }
        let interval =
            wasIdle && supervisor.isLoadReportingSuspended ? Self.unusedPoolSampleInterval : Self.idleSampleInterval
        // Offset the time by the pool's hash, so that the pools are not all sampled in one event loop iteration.
        self.nextSampleAt = time + interval - .milliseconds(self.poolGossipID.rawValue % 500)
        if self.poolRequestRate?.milliPicksPerSecond ?? 0 > 0
            || self.backendInFlightCounts.contains(where: { $0.inFlight > 0 })
            || supervisor.hasRequestsInFlightOnPeers
        {
            self.markActive()
        } else if !wasIdle {
            let since = self.idleSince ?? time
            self.idleSince = time - since < Self.idleTimeout ? since : nil
            guard self.idleSince == nil else { return }
            supervisor.markPoolUnused()
            self.idleFlag.markIdle()
        }
    }
}

/// The in-flight counts and arrival rates that this node reports to the cluster for all pools.
///
/// Sampling updates only the pools whose next sample is due.
struct PoolLoadTable {
    /// The load sampler of each pool, in the same order as `backendInFlightCounts` and `poolRequestRates`.
    private(set) var samplers: [PoolLoadSampler] = []
    private(set) var backendInFlightCounts: [LoadReport.BackendCount] = []
    private(set) var poolRequestRates: [LoadReport.PoolRate] = []
    /// Each pool's offsets in `backendInFlightCounts` and `poolRequestRates`, or nil if those must be rebuilt.
    private var reportEntryOffsetsByPool: [(counts: Int, rate: Int)]?

    /// Updates the list of pools, preserving the state of those that remain.
    mutating func updatePools(_ patch: ListPatch<PoolSupervisor>) {
        guard !patch.changes.isEmpty || patch.newCount != self.samplers.count else { return }
        let displaced = patch.replacedElements(in: self.samplers)
        let known = Dictionary(displaced.map { (ObjectIdentifier($0.idleFlag), $0) }) { first, _ in first }
        patch.map { known[ObjectIdentifier($0.sharedPool.idleFlag)] ?? PoolLoadSampler($0) }.apply(to: &self.samplers)
        self.reportEntryOffsetsByPool = nil
    }

    func isIdle(poolAt index: Int) -> Bool { self.samplers[index].idleFlag.isIdle }

    func isSampleDue(_ poolIndex: Int, at time: Duration) -> Bool {
        !self.isIdle(poolAt: poolIndex) || time >= self.samplers[poolIndex].nextSampleAt
    }

    /// Marks a pool as active because another member has traffic for it.
    mutating func markActive(poolAt index: Int) { self.samplers[index].markActive() }

    /// Samples the pools that are due and updates `backendInFlightCounts` and `poolRequestRates`.
    mutating func sampleDuePools(_ supervisors: [PoolSupervisor], at time: Duration) {
        for index in self.samplers.indices where self.isSampleDue(index, at: time) {
            let before = (self.samplers[index].backendInFlightCounts.count, self.samplers[index].poolRequestRate == nil)
            self.samplers[index].sample(supervisors[index], at: time)
            let (counts, rate) = (self.samplers[index].backendInFlightCounts, self.samplers[index].poolRequestRate)
            if (counts.count, rate == nil) != before { self.reportEntryOffsetsByPool = nil }
            guard let start = self.reportEntryOffsetsByPool?[index] else { continue }
            self.backendInFlightCounts.replaceSubrange(start.counts..<start.counts + counts.count, with: counts)
            if let rate { self.poolRequestRates[start.rate] = rate }
        }
        guard self.reportEntryOffsetsByPool == nil else { return }
        var (counts, rates) = ([LoadReport.BackendCount](), [LoadReport.PoolRate]())
        counts.reserveCapacity(self.backendInFlightCounts.count)
        // Iterate by index, because copying thousands of samplers would retain each one's objects.
        self.reportEntryOffsetsByPool = self.samplers.indices.map { index in
            defer {
                if !self.samplers[index].backendInFlightCounts.isEmpty {
                    counts += self.samplers[index].backendInFlightCounts
                }
                if let rate = self.samplers[index].poolRequestRate { rates.append(rate) }
            }
            return (counts.count, rates.count)
        }
        (self.backendInFlightCounts, self.poolRequestRates) = (counts, rates)
    }
}
