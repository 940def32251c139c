import Synchronization

/// Persists a shared table by appending changes to its file, and rewriting the file when it has grown.
///
/// Only one thread at a time may call ``restore(now:)`` or ``save(compacting:now:)``.
package final class SharedTablePersister: Sendable {
    /// The minimum and maximum number of appended bytes that trigger compaction of the table's file.
    ///
    /// Between these bounds, the file is compacted when its size has doubled.
    private static let compactionThresholdBytes = (min: 64 << 10, max: 64 << 20)

    private struct State {
        /// The table's write count at the last successful save.
        var writeCountAtLastSave: UInt64 = 0
        /// The error of the last save, with the table's write count at that time.
        var failure: (count: UInt64, error: SharedTableFileError)?
        /// The file's size, or nil if there is no intact file to append to.
        var size: Int?
        var sizeAfterRewrite = 0
        var needsRepair = false
        var writeProtection: SharedTableFileError?
        var appendBackoff: TableWriteBackoff = TableWriteBackoff()
        var rewriteBackoff: TableWriteBackoff = TableWriteBackoff()
    }

    package let table: SharedTable
    private let file: any SharedTableFile
    private let state = Mutex(State())

    package init(_ table: SharedTable, file: any SharedTableFile) { (self.table, self.file) = (table, file) }

    package var fileSize: Int { state.withLock { $0.size ?? 0 } }

    package var hasAppendedSinceCompaction: Bool { state.withLock { $0.size ?? 0 > $0.sizeAfterRewrite } }

    /// Why the file of a durable table could not be loaded; such a file is never written.
    package var writeProtection: SharedTableFileError? { state.withLock { $0.writeProtection } }

    /// Loads the intact entries of the file into the empty table, and returns what is wrong with the file, if anything.
    package func restore(now: UInt64) -> SharedTableFileError? {
        do throws(SharedTableFileError) {
            guard let size = try file.size() else { return nil }
            var reader: TableFileReader = TableFileReader(size: size, read: file.read)
            let condition: SharedTable.FileCondition = try table.mergeEntries(from: &reader, now: now)
            if table.isDurable, condition == .otherVersion {
                throw SharedTableFileError("has the format of a later release")
            }
            if condition == .intact {
                state.withLock { $0 = State(writeCountAtLastSave: table.writeCount, size: size) }
                return nil
            }
            // Keep the corrupt file in place too, so that its intact entries survive a crash or a full disk until it is
            // rewritten.
            file.quarantineCorruptFile(keepingOriginal: true)
            state.withLock { $0.needsRepair = true }
            return SharedTableFileError("is corrupt or has an unknown format")
        } catch {
            if table.isDurable {
                state.withLock { $0.writeProtection = error }
            } else {
                file.quarantineCorruptFile(keepingOriginal: false)
            }
            return error
        }
    }

    /// Writes all unsaved changes, and returns the error if they remain unsaved.
    ///
    /// `compacting` also removes superseded and deleted entries from the file. `now` is a monotonic time.
    package func save(compacting: Bool = false, now: Duration) -> SharedTableFileError? {
        let count = table.writeCount
        var next = state.withLock { $0 }
        guard count != next.writeCountAtLastSave || next.needsRepair || compacting else { return nil }
        if let error = next.writeProtection {
            state.withLock { $0.failure = (count, error) }
            return error
        }
        // A durable table is large, so neither a restart nor its growth may cause a rewrite.
        if table.isDurable { next.sizeAfterRewrite = table.byteCount }
        next.failure = nil
        if let size = next.size, count != next.writeCountAtLastSave {
            let pages: AnyIterator<[UInt8]> = table.filePages(after: next.writeCountAtLastSave)
            do throws(SharedTableFileError) {
                let added: Int = try next.appendBackoff.attempt(pages, to: file, now: now) {
                    pages throws(SharedTableFileError) in try file.append(pages, expectedSize: size)
                }
                (next.writeCountAtLastSave, next.size) = (count, size + added)
                state.withLock { [next] in $0 = next }
            } catch {
                // A rewrite would need even more space. After other errors, it may still succeed.
                if error.isDiskFull {
                    next.failure = (count, error)
                    state.withLock { [next] in $0 = next }
                    return error
                }
            }
        }
        let allowance = min(
            max(next.sizeAfterRewrite, Self.compactionThresholdBytes.min),
            Self.compactionThresholdBytes.max
        )
        if compacting || count != next.writeCountAtLastSave || next.size ?? .max > next.sizeAfterRewrite + allowance {
            do throws(SharedTableFileError) {
                let size: Int = try next.rewriteBackoff.attempt(table.fileContents, to: file, now: now) {
                    pages throws(SharedTableFileError) in try file.replace(with: pages)
                }
                next = State(writeCountAtLastSave: count, size: size, sizeAfterRewrite: size)
            } catch {
                if count != next.writeCountAtLastSave { next.failure = (count, error) }
            }
        }
        state.withLock { [next] in $0 = next }
        return next.failure?.error
    }

    /// Reports whether the current entries for the records' keys are on disk.
    func diskWriteStatus(for records: [SharedTableRecord], now: UInt64) -> ReplicaDiskWriteStatus {
        let needed = records.lazy.map { self.table.sequenceNumber(of: $0.key) }.max() ?? 0
        return state.withLock { state in
            var receipt = ReplicaDiskWriteStatus()
            receipt.wallMilliseconds = now
            guard needed > state.writeCountAtLastSave else { return receipt }
            if let failure = state.failure, needed <= failure.count {
                receipt.error = failure.error.message
            } else {
                receipt.isWritePending = true
            }
            return receipt
        }
    }
}
