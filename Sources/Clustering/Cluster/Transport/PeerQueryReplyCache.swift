import Gossip

/// Remembers the last query in each slot of each member, so that a query that arrives twice is applied once.
struct PeerQueryReplyCache {
    /// Twice the slots that the members of the largest cluster can use.
    static let maxEntries: Int = 65_536
    /// The limit on the bytes of all responses, of which large ones may use half.
    static let maxBytes: Int = 16 << 20
    private static let maxSmallResponseBytes: Int = 16 << 10
    /// How long a response is kept, which exceeds the time for which a member waits for it.
    static let responseSeconds: Int = 6
    /// How long a query's number is kept, which exceeds the time for which a copy can arrive on an idle connection.
    static let numberSeconds: Int = IdleConnectionSet.inboundSeconds + 30

    private struct Key: Hashable {
        var sender: MemberIdentity
        var slot: UInt8
    }

    private struct Entry {
        var number: UInt64
        var response: [UInt8]?
        var receivedAt: Int
    }

    private var entries: [Key: Entry] = [:]
    private(set) var byteCount: Int = 0
    /// The clock, which stands still while the process does, because a copy may then be waiting in a socket.
    private var ticks: Int = 0

    var count: Int { self.entries.count }

    /// Returns the response of `handler`, which is called only for a query that is new or has no ID.
    mutating func respond(to id: PeerQuery.ID?, from sender: MemberIdentity, handler: () -> [UInt8]?) -> [UInt8]? {
        guard let id else { return handler() }
        let key: Key = Key(sender: sender, slot: id.slot)
        if let last = self.entries[key] {
            // A lower number belongs to a query for which the member no longer waits.
            guard id.number > last.number else { return id.number == last.number ? last.response : nil }
            self.byteCount -= last.response?.count ?? 0
        } else if self.count >= Self.maxEntries {
            return nil
        }
        let response: [UInt8]? = handler()
        let size: Int = response?.count ?? 0
        let fits: Bool = self.byteCount + size <= Self.maxBytes / (size > Self.maxSmallResponseBytes ? 2 : 1)
        if fits { self.byteCount += size }
        self.entries[key] = Entry(number: id.number, response: fits ? response : nil, receivedAt: self.ticks)
        return response
    }

    /// Discards what has expired; to be called every second.
    mutating func tick() {
        self.ticks += 1
        for (key, entry) in self.entries {
            switch self.ticks - entry.receivedAt {
            case Self.responseSeconds: self.byteCount -= self.entries[key]?.response.take()?.count ?? 0
            case Self.numberSeconds: self.entries[key] = nil
            default: break
            }
        }
    }
}
