import DequeModule

/// The purges that a node has applied: a count for each sending process, and the latest keys.
struct PurgeLog: Sendable {
    private struct History {
        var count: UInt64 = 0
        var keys: Deque<PurgeKey> = []

        var start: UInt64 { self.count - UInt64(self.keys.count) }
    }

    let localSender: UInt64
    /// How often the cluster has forgotten its senders, which otherwise accumulate with every restart.
    private(set) var generation: UInt64 = 0
    private let capacity: Int
    private var histories: [UInt64: History] = [:]
    private var arrivals: Deque<(sender: UInt64, number: UInt64)> = []

    init(localSender: UInt64, capacity: Int) {
        (self.localSender, self.capacity) = (localSender, capacity)
    }

    var senderCount: Int { self.histories.count }
    var positions: [PurgeMessage.Position] { self.histories.map { .init(sender: $0.key, count: $0.value.count) } }

    func count(of sender: UInt64) -> UInt64 { self.histories[sender]?.count ?? 0 }

    mutating func append(_ keys: some Sequence<PurgeKey>, from sender: UInt64) {
        for key in keys {
            if self.arrivals.count == self.capacity, let oldest = self.arrivals.popFirst(),
                self.histories[oldest.sender]?.start == oldest.number
            {
                self.removeOldestKey(of: oldest.sender)
            }
            self.arrivals.append((sender, self.count(of: sender)))
            self.histories[sender, default: History()].count += 1
            self.histories[sender]?.keys.append(key)
        }
    }

    private mutating func removeOldestKey(of sender: UInt64) {
        _ = self.histories[sender]?.keys.popFirst()
        // A deque never shrinks, so each sender could otherwise keep room for the whole log.
        guard let keys = self.histories[sender]?.keys,
            keys.isEmpty || self.histories[sender]?.start.isMultiple(of: 1024) == true
        else { return }
        self.histories[sender]?.keys = Deque(Array(keys))
    }

    /// Counts a sender's purges before `number` as applied, because the cache was emptied.
    mutating func skip(to number: UInt64, of sender: UInt64) { self.histories[sender] = History(count: number) }

    /// Forgets the other senders, and returns whether there were any.
    mutating func begin(generation: UInt64) -> Bool {
        let (before, local) = (self.histories.count, self.localSender)
        self.generation = generation
        self.histories = self.histories.filter { $0.key == local }
        self.arrivals.removeAll { $0.sender != local }
        return self.histories.count < before
    }

    /// Returns the next purges for a node that has applied `count` of this sender's, or nil if it lacks none.
    func batch(of sender: UInt64, after count: UInt64, maxKeys: Int) -> PurgeMessage.Batch? {
        guard let history = self.histories[sender], history.count > count else { return nil }
        let start = max(count, history.start)
        let keys = history.keys.dropFirst(Int(start - history.start)).prefix(maxKeys)
        return .init(sender: sender, start: start, isOldest: start == history.start, keys: Array(keys))
    }

    /// Returns the next purges for a node with these positions.
    func batches(after positions: [PurgeMessage.Position], maxKeys: Int) -> [PurgeMessage.Batch] {
        let counts = Dictionary(positions.map { ($0.sender, $0.count) }, uniquingKeysWith: min)
        var room = maxKeys
        return self.histories.keys.sorted().compactMap { sender in
            let batch = self.batch(of: sender, after: counts[sender] ?? 0, maxKeys: room)
            room -= batch?.keys.count ?? 0
            return batch
        }
    }
}
