import Synchronization

/// Counts the keys of a ``SharedTable`` that rejects new keys when it is full, instead of evicting old ones.
///
/// Keys with the same ``SharedTableKey/high`` word form a group, such as a pool's keys.
package final class SharedTableQuota: Sendable {
    /// A group stops growing at this multiple of the free room, which leaves some for other groups and other members.
    private static let maxGroupToFreeRatio: Int = 4

    private struct State {
        var capacity: Int
        var total: Int = 0
        var counts: [UInt64: Int] = [:]
    }

    private let state: Mutex<State>

    package init(capacity: Int) { state = Mutex(State(capacity: capacity)) }

    /// Sets the limit for all groups together; keys beyond a lowered limit stay until they expire.
    package func setCapacity(_ capacity: Int) { state.withLock { $0.capacity = capacity } }

    package func count(inGroup group: UInt64) -> Int { state.withLock { $0.counts[group] ?? 0 } }

    /// Counts a new key if there is room.
    ///
    /// `groupLimit` is nil for a key that a member has already accepted, because all members must agree on its value.
    func admit(_ key: SharedTableKey, groupLimit: Int?) -> Bool {
        state.withLock { state in
            let (free, count): (Int, Int) = (state.capacity - state.total, state.counts[key.high] ?? 0)
            guard free > 0 else { return false }
            if let groupLimit, count >= min(groupLimit, free * Self.maxGroupToFreeRatio) { return false }
            state.total += 1
            state.counts[key.high] = count + 1
            return true
        }
    }

    func release(_ key: SharedTableKey) {
        state.withLock { state in
            state.total -= 1
            state.counts[key.high] = state.counts[key.high].flatMap { $0 > 1 ? $0 - 1 : nil }
        }
    }
}
