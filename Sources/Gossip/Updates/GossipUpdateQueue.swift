/// Updates to piggyback on outgoing packets, such as changed member records and overrides.
///
/// Each is sent a limited number of times, ordered by priority and then by fewest transmissions.
struct GossipUpdateQueue: Sendable {
    /// Update types, highest priority first.
    ///
    /// A lower priority never displaces a higher one.
    enum Priority: UInt8, Sendable {
        case membership = 0
        case backendOverride = 1
    }

    private struct Item: Sendable {
        var priority: Priority
        var subject: UInt64
        var variant: UInt64
        var message: [UInt8]
        var protocolNumber: UInt8
        var transmitCount = 0
    }

    private static let capacity = 512
    private var items: [Item] = []

    var isEmpty: Bool { items.isEmpty }
    var count: Int { items.count }
    /// The lowest ``GossipProtocol`` number that any queued update requires, or nil if the queue is empty.
    var minimumProtocol: UInt8? { items.lazy.map(\.protocolNumber).min() }

    /// Queues an update, replacing older ones on the same subject.
    ///
    /// - Parameters:
    ///   - message: The encoded message.
    ///   - priority: The update's priority.
    ///   - subject: A hash of the update's subject.
    ///   - variant: If nonzero, the update replaces only the same variant and variant 0.
    ///   - number: The minimum ``GossipProtocol`` number of the recipients.
    mutating func add(
        _ message: [UInt8],
        priority: Priority,
        subject: UInt64,
        variant: UInt64 = 0,
        for number: UInt8 = GossipProtocol.first
    ) {
        items.removeAll {
            $0.priority == priority && $0.subject == subject
                && (variant == 0 || $0.variant == variant || $0.variant == 0)
        }
        if items.count >= Self.capacity, let evictionCandidate = evictionCandidate() {
            items.remove(at: evictionCandidate)
        }
        items.append(
            Item(priority: priority, subject: subject, variant: variant, message: message, protocolNumber: number)
        )
    }

    /// Writes the updates that protocol `number` supports into at most `room` bytes, and drops those sent `limit`
    /// times.
    mutating func fill(
        _ writer: inout PayloadWriter,
        limit: Int,
        room: Int = .max,
        for number: UInt8 = GossipProtocol.first
    ) {
        guard !items.isEmpty else { return }
        let last = writer.bytes.count + min(room, writer.writableBytes)
        var isSpent = false
        for index in indicesInSendOrder() where items[index].protocolNumber <= number {
            guard writer.bytes.count + items[index].message.count <= last else { continue }
            guard writer.append(message: items[index].message) else { continue }
            items[index].transmitCount += 1
            if items[index].transmitCount >= limit { isSpent = true }
        }
        if isSpent { items.removeAll { $0.transmitCount >= limit } }
    }

    /// The indices ordered by priority, then fewest transmissions, then newest first.
    private func indicesInSendOrder() -> [Int] {
        guard items.count > 1 else { return [0] }
        return items.indices.sorted { one, other in
            if items[one].priority != items[other].priority {
                return items[one].priority.rawValue < items[other].priority.rawValue
            }
            return items[one].transmitCount == items[other].transmitCount
                ? one > other : items[one].transmitCount < items[other].transmitCount
        }
    }

    private func evictionCandidate() -> Int? {
        items.indices.max { one, other in
            items[one].priority == items[other].priority
                ? items[one].transmitCount < items[other].transmitCount
                : items[one].priority.rawValue < items[other].priority.rawValue
        }
    }
}
