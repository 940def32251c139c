import Synchronization
import Testing

@testable import SharedTables

@Suite struct TableFileTests {
    private let file = MemoryTableFile()
    private let persister: SharedTablePersister

    init() { persister = SharedTablePersister(.durable(seed: 1), file: file) }

    private func add(_ numbers: Range<UInt64>, time: UInt64 = 1) {
        persister.table.merge(largeRecords(numbers, time: time, size: 30_000), now: 0)
    }

    private func load(_ file: MemoryTableFile) -> (count: UInt64, isIntact: Bool) {
        let persister = SharedTablePersister(.durable(seed: 2), file: file)
        let isIntact = persister.restore(now: 0) == nil
        return (persister.table.writeCount, isIntact)
    }

    @Test("no read or write holds more than a page of a large table")
    func pages() {
        add(0..<1_200)
        #expect(persister.save(now: .zero) == nil)
        add(1_200..<1_300)
        #expect(persister.save(now: .zero) == nil)
        #expect(load(file) == (1_300, true))
        #expect(file.current.rewrites == 1 && file.current.largestAccess < 1 << 20)
    }

    @Test("a page is encoded only when it is requested, and a key that changes meanwhile is not left out")
    func changesDuringSave() {
        add(0..<100)
        let contents = persister.table.fileContents
        var bytes = Array(contents.prefix(2).joined())
        add(0..<100, time: 2)
        bytes += contents.joined()
        let target = SharedTablePersister(.durable(seed: 2), file: MemoryTableFile(bytes))
        #expect(target.restore(now: 0) == nil)
        let times = largeRecords(0..<100).compactMap { target.table[$0.key]?.writtenAt }
        #expect(times.count == 100 && Set(times) == [1, 2])
    }

    @Test("a damaged length loses one page, and does not make the reader load the rest of the file")
    func damagedLength() throws {
        add(0..<200)
        var bytes = Array(persister.table.fileContents.joined())
        bytes["apus entries 1\n".count + 1] |= 0x40
        let damaged = MemoryTableFile(bytes)
        let (count, isIntact) = load(damaged)
        #expect(!isIntact && (180..<200).contains(count) && damaged.current.largestAccess < 1 << 20)
    }

    @Test("a page larger than the reader's window is loaded, as earlier releases wrote one for each shard")
    func largePage() {
        persister.table.merge(largeRecords(0..<1, size: 2 * TableFileReader.windowSize), now: 0)
        let bytes = Array(persister.table.fileContents.joined())
        #expect(load(MemoryTableFile(bytes)) == (1, true))
        let page = bytes.dropFirst(19).dropLast(12)
        let length = withUnsafeBytes(of: UInt32(page.count).bigEndian) { Array($0) }
        let withoutChecksum: [UInt8] = Array(bytes.prefix(15)) + length + Array(page)
        #expect(load(MemoryTableFile(withoutChecksum)) == (1, true))
    }

    @Test("on a full disk, only the append is retried")
    func fullDisk() {
        add(0..<100)
        #expect(persister.save(now: .zero) == nil)
        file.freeBytes = 0
        add(100..<101)
        for _ in 0..<3 { #expect(persister.save(compacting: true, now: .zero)?.isDiskFull == true) }
        #expect(persister.diskWriteStatus(for: largeRecords(100..<101), now: 1).error == "no space")
        file.freeBytes = 40_000
        #expect(persister.save(now: .zero) == nil)
        #expect(file.current.rewrites == 1 && load(file) == (101, true))
    }

    @Test("a large write that does not fit waits for more space or five minutes", arguments: [false, true])
    func postponement(isAppend: Bool) {
        if isAppend { #expect(persister.save(compacting: true, now: .zero) == nil) }
        file.freeBytes = 2 << 20
        add(0..<100)
        #expect(persister.save(now: .zero) != nil)
        let written = file.current.writtenBytes
        #expect(persister.save(now: .seconds(299)) != nil && file.current.writtenBytes == written)
        #expect(persister.save(now: .seconds(300)) != nil && file.current.writtenBytes > written)
        file.freeBytes = 4 << 20
        #expect(persister.save(now: .seconds(301)) == nil && load(file) == (100, true))
    }

    @Test("a compaction that does not fit is postponed, and changes are still saved")
    func postponedCompaction() {
        add(0..<100)
        #expect(persister.save(now: .zero) == nil)
        file.freeBytes = 2 << 20
        for number in 100..<103 as Range<UInt64> {
            add(number..<number + 1)
            #expect(persister.save(compacting: true, now: .zero) == nil)
        }
        #expect(file.current.rewrites == 2 && load(file) == (103, true))
    }

    @Test("a file that was deleted is written again")
    func deletedFile() {
        add(0..<2)
        #expect(persister.save(now: .zero) == nil)
        file.state.withLock { $0.bytes = nil }
        add(2..<3)
        #expect(persister.save(now: .zero) == nil && load(file) == (3, true))
    }
}
