import NIOCore

/// Shares a limited number of connections among the queries to all members, and queues the queries that must wait.
///
/// A member gets another connection only while it holds fewer than are free. One member can thus use half of the
/// connections, and a few unresponsive members cannot delay the queries to the others. Each member and topic has its
/// own queue and the queues take turns, so that a flood of statistics queries cannot hold up a ban or a rollout.
struct PeerQueryScheduler<Query> {
    private struct QueueKey: Hashable {
        var member: String
        var topic: String?
    }

    private struct WaitingQuery {
        var query: Query
        var deadline: NIODeadline
    }

    private var freeConnections: Int
    private var connectionsByMember: [String: Int] = [:]
    /// When each member that holds a connection last responded.
    private var lastResponseByMember: [String: NIODeadline] = [:]
    /// The queues that are not empty, each with its oldest query first.
    private var queues: [QueueKey: CircularBuffer<WaitingQuery>] = [:]
    /// The order in which the queues take turns.
    private var turnOrder: [QueueKey] = []

    init(maxConnections: Int) { self.freeConnections = maxConnections }

    /// Queues a query that must start before `deadline`.
    mutating func enqueue(_ query: Query, to member: String, topic: String?, deadline: NIODeadline) {
        let key: QueueKey = .init(member: member, topic: topic)
        if self.queues[key] == nil { self.turnOrder.append(key) }
        self.queues[key, default: []].append(WaitingQuery(query: query, deadline: deadline))
    }

    /// Removes the next query that may start, and reserves a connection for it unless it has expired.
    mutating func dequeue(now: NIODeadline) -> (query: Query, hasExpired: Bool)? {
        guard self.freeConnections > 0,
            let turn = self.turnOrder.firstIndex(where: {
                self.connectionsByMember[$0.member, default: 0] < self.freeConnections
            })
        else { return nil }
        let key: QueueKey = self.turnOrder[turn]
        guard let next = self.queues[key]?.popFirst() else { return nil }
        let hasExpired: Bool = next.deadline <= now
        if self.queues[key]?.isEmpty == true {
            self.queues[key] = nil
            self.turnOrder.remove(at: turn)
        } else if !hasExpired {
            self.turnOrder.append(self.turnOrder.remove(at: turn))
        }
        if !hasExpired {
            self.freeConnections -= 1
            self.connectionsByMember[key.member, default: 0] += 1
        }
        return (next.query, hasExpired)
    }

    /// Frees the connection of a query that has ended; `responseTime` is nil if it got no response.
    mutating func releaseConnection(to member: String, responseTime: NIODeadline?) {
        self.freeConnections += 1
        self.connectionsByMember[member] = self.connectionsByMember[member].flatMap { $0 > 1 ? $0 - 1 : nil }
        if self.connectionsByMember[member] == nil {
            self.lastResponseByMember[member] = nil
        } else if let responseTime {
            self.lastResponseByMember[member] = responseTime
        }
    }

    /// Removes and returns the waiting queries to a member that holds a connection, unless it responded after `time`.
    mutating func removeWaitingQueries(to member: String, ifSilentSince time: NIODeadline) -> [Query] {
        guard self.lastResponseByMember[member, default: .distantPast] <= time else { return [] }
        let keys: [QueueKey] = self.turnOrder.filter { $0.member == member }
        self.turnOrder.removeAll { $0.member == member }
        return keys.flatMap { self.queues.removeValue(forKey: $0) ?? [] }.map(\.query)
    }

    /// Removes and returns all waiting queries.
    mutating func removeWaitingQueries() -> [Query] {
        defer { (self.queues, self.turnOrder) = ([:], []) }
        return self.queues.values.joined().map(\.query)
    }
}
