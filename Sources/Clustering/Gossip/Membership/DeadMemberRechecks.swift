/// Members that are locally marked dead but reported alive by peers.
///
/// Each is pinged a few times, and only a direct ack revives it.
struct DeadMemberRechecks: Sendable {
    struct Item: Sendable {
        /// The member that is marked dead locally but that a peer reports as alive.
        var identity: MemberIdentity
        var address: PeerAddress
        var tries = 0
        var dueAt: Duration
    }

    private static let capacity = 128
    private static let maxPingsPerMember = 3
    private static let batchSize = 8
    private static let batchInterval = Duration.milliseconds(50)
    private static let retryDelay = Duration.milliseconds(400)
    private var items: [Item] = []

    /// The number of dead members to ping because a peer reported them as alive.
    var count: Int { items.count }
    var nextPingAt: Duration? { items.isEmpty ? nil : items.map(\.dueAt).min() }

    /// Adds a member, unless it is in the list already.
    mutating func add(_ identity: MemberIdentity, at address: PeerAddress, now: Duration) {
        if let index = items.firstIndex(where: { $0.identity.name == identity.name }) {
            if items[index].identity.epoch < identity.epoch {
                items[index] = Item(identity: identity, address: address, dueAt: now)
            }
            return
        }
        guard items.count < Self.capacity else { return }
        let dueAt = now + Self.batchInterval * (items.count / Self.batchSize)
        items.append(Item(identity: identity, address: address, dueAt: dueAt))
    }

    /// Returns the members whose next ping is due, dropping those that are out of attempts or fail `isNeeded`.
    mutating func takeDue(now: Duration, where isNeeded: (Item) -> Bool) -> [Item] {
        items.removeAll { $0.tries >= Self.maxPingsPerMember && $0.dueAt <= now || !isNeeded($0) }
        var taken: [Item] = []
        for index in items.indices where items[index].dueAt <= now {
            items[index].tries += 1
            items[index].dueAt = now + Self.retryDelay
            taken.append(items[index])
        }
        return taken
    }
}
