/// Schedules absolute key-value pairs for sending: changed values, plus a rotating share so that each is resent
/// regularly.
struct RollingUpdateTable: Sendable {
    private struct Entry: Sendable {
        var key: UInt64
        var value: UInt64
        /// The value that was last sent; nil when none was.
        var lastSent: UInt64?
        /// How many times the value 0 has been sent since the key was removed.
        var zerosSent = 0
    }

    /// How many times a removed key is sent as 0, once per round.
    ///
    /// With 10 % packet loss, the chance of losing all ten is 1 in 10^10.
    static let maxZerosSent = 10
    /// The number of entries to scan linearly for a key before falling back to a dictionary lookup.
    private static let lookahead = 4
    private var entries: [Entry] = []
    /// The number of entries whose keys were in the last update.
    ///
    /// Removed entries are stored after them.
    private var currentCount = 0
    private var cursor = 0

    /// The number of entries, including vanished keys that are still sent as 0 for a while.
    var count: Int { entries.count }
    func key(_ index: Int) -> UInt64 { entries[index].key }
    func value(_ index: Int) -> UInt64 { entries[index].value }

    /// Replaces all entries.
    ///
    /// - Parameters:
    ///   - count: The number of entries, which take the first indices in order.
    ///   - keepsRemoved: Whether a removed key is sent as 0 for a while.
    ///   - element: Returns the key and value at an index.
    mutating func update(count: Int, keepsRemoved: Bool, element: (Int) -> (key: UInt64, value: UInt64)) {
        guard count == currentCount else { return rebuild(count, keepsRemoved, element) }
        for index in 0..<count {
            let next = element(index)
            guard entries[index].key == next.key else { return rebuild(count, keepsRemoved, element) }
            entries[index].value = next.value
        }
        if entries.count > count {
            var index = 0
            entries.removeAll { entry in
                defer { index += 1 }
                return index >= count && entry.zerosSent >= Self.maxZerosSent
            }
        }
    }

    /// The indices to send, the most urgent first: the next share of the regular round, then the biggest changes.
    ///
    /// - Parameter share: The share of all entries that the regular round covers now, 0 to 1.
    /// - Returns: The indices, each once.
    func dueIndices(share: Double) -> [Int] {
        guard !entries.isEmpty else { return [] }
        let quota = min(entries.count, Int((Double(entries.count) * max(0, share)).rounded(.up)))
        var due: [Int] = []
        due.reserveCapacity(entries.count)
        let start = cursor < entries.count ? cursor : 0
        for step in 0..<quota { due.append((start + step) % entries.count) }
        var changed: [(index: Int, change: UInt64)] = []
        for index in entries.indices {
            let entry = entries[index]
            guard entry.lastSent != entry.value else { continue }
            let isInRound = (index - start + entries.count) % entries.count < quota
            if !isInRound { changed.append((index, Self.unsentDelta(entry))) }
        }
        if changed.count > 1 {
            changed.sort { $0.change == $1.change ? $0.index < $1.index : $0.change > $1.change }
        }
        for item in changed { due.append(item.index) }
        return due
    }

    mutating func markSent(_ index: Int) {
        entries[index].lastSent = entries[index].value
        if index >= currentCount { entries[index].zerosSent += 1 }
        if index == (cursor < entries.count ? cursor : 0) { cursor = index + 1 }
    }

    private static func unsentDelta(_ entry: Entry) -> UInt64 {
        guard let lastSent = entry.lastSent else { return entry.value }
        return entry.value > lastSent ? entry.value - lastSent : lastSent - entry.value
    }

    /// Replaces the list of keys.
    ///
    /// Usually only a few among thousands of keys were added or removed, so all others are found near the position after the
    /// previous one.
    private mutating func rebuild(_ count: Int, _ keepsRemoved: Bool, _ element: (Int) -> (key: UInt64, value: UInt64))
    {
        var next: [Entry] = []
        next.reserveCapacity(count)
        var new: [Int] = []
        var passed: [Entry] = []
        var position = 0
        for index in 0..<count {
            let (key, value) = element(index)
            let near = position..<min(position + Self.lookahead, entries.count)
            let found = near.first { entries[$0].key == key }
            next.append(Entry(key: key, value: value, lastSent: found.flatMap { entries[$0].lastSent }))
            if let found {
                passed += entries[position..<found]
                position = found + 1
            } else {
                new.append(index)
            }
        }
        passed += entries[position...]
        var old = Dictionary(passed.map { ($0.key, $0.lastSent) }, uniquingKeysWith: { $1 })
        for index in new {
            if let lastSent = old.removeValue(forKey: next[index].key) { next[index].lastSent = lastSent }
        }
        if keepsRemoved {
            for entry in passed where old[entry.key] != nil && entry.zerosSent < Self.maxZerosSent {
                // Keep a removed entry even if its value 0 was already sent, since that packet may have been lost.
                guard let lastSent = entry.lastSent else { continue }
                next.append(Entry(key: entry.key, value: 0, lastSent: lastSent, zerosSent: entry.zerosSent))
            }
        }
        entries = next
        currentCount = count
        if cursor > entries.count { cursor = 0 }
    }
}
