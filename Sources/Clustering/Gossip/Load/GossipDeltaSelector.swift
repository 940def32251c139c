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
        var sentInTick: UInt64?
        /// How often 0 has been sent since the last other value, and in which tick that value was replaced.
        var zeroSends: (count: Int, since: UInt64) = (.max, 0)

        mutating func inheritSends(from old: Entry) {
            (lastSentValue, sentInTick, zeroSends) = (old.lastSentValue, old.sentInTick, old.zeroSends)
        }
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
    /// Whether zeros are omitted from the rotation once the peers must have received them.
    private var omitsZeros: Bool = false
    private var tick: UInt64 = 0

    /// The number of entries up to which zeros are always repeated, since that costs little.
    private static let maxDenseCount: Int = 32
    /// The minimum number of ticks for which a new zero is repeated, to outlast a short outage.
    private static let minZeroTicks: UInt64 = 50

    /// Starts a gossip interval, and moves the rotation past the entries that the last one sent.
    mutating func beginTick(omitsZeros: Bool) {
        for _ in entries.indices {
            resendCursor %= entries.count
            guard entries[resendCursor].sentInTick == tick || isOmitted(resendCursor) else { break }
            resendCursor += 1
        }
        self.omitsZeros = omitsZeros && entries.count > Self.maxDenseCount
        tick += 1
    }

    private func isOmitted(_ index: Int) -> Bool {
        guard omitsZeros, index < activeEntryCount else { return false }
        let entry: Entry = entries[index]
        guard entry.value == 0, entry.lastSentValue ?? 0 == 0 else { return false }
        return entry.zeroSends.count == .max
            || entry.zeroSends.count >= Self.maxResendsOfRemovedKey && tick - entry.zeroSends.since >= Self.minZeroTicks
    }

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

    /// Returns the entries to send, alternating between those that changed most and those due for a periodic resend.
    ///
    /// - Parameter resendFraction: The fraction of all entries to resend now, 0 to 1.
    /// - Returns: The entries' indices, without duplicates.
    func indicesToSend(resendFraction: Double) -> [Int] {
        guard !entries.isEmpty else { return [] }
        let start: Int = resendCursor < entries.count ? resendCursor : 0
        let rotation: [Int] = [start..<entries.count, 0..<start].joined().filter { !isOmitted($0) }
        let quota: Int = min(rotation.count, Int((Double(rotation.count) * max(0, resendFraction)).rounded(.up)))
        let changed: [Int] = rotation.filter { entries[$0].lastSentValue != entries[$0].value }.sorted {
            Self.changeSinceLastSent(of: entries[$0]) > Self.changeSinceLastSent(of: entries[$1])
        }
        // One omitted zero per tick eventually corrects a peer that missed every repetition.
        var due: [Int] = [Int(tick % UInt64(entries.count))].filter(isOmitted)
        var isDue: [Bool] = Array(repeating: false, count: entries.count)
        func add(_ index: Int) {
            if !isDue[index] { due.append(index) }
            isDue[index] = true
        }
        for step in 0..<max(quota, changed.count) {
            if step < quota { add(rotation[step]) }
            if step < changed.count { add(changed[step]) }
        }
        return due
    }

    mutating func markSent(_ index: Int) {
        guard !isOmitted(index) else { return }
        if entries[index].value == 0, entries[index].lastSentValue ?? 0 != 0 { entries[index].zeroSends = (0, tick) }
        if entries[index].zeroSends.count < Self.maxResendsOfRemovedKey { entries[index].zeroSends.count += 1 }
        (entries[index].lastSentValue, entries[index].sentInTick) = (entries[index].value, tick)
        if index >= activeEntryCount { entries[index].removalResendCount += 1 }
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
            next.append(Entry(key: key, value: value))
            if let found {
                next[index].inheritSends(from: entries[found])
                passed += entries[position..<found]
                position = found + 1
            } else {
                new.append(index)
            }
        }
        passed += entries[position...]
        var old = Dictionary(passed.map { ($0.key, $0) }, uniquingKeysWith: { $1 })
        for index in new {
            if let known = old.removeValue(forKey: next[index].key) { next[index].inheritSends(from: known) }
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
                        removalResendCount: entry.removalResendCount,
                        sentInTick: entry.sentInTick
                    )
                )
            }
        }
        entries = next
        activeEntryCount = count
        if resendCursor > entries.count { resendCursor = 0 }
    }
}
