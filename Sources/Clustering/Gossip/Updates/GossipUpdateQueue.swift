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
        var transmitCount = 0
    }

    private static let capacity = 512
    private var items: [Item] = []

    var isEmpty: Bool { items.isEmpty }
    var count: Int { items.count }

    /// Queues a gossip update, replacing older ones about the same member or backend override.
    ///
    /// - Parameters:
    ///   - message: The encoded message.
    ///   - priority: The update's priority.
    ///   - subjectHash: A hash that identifies the member or override.
    ///   - variant: Distinguishes updates on one subject that must all be sent, such as suspicions from different
    ///     members. Updates with different nonzero variants do not replace each other.
    mutating func add(_ message: [UInt8], priority: Priority, subjectHash: UInt64, variant: UInt64 = 0) {
        items.removeAll {
            $0.priority == priority && $0.subject == subjectHash
                && (variant == 0 || $0.variant == variant || $0.variant == 0)
        }
        if items.count >= Self.capacity, let evictionCandidate = evictionCandidate() {
            items.remove(at: evictionCandidate)
        }
        items.append(Item(priority: priority, subject: subjectHash, variant: variant, message: message))
    }

    /// Writes the queued updates, using at most `maxBytes` bytes.
    ///
    /// An update is removed from the queue once it has been sent `retransmitLimit` times.
    mutating func writeUpdates(to writer: inout PayloadWriter, retransmitLimit: Int, maxBytes: Int = .max) {
        guard !items.isEmpty else { return }
        let last = writer.bytes.count + min(maxBytes, writer.writableBytes)
        var isSpent = false
        for index in indicesInSendOrder() {
            guard writer.bytes.count + items[index].message.count <= last else { continue }
            guard writer.append(message: items[index].message) else { continue }
            items[index].transmitCount += 1
            if items[index].transmitCount >= retransmitLimit { isSpent = true }
        }
        if isSpent { items.removeAll { $0.transmitCount >= retransmitLimit } }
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
