/// Selects which key-value pairs to gossip: those that changed, plus a rotating subset so that each is resent
/// regularly.
///
/// A value that falls to 0 or is removed stays in the rotation for a while. A peer that misses all of these zeros
/// expires the old value; see ``PeerCountExpiry``.
struct GossipDeltaSelector: Sendable {
    private struct Entry: Sendable {
        var key: UInt64
        var value: UInt64
        /// The value that was last sent; nil when none was.
        var lastSentValue: UInt64?
        var sentInTick: UInt64?
        /// When the key was removed or peers last had a value other than 0; nil once 0 need not be repeated.
        var lastUsedAt: Duration?
        var isRemoved: Bool = false

        var isNonzeroOnPeers: Bool { lastSentValue ?? 0 != 0 }

        mutating func inheritSends(from old: Entry) {
            (lastSentValue, sentInTick, lastUsedAt) = (old.lastSentValue, old.sentInTick, old.lastUsedAt)
        }
    }

    /// The number of entries to scan linearly for a key before falling back to a dictionary lookup.
    private static let maxEntriesForLinearSearch = 4
    private var entries: [Entry] = []
    /// The number of leading elements of `entries` whose keys still exist.
    ///
    /// The remaining elements are removed keys whose removal is still being gossiped.
    private var activeEntryCount = 0
    private var resendCursor = 0
    /// Whether zeros are omitted from the rotation once they have been repeated.
    private var omitsZeros: Bool = false
    private var tick: UInt64 = 0
    private var now: Duration = .zero

    /// How long a count that fell to 0 is repeated, which repairs a short loss sooner than expiry does.
    static let zeroRepeatTime: Duration = .seconds(8)
    /// The number of entries up to which zeros are always repeated, since that costs little.
    private static let maxDenseCount: Int = 32

    /// Starts a gossip interval, and moves the rotation past the entries that the last one sent.
    mutating func beginTick(_ number: UInt64, now: Duration, omitsZeros: Bool) {
        for _ in entries.indices {
            resendCursor %= entries.count
            guard entries[resendCursor].sentInTick == tick || isOmitted(resendCursor) else { break }
            resendCursor += 1
        }
        (tick, self.now) = (number, now)
        var (kept, cursor): (Int, Int) = (0, resendCursor)
        for index in entries.indices {
            var entry: Entry = entries[index]
            entry.lastUsedAt =
                entry.isNonzeroOnPeers ? now : entry.lastUsedAt.flatMap { now - $0 > Self.zeroRepeatTime ? nil : $0 }
            if !entry.isRemoved || entry.lastUsedAt != nil {
                entries[kept] = entry
                kept += 1
            } else if index < resendCursor {
                cursor -= 1
            }
        }
        entries.removeLast(entries.count - kept)
        resendCursor = cursor
        self.omitsZeros = omitsZeros && entries.count > Self.maxDenseCount
    }

    private func isOmitted(_ index: Int) -> Bool {
        omitsZeros && entries[index].value == 0 && entries[index].lastUsedAt == nil
    }

    /// Whether every value that peers must not expire was sent in this tick or a later one.
    func hasRefreshedAll(sinceTick first: UInt64) -> Bool {
        entries.allSatisfy { $0.value == 0 || !$0.isNonzeroOnPeers || $0.sentInTick ?? 0 >= first }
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
        var due: [Int] = []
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
        (entries[index].lastSentValue, entries[index].sentInTick) = (entries[index].value, tick)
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
            for var entry in passed where old[entry.key] != nil && entry.lastSentValue != nil {
                if !entry.isRemoved { (entry.value, entry.lastUsedAt, entry.isRemoved) = (0, now, true) }
                next.append(entry)
            }
        }
        entries = next
        activeEntryCount = count
        if resendCursor > entries.count { resendCursor = 0 }
    }
}
