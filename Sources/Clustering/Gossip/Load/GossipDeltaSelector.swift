/// Selects which key-value pairs to gossip: those that changed, plus a rotating subset so that each is resent
/// regularly.
struct GossipDeltaSelector: Sendable {
    private struct Entry: Sendable {
        var key: UInt64
        var value: UInt64
        /// The value that was last sent; nil when none was.
        var lastSentValue: UInt64?
        /// How many times the key's removal has been gossiped, which is done by sending the value 0.
        var removalResendCount = 0
    }

    /// How many times a key's removal is gossiped, by sending the value 0, before the key is forgotten.
    ///
    /// With 10 % packet loss, the chance of losing all ten is 1 in 10^10.
    static let maxResendsOfRemovedKey = 10
    /// The number of entries to scan linearly for a key before falling back to a dictionary lookup.
    private static let maxEntriesForLinearSearch = 4
    private var entries: [Entry] = []
    /// The number of leading elements of `entries` whose keys still exist.
    ///
    /// The remaining elements are removed keys whose removal is still being gossiped.
    private var activeEntryCount = 0
    private var resendCursor = 0

    /// The number of keys, including removed ones whose removal is still being gossiped.
    var count: Int { entries.count }
    func key(at index: Int) -> UInt64 { entries[index].key }
    func value(at index: Int) -> UInt64 { entries[index].value }

    /// Replaces all entries.
    ///
    /// - Parameters:
    ///   - count: The number of entries, which take the first indices in order.
    ///   - sendsRemovedAsZero: Whether a removed key is sent as 0 for a while.
    ///   - entryAt: Returns the key and value at an index.
    mutating func replaceEntries(count: Int, sendsRemovedAsZero: Bool, entryAt: (Int) -> (key: UInt64, value: UInt64)) {
        guard count == activeEntryCount else {
            return rebuildEntries(count: count, sendsRemovedAsZero: sendsRemovedAsZero, entryAt: entryAt)
        }
        for index in 0..<count {
            let next = entryAt(index)
            guard entries[index].key == next.key else {
                return rebuildEntries(count: count, sendsRemovedAsZero: sendsRemovedAsZero, entryAt: entryAt)
            }
            entries[index].value = next.value
        }
        if entries.count > count {
            var index = 0
            entries.removeAll { entry in
                defer { index += 1 }
                return index >= count && entry.removalResendCount >= Self.maxResendsOfRemovedKey
            }
        }
    }

    /// Returns the entries to send, most urgent first: those due for a periodic resend, then those that changed most.
    ///
    /// - Parameter resendFraction: The fraction of all entries to resend now, 0 to 1.
    /// - Returns: The entries' indices, without duplicates.
    func indicesToSend(resendFraction: Double) -> [Int] {
        guard !entries.isEmpty else { return [] }
        let quota = min(entries.count, Int((Double(entries.count) * max(0, resendFraction)).rounded(.up)))
        var due: [Int] = []
        due.reserveCapacity(entries.count)
        let start = resendCursor < entries.count ? resendCursor : 0
        for step in 0..<quota { due.append((start + step) % entries.count) }
        var changed: [(index: Int, change: UInt64)] = []
        for index in entries.indices {
            let entry = entries[index]
            guard entry.lastSentValue != entry.value else { continue }
            let isInRound = (index - start + entries.count) % entries.count < quota
            if !isInRound { changed.append((index, Self.changeSinceLastSent(of: entry))) }
        }
        if changed.count > 1 {
            changed.sort { $0.change == $1.change ? $0.index < $1.index : $0.change > $1.change }
        }
        for item in changed { due.append(item.index) }
        return due
    }

    mutating func markSent(_ index: Int) {
        entries[index].lastSentValue = entries[index].value
        if index >= activeEntryCount { entries[index].removalResendCount += 1 }
        if index == (resendCursor < entries.count ? resendCursor : 0) { resendCursor = index + 1 }
    }

    private static func changeSinceLastSent(of entry: Entry) -> UInt64 {
        guard let lastSentValue = entry.lastSentValue else { return entry.value }
        return entry.value > lastSentValue ? entry.value - lastSentValue : lastSentValue - entry.value
    }

    /// Rebuilds the entries after the set of keys has changed.
    ///
    /// Usually only a few of thousands of keys change, so each key is first searched for just after the previous match.
    private mutating func rebuildEntries(
        count: Int,
        sendsRemovedAsZero: Bool,
        entryAt: (Int) -> (key: UInt64, value: UInt64)
    ) {
        var next: [Entry] = []
        next.reserveCapacity(count)
        var new: [Int] = []
        var passed: [Entry] = []
        var position = 0
        for index in 0..<count {
            let (key, value) = entryAt(index)
            let near = position..<min(position + Self.maxEntriesForLinearSearch, entries.count)
            let found = near.first { entries[$0].key == key }
            next.append(Entry(key: key, value: value, lastSentValue: found.flatMap { entries[$0].lastSentValue }))
            if let found {
                passed += entries[position..<found]
                position = found + 1
            } else {
                new.append(index)
            }
        }
        passed += entries[position...]
        var old = Dictionary(passed.map { ($0.key, $0.lastSentValue) }, uniquingKeysWith: { $1 })
        for index in new {
            if let lastSentValue = old.removeValue(forKey: next[index].key) {
                next[index].lastSentValue = lastSentValue
            }
        }
        if sendsRemovedAsZero {
            for entry in passed where old[entry.key] != nil && entry.removalResendCount < Self.maxResendsOfRemovedKey {
                // Keep announcing a removed key (as the value 0) even if 0 was already sent, since that packet may have been lost.
                guard let lastSentValue = entry.lastSentValue else { continue }
                next.append(
                    Entry(
                        key: entry.key,
                        value: 0,
                        lastSentValue: lastSentValue,
                        removalResendCount: entry.removalResendCount
                    )
                )
            }
        }
        entries = next
        activeEntryCount = count
        if resendCursor > entries.count { resendCursor = 0 }
    }
}
