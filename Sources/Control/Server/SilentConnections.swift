import NIOCore

/// Idle connections in eviction order.
///
/// Connections that never sent a request go first, because real clients send one immediately. Within each group, the
/// one idle longest goes first.
struct IdleEvictionQueue<ID: Hashable> {
    /// A queue entry, which is stale once its connection has a different generation or none.
    private struct IdlePeriod {
        var id: ID
        var number: Int
    }

    private var numbers: [ID: Int] = [:]
    private var newcomers = CircularBuffer<IdlePeriod>()
    private var others = CircularBuffer<IdlePeriod>()
    private var last = 0

    var isEmpty: Bool { numbers.isEmpty }

    /// Marks a connection as idle.
    mutating func insert(_ id: ID, hasAsked: Bool) {
        last += 1
        numbers[id] = last
        let silence = IdlePeriod(id: id, number: last)
        if hasAsked {
            Self.append(silence, to: &others, numbers)
        } else {
            Self.append(silence, to: &newcomers, numbers)
        }
    }

    /// Removes a connection that has sent a request or closed.
    mutating func remove(_ id: ID) { numbers[id] = nil }

    /// Removes and returns the next connection to evict.
    mutating func removeFirst() -> ID? {
        guard let id = Self.removeFirst(of: &newcomers, numbers) ?? Self.removeFirst(of: &others, numbers) else {
            return nil
        }
        numbers[id] = nil
        return id
    }

    private static func removeFirst(of line: inout CircularBuffer<IdlePeriod>, _ numbers: [ID: Int]) -> ID? {
        while let silence = line.popFirst() {
            if numbers[silence.id] == silence.number { return silence.id }
        }
        return nil
    }

    /// Appends an entry, and purges stale entries once they make up more than half of the queue.
    private static func append(_ silence: IdlePeriod, to line: inout CircularBuffer<IdlePeriod>, _ numbers: [ID: Int]) {
        line.append(silence)
        guard line.count > 2 * numbers.count + 64 else { return }
        line.removeAll { numbers[$0.id] != $0.number }
    }
}
