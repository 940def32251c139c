import Balancing
import Base
import Gossip

/// How a node asks for a slot of one limit, given the other limits that its waiters could use.
///
/// Asking for every slot that other members have taken would move them all back and forth over slow links. So a node asks
/// for one such slot if it has no other, and for twice as many each time that its first waiter runs out of patience.
struct SlotRequest {
    enum Urgency {
        case normal
        /// The node has its part of the pool's slots, and takes none for which the holder has waiters.
        case low
        /// The claim leaves out the waiters.
        case withheld
    }

    var urgency: Urgency = .normal
    /// Whether the queue is overloaded, so that `queue.limit` applies even while other members' shares have idle slots.
    var isOverloaded: Bool = false

    /// Sets the request of each limit.
    static func plan(for limits: [LocalConnectionLimit], memberCount: Int, patience: Microseconds, now: Microseconds) {
        for limit in limits { limit.request = SlotRequest() }
        guard limits.contains(where: { $0.access != .open }) else { return }

        // A sticky session or a retry has fewer alternatives than other waiters.
        for case (let rank?, let alternatives) in Dictionary(grouping: limits, by: { $0.queuedRequests?.firstRank }) {
            let position: Microseconds = QueueRank.position(of: rank)
            let isOverloaded: Bool = QueueRank.isNewestFirst(position)
            let rounds: Int = isOverloaded ? 1 : min(30, max(0, now - position) / patience)
            for limit in alternatives { limit.request.isOverloaded = isOverloaded }

            // The order changes from time to time, so that two nodes do not keep competing for one slot.
            let seed: UInt64 = UInt64(now / LimitTiming.demandPeriod)
            let taken: [LocalConnectionLimit] = alternatives.filter { $0.access == .taken }
                .sorted { HashMixer.mix($0.limitKey ^ seed) < HashMixer.mix($1.limitKey ^ seed) }
            let held: Int = alternatives.reduce(0) { $0 + $1.heldSlots }
            let fairPart: Int = max(1, alternatives.reduce(0) { $0 + $1.maxConnections } / memberCount)
            let wanted: Int = (1 << rounds) - min(held, 1)
            for (index, limit) in taken.enumerated() {
                limit.request.urgency = index >= wanted ? .withheld : held >= fairPart ? .low : .normal
            }
        }
    }
}
