import Synchronization
import Testing

@testable import SharedTables

@Suite struct DurableTableTests {
    @Test("an entry is deleted only when both clocks have passed its end")
    func deletion() {
        let table = SharedTable.durable(seed: 1)
        table.merge(largeRecords(0..<1), now: 5_000)
        #expect(!table.removeExpired(now: 5_000) && table.byteCount > 0)
        table.confirmTime(5_000)
        #expect(!table.removeExpired(now: 999) && table.removeExpired(now: 1_000))
    }

    @Test("pages of large entries are full, and miss none")
    func pages() {
        let table = SharedTable.durable(seed: 1)
        table.merge(largeRecords(0..<2_000), now: 0)
        var (page, keys, count) = (SharedTablePage(), Set<SharedTableKey>(), 0)
        repeat {
            page = table.page(after: page.cursor)
            keys.formUnion(page.records.map(\.key))
            count += 1
        } while page.hasMore
        #expect(keys.count == 2_000 && count <= 13)
    }

    @Test("the file is rewritten once it has doubled, and not after a restart")
    func compaction() {
        let file = MemoryTableFile()
        for time in 1...3 as ClosedRange<UInt64> {
            let persister = SharedTablePersister(.durable(seed: time), file: file)
            #expect(persister.restore(now: 0) == nil)
            persister.table.merge(largeRecords(0..<(time == 1 ? 100 : 60), time: time), now: 0)
            #expect(persister.save(now: .zero) == nil)
            #expect(file.state.withLock { $0.rewrites } == (time == 3 ? 2 : 1))
        }
    }

    @Test("an unreadable or newer file stays as it is", arguments: [true, false])
    func protection(isReadable: Bool) {
        let bytes = Array("apus entries 2\nnew".utf8)
        let file = MemoryTableFile(bytes, isReadable: isReadable)
        let persister = SharedTablePersister(.durable(seed: 1), file: file)
        #expect(persister.restore(now: 0) != nil && persister.writeProtection != nil)
        persister.table.merge(largeRecords(0..<1), now: 0)
        #expect(
            persister.save(now: .zero) != nil
                && persister.diskWriteStatus(for: largeRecords(0..<1), now: 1).error != nil
        )
        #expect(file.state.withLock { $0.bytes == bytes && !$0.isQuarantined })
    }
}
