import SharedTables

/// A file in memory whose disk can fill up or lose power.
///
/// The simulation runs in a single task, so its types need no locks.
final class SimulatedTableFile: SharedTableFile, @unchecked Sendable {
    var bytes: [UInt8]?
    var isFull = false
    /// The number of writes until the one that a power failure interrupts, and the percentage of it that is stored.
    var powerFailure: (writes: Int, percent: Int)?
    var hasLostPower = false

    var freeBytes: Int { isFull ? 0 : 1 << 30 }

    func size() -> Int? { bytes?.count }

    func read(_ range: Range<Int>) -> [UInt8] { Array(bytes?[range] ?? []) }

    func replace(with pages: some Sequence<[UInt8]>) throws(SharedTableFileError) {
        let bytes = Array(pages.joined())
        try write { percent in if percent > 50 { self.bytes = bytes } }
    }

    func append(_ pages: some Sequence<[UInt8]>, expectedSize: Int) throws(SharedTableFileError) {
        let bytes = Array(pages.joined())
        guard self.bytes?.count == expectedSize else { throw SharedTableFileError("unexpected size") }
        try write { percent in self.bytes? += bytes.prefix(bytes.count * percent / 100) }
    }

    func quarantineCorruptFile(keepingOriginal: Bool) { if !keepingOriginal { bytes = nil } }

    private func write(_ store: (_ percent: Int) -> Void) throws(SharedTableFileError) {
        guard !isFull, !hasLostPower else { throw SharedTableFileError("disk failure", isDiskFull: isFull) }
        powerFailure?.writes -= 1
        guard let failure = powerFailure, failure.writes == 0 else { return store(100) }
        store(failure.percent)
        (powerFailure, hasLostPower) = (nil, true)
        throw SharedTableFileError("power failure")
    }
}
