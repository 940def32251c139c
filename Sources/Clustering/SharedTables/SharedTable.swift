package import Base
import Synchronization

/// A thread-safe, memory-bounded table that any cluster member can write and that converges on all members.
///
/// A member pushes its changes to all others. Missed changes are pulled in order from a peer with a
/// ``SharedTableCursor``. ``SharedTableValue`` resolves conflicts, except between placements.
package final class SharedTable: Sendable {
    private struct Contents {
        var slots: SharedTableLog = SharedTableLog()
        var bytes = 0
        /// The number of keys whose entries were all written automatically, rather than by a person's action such as `apus ban`.
        var automaticKeyCount = 0
        /// A time before which no entry needs to be deleted.
        var nextExpiry: UInt64 = .max
        /// The content of the most recently stored entry, kept so that the many entries with equal content can share
        /// its storage.
        var lastContent: [UInt8] = []

        /// The memory of the contents, and of each key's slot with its part of the spare capacity.
        var memoryBytes: Int { bytes + slots.count * 256 }

        /// The keys with or without an entry made by a person, those that expire soonest first.
        func keysByEnd(manual: Bool) -> [(key: SharedTableKey, end: UInt64)] {
            var keys: [(key: SharedTableKey, end: UInt64)] = []
            slots.scan { key, value, _ in
                if value.hasManualEntry == manual { keys.append((key, value.validUntil)) }
                return true
            }
            return keys.sorted { $0.end < $1.end }
        }

        mutating func remove(_ key: SharedTableKey) {
            guard let value = slots.remove(key) else { return }
            bytes -= value.contentSize
            if !value.hasManualEntry { automaticKeyCount -= 1 }
        }
    }

    /// A separately locked subset of the entries, so that no event loop waits long.
    private final class Shard: Sendable {
        let contents = Mutex(Contents())
    }

    private static let shardCount = 32
    /// The approximate size in bytes of one batch of replicated records, bounded so that it does not stall the gossip event loop.
    private var targetPageBytes: Int { holdsPlacements ? 192 << 10 : 512 << 10 }
    private static let recordOverheadBytes = 48

    private let shards: [Shard] = (0..<SharedTable.shardCount).map { _ in Shard() }
    private let limits: (entries: Int, bytes: Int)
    private let quota: SharedTableQuota?
    /// Whether the entries are costly to replace, so that neither a limit, the local clock nor a bad file may lose one.
    package let isDurable: Bool
    /// The latest time by which entries may be deleted, in Unix milliseconds.
    private let deletionLimit: Atomic<UInt64>
    /// Called after records from a member or a file have changed the table.
    package let onMerge: Callback<Void> = Callback()
    private let tableID: UInt64
    private let changeCount = Atomic<UInt64>(0)
    private let unsentRecords = Mutex<[SharedTableRecord]>([])
    /// Yields when there are local changes to send.
    package let localChangeSignals: AsyncStream<Void>
    private let localChangeContinuation: AsyncStream<Void>.Continuation

    /// Creates a table limited to `entries` entries and `bytes` of content.
    ///
    /// `seed` is a nonzero random number.
    package convenience init(entries: Int, bytes: Int, seed: UInt64) {
        self.init(entries: entries, bytes: bytes, quota: nil, seed: seed)
    }

    /// Creates a table of placements that never evicts, and stores a new key only if `quota` admits it.
    package convenience init(quota: SharedTableQuota, seed: UInt64) {
        self.init(entries: .max, bytes: .max, quota: quota, seed: seed)
    }

    /// Creates a table that never evicts, and deletes an entry only once ``confirmTime(_:)`` has passed its end too.
    package static func durable(seed: UInt64) -> SharedTable {
        SharedTable(entries: .max, bytes: .max, quota: nil, isDurable: true, seed: seed)
    }

    private init(entries: Int, bytes: Int, quota: SharedTableQuota?, isDurable: Bool = false, seed: UInt64) {
        (self.quota, self.isDurable) = (quota, isDurable)
        deletionLimit = Atomic(isDurable ? 0 : .max)
        limits = (max(1, entries / Self.shardCount), bytes / Self.shardCount)
        tableID = seed
        (localChangeSignals, localChangeContinuation) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    }

    /// Whether each key has one entry, chosen by ``SharedTableEntry/mergingPlacement(_:now:)``.
    var holdsPlacements: Bool { quota != nil }

    /// Sets the time that a source other than the local clock has confirmed, in Unix milliseconds.
    package func confirmTime(_ time: UInt64) { deletionLimit.store(time, ordering: .relaxed) }

    /// Limits a reading of the local clock to the confirmed time of a durable table.
    package func confirmedTime(_ now: UInt64) -> UInt64 { min(now, deletionLimit.load(ordering: .relaxed)) }

    /// The approximate size of the entries in a file.
    var byteCount: Int {
        shards.reduce(0) { sum, shard in
            sum + shard.contents.withLock { $0.bytes + $0.slots.count * Self.recordOverheadBytes }
        }
    }

    /// The total number of writes, or 0 if the table has always been empty.
    package var writeCount: UInt64 { changeCount.load(ordering: .relaxed) }

    /// The latest entry for a key, even if it is no longer valid.
    package subscript(key: SharedTableKey) -> SharedTableEntry? { value(for: key)?.latest }

    package func value(for key: SharedTableKey) -> SharedTableValue? {
        writeCount == 0 ? nil : shard(of: key).contents.withLock { $0.slots[key]?.value }
    }

    /// The table's total write count when the key last changed, or 0 if the key is absent.
    func sequenceNumber(of key: SharedTableKey) -> UInt64 {
        shard(of: key).contents.withLock { $0.slots[key]?.sequenceNumber ?? 0 }
    }

    private func shard(of key: SharedTableKey) -> Shard {
        shards[Int(HashMixer.combine(key.high ^ tableID, key.low) % UInt64(Self.shardCount))]
    }

    // MARK: Changes

    /// Writes the entry that the closure derives from a key's value, unless the closure returns nil.
    ///
    /// The new entry becomes the latest regardless of clock skew. Returns nil if nothing was written, as when a
    /// ``SharedTableQuota`` already has `groupLimit` keys in the group of a new key.
    @discardableResult
    package func update(
        _ key: SharedTableKey,
        groupLimit: Int? = nil,
        _ makeEntry: (SharedTableValue?) -> SharedTableEntry?
    )
        -> SharedTableEntry?
    {
        let newEntry = shard(of: key).contents.withLock { contents -> SharedTableEntry? in
            let present = contents.slots[key]?.value
            guard var entry = makeEntry(present) else { return nil }
            if let present { entry.advanceTimestamps(past: present.latest) }
            return store(entry, at: key, groupLimit: groupLimit, in: &contents) ? entry : nil
        }
        guard let newEntry else { return nil }
        enqueueForReplication([SharedTableRecord(key, newEntry)])
        return newEntry
    }

    /// Writes a versioned entry unless the table has a higher revision of it; `inlineValue` holds the revision number.
    ///
    /// Members resolve conflicts by write time. That time is raised at most to the stored entry's, so that rewriting an
    /// old revision does not overtake a newer one from another member.
    package func writeUnlessRevisionIsOlder(_ entry: SharedTableEntry, at key: SharedTableKey) -> [SharedTableRecord] {
        var entry = entry
        let isWritten = shard(of: key).contents.withLock { contents in
            let present = contents.slots[key]?.value?.latest ?? entry
            guard present.inlineValue <= entry.inlineValue else { return false }
            entry.writtenAt = max(entry.writtenAt, present.writtenAt)
            store(entry, at: key, in: &contents)
            return true
        }
        let records = isWritten ? [SharedTableRecord(key, entry)] : []
        enqueueForReplication(records)
        return records
    }

    /// Merges local records without changing their write times, and pushes them to the other members.
    package func mergeAndReplicate(_ records: [SharedTableRecord], now: UInt64) {
        merge(records, now: now)
        enqueueForReplication(records)
    }

    private func enqueueForReplication(_ records: [SharedTableRecord]) {
        // If the send queue is full, the change is not pushed. Peers fetch it later when they pull from this table.
        unsentRecords.withLock { $0 += records.prefix(8_192 - $0.count) }
        signalLocalChange()
    }

    /// Wakes the consumer of ``localChangeSignals``.
    package func signalLocalChange() { localChangeContinuation.yield() }

    /// Merges records from another member or from a file.
    package func merge(_ records: [SharedTableRecord], now: UInt64) {
        let (now, before): (UInt64, UInt64) = (confirmedTime(now), writeCount)
        defer { if writeCount != before { onMerge(()) } }
        for record in records {
            shard(of: record.key).contents.withLock { contents in
                // An expired incoming entry is still merged if its key exists, because it may supersede the stored
                // entry.
                guard record.entry.retainedUntil > now || contents.slots[record.key] != nil else { return }
                store(record.entry, at: record.key, receivedAt: now, in: &contents)
            }
        }
    }

    /// Merges an entry into its key's value, and returns false if the quota has no room for the key.
    ///
    /// `now` is nil if the writer has seen the stored value, which a placement then replaces.
    @discardableResult
    private func store(
        _ entry: SharedTableEntry,
        at key: SharedTableKey,
        groupLimit: Int? = nil,
        receivedAt now: UInt64? = nil,
        in contents: inout Contents
    ) -> Bool {
        var entry = entry
        if entry.content == contents.lastContent {
            entry.content = contents.lastContent
        } else {
            contents.lastContent = entry.content
        }
        let present = contents.slots[key]?.value
        if holdsPlacements, let present, let now { entry = present.latest.mergingPlacement(entry, now: now) }
        let value = (holdsPlacements ? nil : present?.merging(entry)) ?? SharedTableValue(entry)
        guard value != present else { return true }
        if present != nil {
            contents.remove(key)
        } else if quota?.admit(key, groupLimit: groupLimit) == false {
            return false
        }
        // Reserve an eighth of the entry limit for automatic entries, so that manual ones, such as an operator's bans,
        // cannot crowd them out.
        let countsTowardLimit = present == nil && (entry.isManual || contents.automaticKeyCount > limits.entries / 8)
        if countsTowardLimit && contents.slots.count >= limits.entries
            || contents.bytes + value.contentSize > limits.bytes
        {
            Self.evictSoonestExpiring(
                amongManualEntries: entry.isManual && contents.automaticKeyCount == 0,
                in: &contents
            )
        }
        contents.slots.append(value, at: key, sequenceNumber: changeCount.add(1, ordering: .relaxed).newValue)
        contents.nextExpiry = min(contents.nextExpiry, value.latest.retainedUntil)
        contents.bytes += value.contentSize
        if !value.hasManualEntry { contents.automaticKeyCount += 1 }
        return true
    }

    /// Evicts about one eighth of a shard's keys, starting with those that expire soonest.
    ///
    /// If `manualEntries` is true, only keys with an entry made by a person, such as an operator's ban, are evicted; otherwise
    /// only the rest.
    private static func evictSoonestExpiring(amongManualEntries manualEntries: Bool, in contents: inout Contents) {
        for (key, _) in contents.keysByEnd(manual: manualEntries).prefix(contents.slots.count / 8 + 1) {
            contents.remove(key)
        }
    }

    /// The approximate memory that the entries take.
    package var memoryBytes: Int { shards.reduce(0) { $0 + $1.contents.withLock { $0.memoryBytes } } }

    /// Evicts automatic entries that end by `time`, soonest first, until the table takes at most `bytes` of memory.
    package func evictAutomaticEntries(beyond bytes: Int, endingBy time: UInt64 = .max) {
        guard memoryBytes > bytes else { return }
        for shard in shards {
            shard.contents.withLock { contents in
                for (key, end) in contents.keysByEnd(manual: false) {
                    guard end <= time, contents.memoryBytes > bytes / Self.shardCount else { break }
                    contents.remove(key)
                }
                contents.slots.compactIfSparse()
            }
        }
    }

    /// Deletes expired entries, and returns whether there were any.
    @discardableResult
    package func removeExpired(now: UInt64) -> Bool {
        let now: UInt64 = confirmedTime(now)
        var didRemove = false
        for shard in shards {
            shard.contents.withLock { contents in
                guard contents.nextExpiry <= now else { return }
                var (expired, next): ([SharedTableKey], UInt64) = ([], .max)
                contents.slots.scan { key, value, _ in
                    let end: UInt64 = value.latest.retainedUntil
                    if end <= now { expired.append(key) } else { next = min(next, end) }
                    return true
                }
                contents.nextExpiry = next
                for key in expired {
                    contents.remove(key)
                    quota?.release(key)
                    didRemove = true
                }
                if contents.slots.count == 0 { contents = Contents() } else { contents.slots.compactIfSparse() }
            }
        }
        return didRemove
    }

    // MARK: Bulk reads

    /// Removes and returns up to one page of unsent local changes.
    package func takeUnsentRecords() -> [SharedTableRecord] {
        unsentRecords.withLock { unsentRecords in
            let taken = Array(
                unsentRecords.prefix(
                    recordCountFittingInPage(contentSizes: unsentRecords.lazy.map(\.entry.content.count))
                )
            )
            unsentRecords.removeFirst(taken.count)
            if !unsentRecords.isEmpty { signalLocalChange() }
            return taken
        }
    }

    /// The number of records with these content sizes that fit in a page, at least one.
    func recordCountFittingInPage(contentSizes: some Sequence<Int>) -> Int {
        var (count, size) = (0, 0)
        for next in contentSizes {
            if size >= targetPageBytes { break }
            (count, size) = (count + 1, size + Self.recordOverheadBytes + next)
        }
        return count
    }

    /// Returns the next page of entries written after the cursor's position, in write order.
    ///
    /// The cost depends on the size of a page, not of the table.
    package func page(after cursor: SharedTableCursor) -> SharedTablePage {
        let (first, last) = (cursor.tableID == tableID ? cursor.lastSequenceNumber : 0, writeCount)
        var found: [(key: SharedTableKey, change: UInt64, size: Int)] = []
        // Each shard contributes a little more than its part of a page. The page ends before the first change left out.
        let perShard: Int = targetPageBytes / Self.recordOverheadBytes / Self.shardCount * 5 / 4
        var end: UInt64 = last
        for shard in shards where first < last {
            let limit: Int = found.count + perShard
            // Large entries vary more between shards, because a page has few of them.
            var room: Int = targetPageBytes / Self.shardCount * 4
            shard.contents.withLock { contents in
                contents.slots.scan(after: first) { key, value, change in
                    if found.count == limit || room <= 0 { end = min(end, change - 1) }
                    room -= value.contentSize
                    if change <= end { found.append((key, change, value.contentSize)) }
                    return change <= end
                }
            }
        }
        found.removeAll { $0.change > end }
        found.sort { $0.change < $1.change }
        let taken = found.prefix(recordCountFittingInPage(contentSizes: found.lazy.map(\.size)))
        var page = SharedTablePage()
        page.records.reserveCapacity(taken.count)
        for (key, _, _) in taken { value(for: key)?.appendRecords(for: key, to: &page.records) }
        page.hasMore = taken.count < found.count || end < last
        page.cursor.tableID = tableID
        page.cursor.lastSequenceNumber = page.hasMore ? taken.last?.change ?? first : last
        return page
    }

    /// Passes the records changed after the given sequence number to `body` in batches, without holding a lock.
    ///
    /// The records of one key are adjacent, oldest first.
    package func forEachBatch(after sequenceNumber: UInt64 = 0, _ body: ([SharedTableRecord]) -> Void) {
        for records in batches(after: sequenceNumber) { body(records) }
    }

    /// Returns the batches of ``forEachBatch(after:_:)``, each of which is collected only when it is requested.
    func batches(after sequenceNumber: UInt64) -> AnyIterator<[SharedTableRecord]> {
        var unread: ArraySlice<Shard> = writeCount > sequenceNumber ? shards[...] : []
        return AnyIterator {
            var records: [SharedTableRecord] = []
            while records.isEmpty, let shard = unread.popFirst() {
                shard.contents.withLock { contents in
                    contents.slots.scan(after: sequenceNumber) { key, value, _ in
                        value.appendRecords(for: key, to: &records)
                        return true
                    }
                }
            }
            return records.isEmpty ? nil : records
        }
    }
}
