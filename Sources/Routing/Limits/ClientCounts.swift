import Synchronization

/// How many connections each client has at a time, at this node and at the others of its cluster, for all limits that count them.
///
/// Only clients that have connections have an entry, so there are never more entries than connections.
///
/// A node tells the others only of clients that have reached half of its even share of their limit, since telling of all would
/// take too much traffic. With that it asks the others what those clients have there. A client that reaches its limit has more than
/// half of a share at some node, so all nodes know its sum by then.
package final class ClientCounts: Sendable {
    /// What a node tells others of a client.
    package struct Report: Sendable, Equatable {
        /// The client's key, the same on all nodes.
        package var key: UInt64
        /// Its connections at the node.
        package var count: UInt32
        /// Whether the others are asked for theirs.
        package var asks: Bool

        package init(key: UInt64, count: UInt32, asks: Bool) {
            self.key = key
            self.count = count
            self.asks = asks
        }
    }

    private static let shardBits: UInt64 = 6
    /// Clients that are remembered of each other node, at most; a node tells of fewer.
    private static let heardMax = 1 << 16

    /// A part of all clients, with a lock of its own, so that event loops seldom wait for one another.
    private final class Shard: Sendable {
        let clients = Mutex(CountedClients())
    }

    private let shards = (0..<(1 << ClientCounts.shardBits)).map { _ in Shard() }
    /// How many nodes share the limits, this one included.
    private let nodes = Atomic(1)
    /// By node, what it told of each client.
    private let heard = Mutex<[String: [UInt64: Report]]>([:])

    /// No client has a connection.
    package init() {}

    private func shard(of key: UInt64) -> Shard { self.shards[Int(key >> (64 - Self.shardBits))] }

    // MARK: Connections

    /// Counts one more connection of a client, unless it has reached the limit; returns whether it was counted.
    func enter(_ key: UInt64, limit: Int) -> Bool {
        let nodes = self.nodes.load(ordering: .relaxed)
        return self.shard(of: key).clients.withLock { $0.enter(key, limit: limit, nodes: nodes) }
    }

    /// A connection that was counted has ended.
    func leave(_ key: UInt64) { self.shard(of: key).clients.withLock { $0.leave(key) } }

    var clientCount: Int { self.shards.reduce(0) { $0 + $1.clients.withLock { $0.count } } }

    // MARK: Other nodes

    /// The number of nodes that share the limits, this one included, has changed.
    package func share(among nodes: Int) {
        guard self.nodes.exchange(nodes, ordering: .relaxed) != nodes else { return }
        for shard in self.shards { shard.clients.withLock { $0.review(nodes: nodes) } }
    }

    /// What the other nodes are to know now; clients that it lacks have nothing here that matters to them.
    ///
    /// `most`: The most clients to return; those with the fewest connections are left out.
    package func reports(atMost most: Int) -> [Report] {
        let nodes = self.nodes.load(ordering: .relaxed)
        guard nodes > 1 else { return [] }
        var reports: [Report] = []
        for shard in self.shards { shard.clients.withLock { $0.report(&reports, nodes: nodes) } }
        guard reports.count > most else { return reports }
        reports.sort { $0.count > $1.count }
        // In the order of before, in which most of them stay from one report to the next.
        return reports.prefix(most).sorted { $0.key < $1.key }
    }

    /// Another node has told of some clients: absolute numbers, 0 for those that matter no more.
    package func receive(_ reports: [Report], from node: String) {
        guard !reports.isEmpty else { return }
        self.heard.withLock { heard in
            // Taken out, since it would be copied otherwise.
            var known = heard.removeValue(forKey: node) ?? [:]
            for report in reports {
                let (before, after) = (known[report.key], report.count > 0 ? report : nil)
                guard before != after, before != nil || known.count < Self.heardMax else { continue }
                known[report.key] = after
                self.replace(before, by: after, of: report.key)
            }
            if !known.isEmpty { heard[node] = known }
        }
    }

    /// Another node has ended, and its connections with it.
    package func forget(_ node: String) {
        self.heard.withLock { heard in
            for report in (heard.removeValue(forKey: node) ?? [:]).values {
                self.replace(report, by: nil, of: report.key)
            }
        }
    }

    private func replace(_ old: Report?, by new: Report?, of key: UInt64) {
        let nodes = self.nodes.load(ordering: .relaxed)
        self.shard(of: key).clients.withLock { $0.replace(old, by: new, of: key, nodes: nodes) }
    }
}

/// A connection that counts for its client until it is given back, once.
package struct CountedConnection: Sendable {
    private let key: UInt64
    private let counts: ClientCounts

    init(key: UInt64, in counts: ClientCounts) {
        self.key = key
        self.counts = counts
    }

    package func leave() { self.counts.leave(self.key) }
}
