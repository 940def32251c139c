import ApusConfiguration
import Balancing
import Gossip
import Synchronization

/// Whether a pool is quiet: no member has had work for it for a while.
///
/// The control side looks at a busy pool 50 times a second and at a quiet one every two seconds, so that thousands of pools without
/// requests cost little.
package final class PoolActivity: Sendable {
    private let quiet = Atomic<Bool>(false)

    var isQuiet: Bool { self.quiet.load(ordering: .relaxed) }

    /// The pool has work, or has changed; any thread may say so.
    package func wake() {
        // Event loops only read it while the pool is busy.
        if self.isQuiet { self.quiet.store(false, ordering: .relaxed) }
    }

    fileprivate func rest() { self.quiet.store(true, ordering: .sequentiallyConsistent) }
}

/// What this node reports of one pool's load, which is read anew only while the pool is not quiet.
struct ReportedPool {
    /// How long a pool is without work before it is quiet.
    static let quietTime = Duration.seconds(10)
    /// The time between two looks at a quiet pool; these also find work that began just as it became quiet.
    static let quietInterval = Duration.seconds(2)
    /// The same for a dormant pool, after the first of these looks.
    static let dormantInterval = Duration.seconds(20)

    let activity: PoolActivity
    let key: PoolKey
    private(set) var counts: [LoadReport.BackendCount] = []
    private(set) var rate: LoadReport.PoolRate?
    /// Since when it has had no work; nil before it was first read, and while it is quiet.
    private var idleSince: Duration?
    /// When it is read next, if it is quiet then.
    private(set) var dueAt = Duration.zero

    init(_ supervisor: PoolSupervisor) {
        self.activity = supervisor.shared.activity
        self.key = ClusterKeys.pool(supervisor.shared.settings.name)
    }

    /// Another member has work for it.
    mutating func wake() {
        self.idleSince = nil
        self.activity.wake()
    }

    /// Reads what the pool has in flight, and how fast work arrives.
    mutating func read(_ supervisor: PoolSupervisor, at time: Duration) {
        let wasQuiet = self.activity.isQuiet
        if wasQuiet {
            _ = supervisor.refresh(at: time)
            supervisor.reviewOutcomes()
        }
        let (report, keys) = (supervisor.publishLoad(at: time), supervisor.roster.keys)
        self.counts = report.counts.map { .init(key: keys[$0.backend], inFlight: UInt32(clamping: $0.inFlight)) }
        self.rate = report.arrivalRate.map { rate in
            .init(key: self.key, milliPerSecond: UInt32(clamping: Int((min(rate, 4_000_000) * 1_000).rounded())))
        }
        let interval = wasQuiet && supervisor.isDormant ? Self.dormantInterval : Self.quietInterval
        // Spread by the key, so that not all are read in one turn.
        self.dueAt = time + interval - .milliseconds(self.key.rawValue % 500)
        if self.rate?.milliPerSecond ?? 0 > 0 || self.counts.contains(where: { $0.inFlight > 0 })
            || supervisor.hasWorkElsewhere
        {
            self.wake()
        } else if !wasQuiet {
            let since = self.idleSince ?? time
            self.idleSince = time - since < Self.quietTime ? since : nil
            guard self.idleSince == nil else { return }
            supervisor.endUse()
            self.activity.rest()
        }
    }
}

/// The counts and rates that this node reports for all pools.
///
/// A read updates only the entries of pools that are due.
struct ReportedPools {
    /// In the order of the pools, as are their parts of the lists.
    private(set) var pools: [ReportedPool] = []
    private(set) var counts: [LoadReport.BackendCount] = []
    private(set) var rates: [LoadReport.PoolRate] = []
    /// Where each pool's parts begin; nil while the lists have to be put together anew.
    private var starts: [(counts: Int, rate: Int)]?

    /// What is known of pools that stay is kept.
    mutating func set(_ patch: ListPatch<PoolSupervisor>) {
        guard !patch.changes.isEmpty || patch.count != self.pools.count else { return }
        let displaced = patch.displaced(in: self.pools)
        let known = Dictionary(displaced.map { (ObjectIdentifier($0.activity), $0) }) { first, _ in first }
        patch.map { known[ObjectIdentifier($0.shared.activity)] ?? ReportedPool($0) }.apply(to: &self.pools)
        self.starts = nil
    }

    func isQuiet(_ pool: Int) -> Bool { self.pools[pool].activity.isQuiet }

    func isDue(_ pool: Int, at time: Duration) -> Bool { !self.isQuiet(pool) || time >= self.pools[pool].dueAt }

    /// Another member has work for a pool.
    mutating func wake(_ pool: Int) { self.pools[pool].wake() }

    /// Brings the lists up to date.
    mutating func read(_ supervisors: [PoolSupervisor], at time: Duration) {
        for index in self.pools.indices where self.isDue(index, at: time) {
            let before = (self.pools[index].counts.count, self.pools[index].rate == nil)
            self.pools[index].read(supervisors[index], at: time)
            let (counts, rate) = (self.pools[index].counts, self.pools[index].rate)
            if (counts.count, rate == nil) != before { self.starts = nil }
            guard let start = self.starts?[index] else { continue }
            self.counts.replaceSubrange(start.counts..<start.counts + counts.count, with: counts)
            if let rate { self.rates[start.rate] = rate }
        }
        guard self.starts == nil else { return }
        var (counts, rates) = ([LoadReport.BackendCount](), [LoadReport.PoolRate]())
        counts.reserveCapacity(self.counts.count)
        self.starts = self.pools.map { pool in
            defer {
                counts += pool.counts
                if let rate = pool.rate { rates.append(rate) }
            }
            return (counts.count, rates.count)
        }
        (self.counts, self.rates) = (counts, rates)
    }
}
