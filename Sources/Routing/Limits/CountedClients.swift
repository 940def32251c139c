/// The clients in one shard of ``ClientCounts``.
struct ClientCountShard: Sendable {
    private struct Client {
        /// The client's connections on this node.
        var own: UInt32 = 0
        /// The number of nodes that have requested `localCount`.
        var askers: UInt32 = 0
        /// The client's connections on other nodes, as last reported.
        var others = 0
        /// The limit applied to the client's latest connection.
        var limit: UInt32 = 0
        /// Whether the client's key is in `reportedKeys`.
        var isTold = false

        /// Whether the entry holds no state and can be removed.
        var isGone: Bool { self.own == 0 && self.others == 0 && !self.isTold }

        /// Whether the client has reached half of this node's share of the limit.
        func isNotable(_ nodes: Int) -> Bool { nodes > 1 && Int(self.own) * 2 * nodes >= Int(self.limit) }

        /// Whether the client must be reported to other nodes.
        func matters(_ nodes: Int) -> Bool { self.own > 0 && (self.askers > 0 || self.isNotable(nodes)) }

        /// Counts a connection unless the limit is reached.
        mutating func enter(limit: Int) -> Bool {
            guard Int(self.own) + self.others < limit else { return false }
            self.own += 1
            self.limit = UInt32(clamping: limit)
            return true
        }

        /// Marks the client as reported and returns true if it newly needs reporting.
        mutating func becomesTold(_ nodes: Int) -> Bool {
            guard !self.isTold, self.matters(nodes) else { return false }
            self.isTold = true
            return true
        }
    }

    /// An empty table with a larger capacity than this frees its memory.
    private static let keptCapacity = 1_024

    private var clients: [UInt64: Client] = [:]
    /// The keys of clients being reported, possibly including stale ones.
    private var told: [UInt64] = []

    var count: Int { self.clients.count }

    /// Counts a connection unless the client has reached the limit, which `nodes` nodes share.
    mutating func enter(_ key: UInt64, limit: Int, nodes: Int) -> Bool {
        guard self.clients[key, default: Client()].enter(limit: limit) else { return false }
        if nodes > 1 { self.tellOfLater(key, nodes) }
        return true
    }

    mutating func leave(_ key: UInt64) {
        guard let index = self.clients.index(forKey: key), self.clients.values[index].own > 0 else {
            assertionFailure("client connection count underflow")
            return
        }
        self.clients.values[index].own -= 1
        self.removeIfGone(index)
    }

    private mutating func removeIfGone(_ index: Dictionary<UInt64, Client>.Index) {
        guard self.clients.values[index].isGone else { return }
        self.clients.remove(at: index)
        if self.clients.isEmpty, self.clients.capacity > Self.keptCapacity { self.clients = [:] }
    }

    private mutating func tellOfLater(_ key: UInt64, _ nodes: Int) {
        guard let index = self.clients.index(forKey: key) else { return }
        if self.clients.values[index].becomesTold(nodes) { self.told.append(key) }
    }

    // MARK: Other nodes

    /// Finds the clients that need reporting after the node count changes.
    mutating func review(nodes: Int) {
        for key in Array(self.clients.keys) { self.tellOfLater(key, nodes) }
    }

    /// Appends the current reports and drops clients that no longer need one.
    mutating func report(_ reports: inout [ClientConnectionCounts.Report], nodes: Int) {
        guard !self.told.isEmpty else { return }
        let keys = self.told
        self.told.removeAll(keepingCapacity: true)
        for key in keys {
            guard let index = self.clients.index(forKey: key) else { continue }
            let client = self.clients.values[index]
            if client.matters(nodes) {
                self.told.append(key)
                reports.append(.init(key: key, count: client.own, asks: client.isNotable(nodes)))
            } else {
                self.clients.values[index].isTold = false
                self.removeIfGone(index)
            }
        }
    }

    /// Replaces another node's report for a client; nil means no report.
    mutating func replace(_ old: ClientConnectionCounts.Report?, by new: ClientConnectionCounts.Report?, of key: UInt64, nodes: Int) {
        var client = self.clients[key] ?? Client()
        client.others += Int(new?.count ?? 0) - Int(old?.count ?? 0)
        if new?.asks == true { client.askers += 1 }
        if old?.asks == true { client.askers -= 1 }
        self.clients[key] = client.isGone ? nil : client
        self.tellOfLater(key, nodes)
    }
}
