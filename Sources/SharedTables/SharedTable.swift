import Base
import Statistics
import Synchronization

/// A thread-safe, memory-bounded table that any cluster member can write and that converges on all members.
///
/// A member pushes its changes to all others. Missed changes are pulled in order from a peer with a
/// ``SharedTableCursor``. An entry is deleted by a later, already ended one (a tombstone), which must be retained as
/// long as the original.
package final class SharedTable: Sendable {
    private struct Slot {
        var entry: SharedTableEntry
        var sequenceNumber: UInt64
    }

    private struct Contents {
        var slots: [SharedTableKey: Slot] = [:]
        var bytes = 0
        /// The most recently stored content.
        ///
        /// Thousands of entries have equal content and share this storage.
        var lastContent: [UInt8] = []
    }

    /// A separately locked subset of the entries, so that no event loop waits long.
    private final class Shard: Sendable {
        let contents = Mutex(Contents())
    }

    private static let shardCount = 32
    /// The approximate page size in bytes, bounded because members respond on the gossip event loop.
    private static let pageSize = 512 << 10
    private static let recordSize = 48

    private let shards: [Shard] = (0..<SharedTable.shardCount).map { _ in Shard() }
    private let limits: (entries: Int, bytes: Int)
    private let tableID: UInt64
    private let changeCount = Atomic<UInt64>(0)
    private let unsentRecords = Mutex<[SharedTableRecord]>([])
    /// Yields when there are local changes to send.
    package let updates: AsyncStream<Void>
    private let updateContinuation: AsyncStream<Void>.Continuation

    /// Creates a table limited to `entries` entries and `bytes` of content.
    ///
    /// `seed` is a nonzero random number.
    package init(entries: Int, bytes: Int, seed: UInt64) {
        limits = (max(1, entries / Self.shardCount), bytes / Self.shardCount)
        tableID = seed
        (updates, updateContinuation) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    }

    /// The total number of writes, or 0 if the table has always been empty.
    package var writeCount: UInt64 { changeCount.load(ordering: .relaxed) }

    /// The entry for a key, even if it is no longer valid.
    package subscript(key: SharedTableKey) -> SharedTableEntry? {
        writeCount == 0 ? nil : shard(of: key).contents.withLock { $0.slots[key]?.entry }
    }

    private func shard(of key: SharedTableKey) -> Shard {
        shards[Int(HashMixer.combine(key.high ^ tableID, key.low) % UInt64(Self.shardCount))]
    }

    // MARK: Changes

    /// Replaces a key's entry with the closure's result, unless that is nil.
    ///
    /// The new entry wins regardless of clock skew.
    @discardableResult
    package func update(_ key: SharedTableKey, _ make: (SharedTableEntry?) -> SharedTableEntry?) -> SharedTableEntry? {
        let made = shard(of: key).contents.withLock { contents -> SharedTableEntry? in
            let present = contents.slots[key]?.entry
            guard var entry = make(present) else { return nil }
            entry.time = max(entry.time, (present?.time ?? 0) &+ 1)
            store(entry, at: key, in: &contents)
            return entry
        }
        guard let made else { return nil }
        // If the send queue is full, the change is not pushed. Peers fetch it later when they pull from this table.
        unsentRecords.withLock { if $0.count < 8_192 { $0.append(SharedTableRecord(key, made)) } }
        signalUpdate()
        return made
    }

    /// Wakes the consumer of ``updates``.
    package func signalUpdate() { updateContinuation.yield() }

    /// Merges records from another member or from a file.
    package func merge(_ records: [SharedTableRecord], now: UInt64) {
        for record in records where record.entry.expiry > now {
            shard(of: record.key).contents.withLock { contents in
                if let present = contents.slots[record.key], !record.entry.replaces(present.entry) { return }
                store(record.entry, at: record.key, in: &contents)
            }
        }
    }

    private func store(_ entry: SharedTableEntry, at key: SharedTableKey, in contents: inout Contents) {
        var entry = entry
        if entry.content == contents.lastContent {
            entry.content = contents.lastContent
        } else {
            contents.lastContent = entry.content
        }
        if contents.slots.count >= limits.entries || contents.bytes + entry.content.count > limits.bytes {
            Self.evict(in: &contents)
        }
        let slot = Slot(entry: entry, sequenceNumber: changeCount.add(1, ordering: .relaxed).newValue)
        contents.bytes +=
            entry.content.count - (contents.slots.updateValue(slot, forKey: key)?.entry.content.count ?? 0)
    }

    /// Evicts one eighth of a shard's entries, choosing those whose validity ends soonest.
    private static func evict(in contents: inout Contents) {
        let all = contents.slots.map {
            (key: $0.key, rank: $0.value.entry.end >> 1 | ($0.value.entry.isEvictedLast ? 1 << 63 : 0))
        }
        for (key, _) in all.sorted(by: { $0.rank < $1.rank }).prefix(all.count / 8 + 1) {
            contents.bytes -= contents.slots.removeValue(forKey: key)?.entry.content.count ?? 0
        }
    }

    /// Deletes expired entries.
    package func removeExpired(now: UInt64) {
        for shard in shards {
            shard.contents.withLock { contents in
                for key in contents.slots.compactMap({ $0.value.entry.expiry <= now ? $0.key : nil }) {
                    contents.bytes -= contents.slots.removeValue(forKey: key)?.entry.content.count ?? 0
                }
                if contents.slots.isEmpty { contents = Contents() }
            }
        }
    }

    // MARK: Bulk reads

    /// Removes and returns up to one page of unsent local changes.
    package func takeUnsentRecords() -> [SharedTableRecord] {
        unsentRecords.withLock { unsentRecords in
            let taken = Array(
                unsentRecords.prefix(Self.recordCount(fitting: unsentRecords.lazy.map(\.entry.content.count)))
            )
            unsentRecords.removeFirst(taken.count)
            if !unsentRecords.isEmpty { signalUpdate() }
            return taken
        }
    }

    /// The number of records with these content sizes that fit in a page, at least one.
    private static func recordCount(fitting sizes: some Sequence<Int>) -> Int {
        var (count, size) = (0, 0)
        for next in sizes {
            if size >= pageSize { break }
            (count, size) = (count + 1, size + recordSize + next)
        }
        return count
    }

    /// Returns the next page of entries written after the cursor's position, in write order.
    package func page(after cursor: SharedTableCursor) -> SharedTablePage {
        let (first, last) = (cursor.tableID == tableID ? cursor.lastSequenceNumber : 0, writeCount)
        var found: [(key: SharedTableKey, change: UInt64, size: Int)] = []
        for shard in shards where first < last {
            shard.contents.withLock { contents in
                for (key, slot) in contents.slots where slot.sequenceNumber > first && slot.sequenceNumber <= last {
                    found.append((key, slot.sequenceNumber, slot.entry.content.count))
                }
            }
        }
        found.sort { $0.change < $1.change }
        let taken = found.prefix(Self.recordCount(fitting: found.lazy.map(\.size)))
        var page = SharedTablePage(taken.compactMap { one in self[one.key].map { SharedTableRecord(one.key, $0) } })
        page.hasMore = taken.count < found.count
        page.cursor.tableID = tableID
        page.cursor.lastSequenceNumber = page.hasMore ? taken.last?.change ?? first : last
        return page
    }

    /// Passes all records to `body` in batches, without holding a lock.
    package func forEachBatch(_ body: ([SharedTableRecord]) -> Void) {
        for shard in shards where writeCount > 0 {
            body(shard.contents.withLock { $0.slots.map { SharedTableRecord($0.key, $0.value.entry) } })
        }
    }
}

/// The file format: a header line, then pages with a four-byte length prefix each.
extension SharedTable {
    private static let fileHeader = Array("apus entries 1\n".utf8)

    package var serializedFile: [UInt8] {
        var bytes = Self.fileHeader
        forEachBatch { records in
            let page = Packer.bytes(SharedTablePage(records))
            bytes += withUnsafeBytes(of: UInt32(page.count).bigEndian) { Array($0) }
            bytes += page
        }
        return bytes
    }

    /// Merges a file's entries.
    ///
    /// Returns false for an unknown format or a corrupt file, whose leading intact pages are still merged.
    package func read(file bytes: [UInt8], now: UInt64) -> Bool {
        guard bytes.starts(with: Self.fileHeader) else { return false }
        var rest = bytes.dropFirst(Self.fileHeader.count)
        while !rest.isEmpty {
            let length = rest.prefix(4).reduce(0) { $0 << 8 | Int($1) }
            guard length <= rest.count - 4,
                let page = Packer.value(SharedTablePage.self, in: Array(rest.dropFirst(4).prefix(length)))
            else { return false }
            merge(page.records, now: now)
            rest = rest.dropFirst(4 + length)
        }
        return true
    }
}
