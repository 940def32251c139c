import NIOCore

/// Idle connections in eviction order.
///
/// Connections that never sent a request go first, because real clients send one immediately. Within each group, the
/// one idle longest goes first.
struct IdleConnectionEvictionQueue<ID: Hashable> {
    /// An entry in the eviction queue.
    ///
    /// It is outdated once its connection has become active or closed, which a generation counter detects.
    private struct IdlePeriod {
        var id: ID
        var generation: Int
    }

    private var idleGenerationsByConnection: [ID: Int] = [:]
    private var neverUsedQueue = CircularBuffer<IdlePeriod>()
    private var keepAliveQueue = CircularBuffer<IdlePeriod>()
    private var lastIdlePeriodGeneration = 0

    var isEmpty: Bool { idleGenerationsByConnection.isEmpty }

    /// Marks a connection as idle.
    mutating func insert(_ id: ID, hasSentRequest: Bool) {
        lastIdlePeriodGeneration += 1
        idleGenerationsByConnection[id] = lastIdlePeriodGeneration
        let period = IdlePeriod(id: id, generation: lastIdlePeriodGeneration)
        if hasSentRequest {
            Self.append(period, to: &keepAliveQueue, idleGenerationsByConnection)
        } else {
            Self.append(period, to: &neverUsedQueue, idleGenerationsByConnection)
        }
    }

    /// Removes a connection that has sent a request or closed.
    mutating func remove(_ id: ID) { idleGenerationsByConnection[id] = nil }

    /// Removes and returns the next connection to evict.
    mutating func popConnectionToEvict() -> ID? {
        guard
            let id = Self.popOldestIdleConnection(from: &neverUsedQueue, idleGenerationsByConnection)
                ?? Self.popOldestIdleConnection(from: &keepAliveQueue, idleGenerationsByConnection)
        else {
            return nil
        }
        idleGenerationsByConnection[id] = nil
        return id
    }

    private static func popOldestIdleConnection(
        from queue: inout CircularBuffer<IdlePeriod>,
        _ generationsByConnection: [ID: Int]
    )
        -> ID?
    {
        while let period = queue.popFirst() {
            if generationsByConnection[period.id] == period.generation { return period.id }
        }
        return nil
    }

    /// Appends an entry, and purges stale entries once they make up more than half of the queue.
    private static func append(
        _ period: IdlePeriod,
        to queue: inout CircularBuffer<IdlePeriod>,
        _ generationsByConnection: [ID: Int]
    ) {
        queue.append(period)
        guard queue.count > 2 * generationsByConnection.count + 64 else { return }
        queue.removeAll { generationsByConnection[$0.id] != $0.generation }
    }
}
