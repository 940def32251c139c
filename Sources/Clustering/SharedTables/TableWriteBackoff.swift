/// Postpones a large write that has failed, because each attempt would fill the disk again and hinder other files' saves.
struct TableWriteBackoff {
    /// A write that fails within this many bytes is cheap, and is not postponed.
    static let minWastedBytes: Int = 1 << 20
    /// The longest delay, which applies if the free space does not grow, as with a user's quota.
    static let maxDelay: Duration = .seconds(300)

    private var failure: (error: SharedTableFileError, time: Duration, freeBytes: Int)?

    /// Passes the pages to `write`, and returns their size; while the write is postponed, throws its last error.
    mutating func attempt(
        _ pages: AnyIterator<[UInt8]>,
        to file: any SharedTableFile,
        now: Duration,
        _ write: (AnyIterator<[UInt8]>) throws(SharedTableFileError) -> Void
    ) throws(SharedTableFileError) -> Int {
        if let failure, now - failure.time < Self.maxDelay, file.freeBytes - failure.freeBytes < Self.minWastedBytes {
            throw failure.error
        }
        failure = nil
        var size: Int = 0
        let counted: AnyIterator<[UInt8]> = AnyIterator {
            let page: [UInt8]? = pages.next()
            size += page?.count ?? 0
            return page
        }
        do throws(SharedTableFileError) {
            try write(counted)
            return size
        } catch {
            if size > Self.minWastedBytes { failure = (error, now, file.freeBytes) }
            throw error
        }
    }
}
