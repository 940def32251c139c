import SharedTables
import Synchronization

/// A table's file on a disk of a given capacity, which records how it is accessed.
final class MemoryTableFile: SharedTableFile {
    struct State {
        var bytes: [UInt8]?
        var capacity = 1 << 30
        var rewrites = 0
        /// The bytes of all writes, including failed ones.
        var writtenBytes = 0
        var largestAccess = 0
        var isQuarantined = false
    }

    let state: Mutex<State>
    private let isReadable: Bool

    init(_ bytes: [UInt8]? = nil, isReadable: Bool = true) {
        self.state = Mutex(State(bytes: bytes))
        self.isReadable = isReadable
    }

    var current: State { state.withLock { $0 } }

    var freeBytes: Int {
        get { state.withLock { $0.capacity - ($0.bytes?.count ?? 0) } }
        set { state.withLock { $0.capacity = ($0.bytes?.count ?? 0) + newValue } }
    }

    func size() throws(SharedTableFileError) -> Int? {
        guard isReadable else { throw SharedTableFileError("cannot be read") }
        return current.bytes?.count
    }

    func read(_ range: Range<Int>) -> [UInt8] {
        state.withLock { state in
            state.largestAccess = max(state.largestAccess, range.count)
            return Array(state.bytes?[range] ?? [])
        }
    }

    func replace(with pages: some Sequence<[UInt8]>) throws(SharedTableFileError) {
        state.withLock { $0.rewrites += 1 }
        let bytes = try write(pages)
        state.withLock { $0.bytes = bytes }
    }

    func append(_ pages: some Sequence<[UInt8]>, expectedSize: Int) throws(SharedTableFileError) {
        guard current.bytes?.count == expectedSize else { throw SharedTableFileError("unexpected size") }
        let bytes = try write(pages)
        state.withLock { $0.bytes? += bytes }
    }

    func quarantineCorruptFile(keepingOriginal: Bool) { state.withLock { $0.isQuarantined = true } }

    private func write(_ pages: some Sequence<[UInt8]>) throws(SharedTableFileError) -> [UInt8] {
        var bytes: [UInt8] = []
        for page in pages {
            state.withLock { state in
                state.writtenBytes += page.count
                state.largestAccess = max(state.largestAccess, page.count)
            }
            bytes += page
            guard bytes.count <= freeBytes else { throw SharedTableFileError("no space", isDiskFull: true) }
        }
        return bytes
    }
}

/// Returns records of the size of a certificate.
func largeRecords(_ numbers: Range<UInt64>, time: UInt64 = 1, size: Int = 3_000) -> [SharedTableRecord] {
    numbers.map { number in
        var entry = SharedTableEntry(writtenAt: time, validUntil: 100, retainedUntil: 1_000)
        entry.content = Array(repeating: UInt8(number % 200 + 1), count: size)
        return SharedTableRecord(SharedTableKey(high: 0, low: number, kind: 0), entry)
    }
}
