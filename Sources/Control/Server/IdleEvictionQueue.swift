import NIOCore

/// Idle connections in eviction order.
///
/// Connections that never sent a request go first, because real clients send one immediately. Within each group, the
/// one idle longest goes first.
struct IdleEvictionQueue<ID: Hashable> {
    /// A queue entry, which is stale once its connection has a different generation or none.
    private struct IdlePeriod {
        var id: ID
        var generation: Int
    }

    private var generations: [ID: Int] = [:]
    private var neverUsedQueue = CircularBuffer<IdlePeriod>()
    private var keepAliveQueue = CircularBuffer<IdlePeriod>()
    private var lastGeneration = 0

    var isEmpty: Bool { generations.isEmpty }

    /// Marks a connection as idle.
    mutating func insert(_ id: ID, hasSentRequest: Bool) {
        lastGeneration += 1
        generations[id] = lastGeneration
        let period = IdlePeriod(id: id, generation: lastGeneration)
        if hasSentRequest {
            Self.append(period, to: &keepAliveQueue, generations)
        } else {
            Self.append(period, to: &neverUsedQueue, generations)
        }
    }

    /// Removes a connection that has sent a request or closed.
    mutating func remove(_ id: ID) { generations[id] = nil }

    /// Removes and returns the next connection to evict.
    mutating func removeFirst() -> ID? {
        guard
            let id = Self.removeFirst(of: &neverUsedQueue, generations)
                ?? Self.removeFirst(of: &keepAliveQueue, generations)
        else {
            return nil
        }
        generations[id] = nil
        return id
    }

    private static func removeFirst(of queue: inout CircularBuffer<IdlePeriod>, _ generations: [ID: Int]) -> ID? {
        while let period = queue.popFirst() {
            if generations[period.id] == period.generation { return period.id }
        }
        return nil
    }

    /// Appends an entry, and purges stale entries once they make up more than half of the queue.
    private static func append(
        _ period: IdlePeriod,
        to queue: inout CircularBuffer<IdlePeriod>,
        _ generations: [ID: Int]
    ) {
        queue.append(period)
        guard queue.count > 2 * generations.count + 64 else { return }
        queue.removeAll { generations[$0.id] != $0.generation }
    }
}
