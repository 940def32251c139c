/// The reason a table's file could not be read or written.
package struct SharedTableFileError: Error, Equatable {
    package var message: String
    package var isDiskFull: Bool

    package init(_ message: String, isDiskFull: Bool = false) {
        (self.message, self.isDiskFull) = (message, isDiskFull)
    }
}

/// The file that stores a shared table.
///
/// Calls may block. A write holds one page at a time, and is durable when it returns.
package protocol SharedTableFile: Sendable {
    /// The free space of the file's disk.
    var freeBytes: Int { get }

    /// Returns the size in bytes, or nil if the file does not exist.
    func size() throws(SharedTableFileError) -> Int?
    func read(_ range: Range<Int>) throws(SharedTableFileError) -> [UInt8]
    /// Replaces the contents atomically.
    func replace(with pages: some Sequence<[UInt8]>) throws(SharedTableFileError)
    /// Appends to the file, and fails unless the file has the expected size.
    func append(_ pages: some Sequence<[UInt8]>, expectedSize: Int) throws(SharedTableFileError)
    /// Preserves a corrupt table file under another name for inspection.
    func quarantineCorruptFile(keepingOriginal: Bool)
}
