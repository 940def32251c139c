/// The clients of one part of ``ClientCounts``.
struct CountedClients: Sendable {
    private struct Client {
        /// Its connections at this node.
        var own: UInt32 = 0
        /// How many other nodes ask for that number.
        var askers: UInt32 = 0
        /// Its connections at other nodes, as they told.
        var others = 0
        /// The limit that its last connection was compared with.
        var limit: UInt32 = 0
        /// Whether its key is in ``CountedClients/told``.
        var isTold = false

        /// Whether there is nothing left to know.
        var isGone: Bool { self.own == 0 && self.others == 0 && !self.isTold }

        /// Whether it has half of this node's share of the limit, so that the others have to know.
        func isNotable(_ nodes: Int) -> Bool { nodes > 1 && Int(self.own) * 2 * nodes >= Int(self.limit) }

        /// Whether others are told of it.
        func matters(_ nodes: Int) -> Bool { self.own > 0 && (self.askers > 0 || self.isNotable(nodes)) }

        /// Counts a connection, unless there are as many as the limit.
        mutating func enter(limit: Int) -> Bool {
            guard Int(self.own) + self.others < limit else { return false }
            self.own += 1
            self.limit = UInt32(clamping: limit)
            return true
        }

        /// Whether others have to be told of it from now on.
        mutating func becomesTold(_ nodes: Int) -> Bool {
            guard !self.isTold, self.matters(nodes) else { return false }
            self.isTold = true
            return true
        }
    }

    /// A table that was this large gives its memory back when it is empty.
    private static let keptCapacity = 1_024

    private var clients: [UInt64: Client] = [:]
    /// Keys of the clients that others are told of, and of some that they were told of before.
    private var told: [UInt64] = []

    var count: Int { self.clients.count }

    /// Counts a connection, unless the client has reached the limit; `nodes`: How many share the limit.
    mutating func enter(_ key: UInt64, limit: Int, nodes: Int) -> Bool {
        guard self.clients[key, default: Client()].enter(limit: limit) else { return false }
        if nodes > 1 { self.tellOfLater(key, nodes) }
        return true
    }

    mutating func leave(_ key: UInt64) {
        guard let index = self.clients.index(forKey: key), self.clients.values[index].own > 0 else {
            assertionFailure("a client has ended more connections than it had")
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

    /// Finds those that others have to be told of since the number of nodes is another.
    mutating func review(nodes: Int) {
        for key in Array(self.clients.keys) { self.tellOfLater(key, nodes) }
    }

    /// Appends what others are told, and forgets those that matter no more.
    mutating func report(_ reports: inout [ClientCounts.Report], nodes: Int) {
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

    /// Another node tells something else of a client than before; nil stands for nothing.
    mutating func replace(_ old: ClientCounts.Report?, by new: ClientCounts.Report?, of key: UInt64, nodes: Int) {
        var client = self.clients[key] ?? Client()
        client.others += Int(new?.count ?? 0) - Int(old?.count ?? 0)
        if new?.asks == true { client.askers += 1 }
        if old?.asks == true { client.askers -= 1 }
        self.clients[key] = client.isGone ? nil : client
        self.tellOfLater(key, nodes)
    }
}
