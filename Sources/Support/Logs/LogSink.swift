import Glibc

/// A destination that the log thread writes to without ever waiting for a reader.
protocol LogSink: AnyObject {
    /// Writes as many bytes as possible without blocking; the write may be partial.
    func write(_ bytes: UnsafeRawBufferPointer) -> LogWriteResult

    /// Opens the destination if it is not open.
    ///
    /// Throws ``LogDestinationError`` when that fails, or with `EINPROGRESS` if the caller should try again soon.
    func open() throws(LogDestinationError)

    /// Reopens the log file at its original path after rotation; destinations without a file stay open.
    ///
    /// - Returns: Whether the sink now writes to a different file.
    /// - Throws: ``LogDestinationError`` if the file cannot be opened; the previous file then stays in use.
    func reopen() throws(LogDestinationError) -> Bool

    /// How to continue a line of which only the beginning was written before a failure.
    func partialLineRecovery() -> PartialLineRecovery

    /// Closes the file descriptor, unless it was inherited.
    func close()

    /// Closes the file until the next ``open()`` if too many logs are open, and returns whether it did.
    func releaseScarceDescriptor() -> Bool

    /// The file system of the regular file that was last opened, if any.
    var device: dev_t? { get }

    /// The prefix of the error message for a failed write.
    var writeErrorPrefix: String { get }

    /// Whether the last attempt to open the destination found a named pipe.
    var isNamedPipe: Bool { get }
}

extension LogSink {
    func releaseScarceDescriptor() -> Bool { false }
    var device: dev_t? { nil }
    var writeErrorPrefix: String { "cannot write" }
    var isNamedPipe: Bool { false }
}

enum LogWriteResult: Equatable {
    /// This many bytes were written.
    case wrote(Int)
    /// The destination is full; poll(2) reports when this descriptor has room again.
    case full(CInt)
    /// The destination is full and cannot be polled for writability, so retry after a delay.
    case busy
    /// Writing failed with this `errno`.
    case failed(CInt)
    /// The destination rejected this chunk of log lines; later chunks may still succeed.
    case rejected
}

/// How to recover a log line that was only partly written before a failure.
enum PartialLineRecovery: Equatable {
    case rest
    /// Write the whole line again.
    case rewrite
    /// Write a line break and then the whole line again.
    case rewriteOnNewLine
}

/// Why a log cannot be written.
package struct LogDestinationError: Error, CustomStringConvertible, Equatable {
    /// What failed, such as `cannot open /var/log/access.log`.
    package var failedOperation: String
    /// The errno value; 0 if the failure has no system error.
    package var errno: CInt

    /// The log message: what failed, followed by the system's error message.
    package var description: String {
        self.errno == 0 ? self.failedOperation : "\(self.failedOperation): \(String(cString: strerror(self.errno)))"
    }
}
