import Balancing
import ClusterLimits
import Gossip

/// A simulated node: the real ``ConnectionLimitStateMachine`` and quotas, with a model of the request queue and of load reports.
final class LimitedNode {
    struct Request {
        let arrival: Double
        let duration: Double
        let isRetry: Bool
        var isUrgent = false
    }

    let index: Int
    let identity: MemberIdentity
    let machine = ConnectionLimitStateMachine()
    var limits: [LocalConnectionLimit] = []
    /// The waiting requests in order of rank.
    var queue: [Request] = []
    /// The requests whose clients have left the queue.
    var abandoned: [Request] = []
    var members: [MemberIdentity] = []
    var reports: [Int: (at: Double, counts: [Int], isSaturated: Bool)] = [:]
    var saturatedUntil = 0.0
    private let scenario: LimitScenario
    var shares: [ClusterConnectionLimitShare]
    var isAccepting = true
    var isRunning = true
    var pausedUntil = 0.0
    var timerAt = Double.infinity
    var packetCount = 0

    init(index: Int, epoch: UInt64, scenario: LimitScenario) {
        (self.index, identity) = (index, MemberIdentity(name: "\(index)", epoch: epoch))
        self.scenario = scenario
        shares = Array(repeating: ClusterConnectionLimitShare(), count: scenario.backends)
        limits = (0..<scenario.backends).map {
            machine.setLimit(
                maxConnections: scenario.limit / (scenario.isIndependent ? scenario.nodes : 1),
                key: UInt64($0 + (scenario.hasDifferentNames ? 1_000 * index : 0)),
                server: scenario.hasDifferentNames ? $0 + 1 : 0,
                slots: ConnectionSlotQuota()
            )
        }
        let duration = index == scenario.idleNode ? 0 : Int(scenario.requestDuration * 1e6)
        for limit in limits { (limit.meanRequestDuration, limit.smoothedRequestDuration) = (duration, duration) }
    }

    var counts: [Int] { limits.map(\.slots.inUse) }

    /// Converts simulated time to this node's clock, which has its own origin.
    func clock(_ time: Double) -> Microseconds { Int(time * 1e6) + (1 + index * 7 % 5) * 1_000_000_000 }

    func enqueue(_ request: Request) {
        let own = rank(request)
        queue.insert(request, at: position { rank($0) > own })
    }

    /// The index at which the queue's lower priority begins.
    private var split: Int { scenario.urgentShare > 0 ? position { priority($0) == scenario.priorities.other } : 0 }

    /// Finds, by bisection, where a condition becomes true for the rest of the queue.
    private func position(where holds: (Request) -> Bool) -> Int {
        var (low, high) = (0, queue.count)
        while low < high {
            let middle = (low + high) / 2
            if holds(queue[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }

    /// Removes the next request that gets a slot from the queue, and returns it with its backend.
    func admit(now: Double) -> (Request, backend: Int)? {
        // The oldest requests of a priority are at one of its ends.
        while scenario.patience.isFinite,
            let index = [0, split - 1, split, queue.count - 1].first(where: {
                queue.indices.contains($0) && now - queue[$0].arrival > scenario.patience
            })
        {
            abandoned.append(queue.remove(at: index))
        }
        for position in queue.indices {
            let request = queue[position]
            let open = limits.indices.dropFirst(request.isRetry ? 1 : 0).filter { !isFull($0, now: now) }
            if let backend = open.min(by: { limits[$0].slots.inUse < limits[$1].slots.inUse }),
                limits[backend].slots.acquire(rank: rank(request))
            {
                return (queue.remove(at: position), backend)
            }
            saturatedUntil = now + 1
            if !request.isRetry { break }
        }
        return nil
    }

    private func priority(_ request: Request) -> QueuePriority {
        request.isUrgent ? scenario.priorities.urgent : scenario.priorities.other
    }

    private func rank(_ request: Request) -> UInt64 {
        QueueRank.nanoseconds(
            priority(request),
            arrivedAt: UInt64(clock(request.arrival)) * 1_000,
            isNewestFirst: scenario.isNewestFirst || index == scenario.newestFirstNode
        )
    }

    private func isFull(_ backend: Int, now: Double) -> Bool {
        let fresh = reports.values.lazy.filter { now - $0.at < 0.8 }
        let share = shares[backend].localLimit(
            clusterLimit: limits[backend].maxConnections,
            peersInFlight: fresh.reduce(0) { $0 + $1.counts[backend] },
            saturatedPeers: fresh.filter(\.isSaturated).map { $0.counts[backend] },
            nodeCount: members.count,
            arePeerCountsKnown: !fresh.isEmpty
        )
        return limits[backend].slots.inUse >= limits[backend].slots.selectionLimits(approximate: share).share
    }

    func publishDemand(now: Double) {
        let parts = queue.isEmpty ? [] : [queue[..<split], queue[split...]]
        for (backend, limit) in limits.enumerated() {
            let heads = parts.compactMap { $0.first { backend > 0 || !$0.isRetry } }
            let first = heads.map { Int(rank($0) / 1_000) }.min()
            limit.queuedRequests = first.map { (queue.count, $0) }
        }
        machine.reportUsage(ofAlternatives: limits, now: clock(now))
    }
}
