import Base
import Testing

@testable import SharedTables

@Suite struct SharedTableTests {
    private func table(entries: Int = 100_000, seed: UInt64 = 1) -> SharedTable {
        SharedTable(entries: entries, bytes: 64 << 20, seed: seed)
    }

    private func key(_ number: Int) -> SharedTableKey { SharedTableKey(high: 0, low: UInt64(number), kind: 1) }

    private func entry(time: UInt64 = 1, end: UInt64 = 100) -> SharedTableEntry {
        SharedTableEntry(writtenAt: time, validUntil: end, retainedUntil: 1_000)
    }

    private func records(of table: SharedTable) -> [SharedTableKey: SharedTableEntry] {
        var all: [SharedTableKey: SharedTableEntry] = [:]
        table.forEachBatch { for record in $0 { all[record.key] = record.entry } }
        return all
    }

    /// Copies all new records through their wire encoding and returns the number of pages.
    @discardableResult
    private func copy(from source: SharedTable, to target: SharedTable, _ cursor: inout SharedTableCursor) throws -> Int
    {
        for count in 1... {
            let page = try #require(
                BinaryPacker.decode(SharedTablePage.self, in: BinaryPacker.encode(source.page(after: cursor)))
            )
            target.merge(page.records, now: 0)
            cursor = page.cursor
            if !page.hasMore { return count }
        }
        return 0
    }

    @Test("an update replaces the previous entry even if its clock is behind")
    func slowClock() {
        let (fast, slow) = (table(), table())
        fast.update(key(1)) { _ in entry(time: 500) }
        slow.merge(fast.takeUnsentRecords(), now: 0)
        slow.update(key(1)) { _ in entry(time: 2, end: 2) }
        fast.merge(slow.takeUnsentRecords(), now: 0)
        #expect(fast[key(1)]?.validUntil == 2)
    }

    @Test(
        "members that miss updates converge by pulling changes in a ring",
        arguments: 1...20 as ClosedRange<UInt64>
    )
    func ring(seed: UInt64) throws {
        var random = FastRandomGenerator(seed: seed)
        let tables = (1...4).map { table(seed: $0) }
        var cursors = tables.map { _ in SharedTableCursor() }
        for _ in 0..<300 {
            let own = tables[Int.random(in: 0..<4, using: &random)]
            let newEntry = entry(time: .random(in: 1...5, using: &random), end: .random(in: 1...99, using: &random))
            own.update(key(.random(in: 0..<40, using: &random))) { _ in newEntry }
            let news = own.takeUnsentRecords()
            for other in tables where Bool.random(using: &random) { other.merge(news, now: 0) }
        }
        for step in 0..<16 { try copy(from: tables[(step + 1) % 4], to: tables[step % 4], &cursors[step % 4]) }
        #expect(tables.allSatisfy { records(of: $0) == records(of: tables[0]) })
    }

    @Test("a large table is read in pages, and from the start after a restart")
    func pages() throws {
        let (source, target) = (table(), table(seed: 2))
        for number in 0..<30_000 { source.update(key(number)) { _ in entry() } }
        var cursor = SharedTableCursor()
        #expect(try copy(from: source, to: target, &cursor) == 3)
        #expect(records(of: target).count == 30_000 && source.page(after: cursor).records.isEmpty)
        let restarted = table(seed: 3)
        restarted.update(key(40_000)) { _ in entry() }
        #expect(restarted.page(after: cursor).records.count == 1)
    }

    @Test("pages miss no key while keys are rewritten and expire")
    func pagesDuringChanges() throws {
        let (source, target) = (SharedTable(quota: SharedTableQuota(capacity: 20_000), seed: 1), table(seed: 2))
        func write(_ numbers: Range<Int>, until end: UInt64) {
            source.merge(numbers.map { .init(key($0), .init(writtenAt: 1, validUntil: 0, retainedUntil: end)) }, now: 0)
        }
        write(0..<9_000, until: 10)
        var cursor = source.page(after: SharedTableCursor()).cursor
        write(2_000..<8_000, until: 20)
        source.removeExpired(now: 10)
        #expect(try copy(from: source, to: target, &cursor) == 2)
        #expect(Set(records(of: target).keys) == Set((2_000..<8_000).map(key)))
    }

    @Test("a quota rejects new keys, and leaves room for other groups and members")
    func quota() {
        let quota = SharedTableQuota(capacity: 100)
        let table = SharedTable(quota: quota, seed: 1)
        func fill(_ group: UInt64, limit: Int) -> Int {
            (0..<200).count {
                table.update(.init(high: group, low: $0, kind: 0), groupLimit: limit) { _ in entry() } != nil
            }
        }
        #expect([fill(1, limit: 500), fill(2, limit: 5), fill(1, limit: 500)] == [80, 5, 80])
        table.merge((0..<200).map { SharedTableRecord(key($0), entry()) }, now: 0)
        #expect([0, 1, 2].map(quota.count) == [15, 80, 5])
        table.removeExpired(now: 1_000)
        #expect(fill(3, limit: 500) == 80)
    }

    @Test("a full table evicts the entries that end first, and protected ones last")
    func full() {
        let table = table(entries: 640)
        var precious = entry(end: 1)
        precious.isManual = true
        table.update(key(0)) { _ in precious }
        for number in 1...5_000 { table.update(key(number)) { _ in entry(end: UInt64(number)) } }
        #expect((400...640).contains(records(of: table).count))
        #expect(table[key(0)] != nil && table[key(1)] == nil && table[key(5_000)] != nil)
        table.removeExpired(now: 1_000)
        #expect(records(of: table).isEmpty)
    }

    @Test("automatic entries evict no manual entry, even from a table that manual entries fill")
    func fullOfManualEntries() {
        let table = table(entries: 640)
        var manual = entry(end: 1)
        manual.isManual = true
        for number in 0..<2_000 { table.update(key(number)) { _ in manual } }
        let before = records(of: table)
        for number in 2_000...5_000 { table.update(key(number)) { _ in entry() } }
        #expect(records(of: table).filter(\.value.isManual) == before)
        #expect(before.count <= 640 && records(of: table).count <= 750 && table[key(5_000)] != nil)
    }

    @Test("merging is commutative, associative and idempotent, also through tables")
    func mergeLaws() {
        var random = FastRandomGenerator(seed: 1)
        func small() -> UInt64 { .random(in: 1...3, using: &random) }
        func randomEntry() -> SharedTableEntry {
            var entry = SharedTableEntry(writtenAt: small(), validUntil: small(), retainedUntil: small())
            (entry.isManual, entry.inlineValue, entry.content) = (small() == 1, UInt32(small() / 2), [UInt8(small())])
            return entry
        }
        func randomValue() -> SharedTableValue { SharedTableValue(randomEntry()).merging(randomEntry()) }
        for _ in 0..<2_000 {
            let (a, b, c) = (randomValue(), randomValue(), randomValue())
            #expect(a.merging(b) == b.merging(a))
            #expect(a.merging(b).merging(c) == a.merging(b.merging(c)))
            #expect(a.merging(a) == a)
            let (table, entries) = (table(), [a, b, c, a].flatMap(\.entries).shuffled(using: &random))
            table.merge(entries.map { SharedTableRecord(key(1), $0) }, now: 0)
            #expect(table.value(for: key(1)) == a.merging(b).merging(c))
        }
    }

    @Test("a changed byte in a file loses at most one page, is reported if it does, and invents no entry")
    func damagedFile() {
        let source = table()
        var bytes = Array(source.fileContents.joined())
        for number in 0..<4 {
            source.update(key(number)) { _ in entry() }
            bytes += source.filePages(after: UInt64(number)).joined()
        }
        // Bytes 13 and 14 hold the format version.
        for offset in bytes.indices where !(13...14).contains(offset) {
            var (damaged, target) = (bytes, table())
            damaged[offset] ^= 4
            let isIntact = target.mergeEntries(fromFile: damaged, now: 0)
            #expect(records(of: target).count >= (isIntact ? 4 : 3))
            #expect(records(of: target).allSatisfy { source[$0.key] == $0.value })
        }
        #expect(
            !table().mergeEntries(fromFile: bytes + [0, 0, 0, 0], now: 0) && !table().mergeEntries(fromFile: [], now: 0)
        )
    }

    @Test("a file round-trips all entries, and corruption is detected")
    func file() {
        let source = table()
        var full = entry()
        (full.content, full.inlineValue, full.isManual) = ([0, 255], 7, true)
        for number in 0..<100 { source.update(key(number)) { _ in full } }
        let (bytes, target) = (Array(source.fileContents.joined()), table(seed: 2))
        #expect(target.mergeEntries(fromFile: bytes, now: 0) && records(of: target) == records(of: source))
        #expect(
            !table().mergeEntries(fromFile: bytes.dropLast(), now: 0)
                && !table().mergeEntries(fromFile: Array("apus entries 2\n".utf8), now: 0)
        )
    }
}

extension SharedTable {
    /// Merges a file's entries, and returns whether the file is intact.
    fileprivate func mergeEntries(fromFile bytes: [UInt8], now: UInt64) -> Bool {
        SharedTablePersister(self, file: MemoryTableFile(bytes)).restore(now: now) == nil
    }
}
