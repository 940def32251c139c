import Glibc

/// Writes one destination's queue incrementally on a log thread.
final class LogWriter {
    /// The result of a write step, which tells the log thread when to run this writer again.
    enum Step {
        /// The log writer has nothing to write and waits for new lines.
        case idle
        /// This log writer has more to write, and continues after the other writers have run.
        case ready
        /// Wait until this descriptor is writable.
        case blocked(CInt)
        /// Retry writing at this monotonic time, in nanoseconds.
        case backingOff(UInt64)
        /// The file has turned out to be on another file system, whose thread must continue.
        case moved(dev_t)
        /// The writer has closed its destination.
        case finished
    }

    /// The maximum bytes that one log writer writes before yielding to the other writers.
    private static let maxBytesBeforeYielding = 1 << 20
    /// Nanoseconds until writing is tried again after a failure.
    private static let failureRetryNanoseconds: UInt64 = 250_000_000
    /// The retry delay in nanoseconds for a destination that is not ready and cannot be polled.
    private static let busyRetryNanoseconds: UInt64 = 10_000_000

    let queue: LogQueue
    /// The file system for which the writer's thread was chosen.
    var assignedDevice: dev_t?
    /// Whether the last step left nothing to do.
    private(set) var isIdle: Bool = false
    private let sink: any LogSink
    private let droppedLinesNotice: @Sendable (Int) -> [UInt8]
    /// The chunk of log lines being written; its first ``writtenBytesOfChunk`` bytes have been written.
    private var chunk: [UInt8] = []
    private var writtenBytesOfChunk = 0
    /// Whether a line feed must be written first, to terminate a partly written line.
    private var mustTerminatePartialLine = false
    private var hasFailed = false
    /// Whether the sink has given up its descriptor, and must be opened again before a write.
    private var isSinkReleased: Bool = false
    private var retryAtNanoseconds: UInt64 = 0

    /// Creates a writer that drains `queue` into `sink`; `droppedLinesNotice` builds the line that reports how many
    /// chunks of log lines were dropped.
    init(queue: LogQueue, sink: any LogSink, droppedLinesNotice: @escaping @Sendable (Int) -> [UInt8]) {
        self.queue = queue
        self.sink = sink
        self.droppedLinesNotice = droppedLinesNotice
    }

    /// Writes as much queued log output as the destination accepts; `now` is the current time in nanoseconds.
    func writePending(now: UInt64) -> Step {
        self.queue.setBusy(true)
        defer { self.queue.setBusy(false) }
        defer { if self.sink.releaseScarceDescriptor() { self.isSinkReleased = true } }
        self.isIdle = false
        if self.queue.takeReopenRequest() { self.reopen() }
        if self.queue.wasClosedWithoutFlushing { return self.closeSink() }
        guard now >= self.retryAtNanoseconds else { return .backingOff(self.retryAtNanoseconds) }
        if !self.queue.isOpen || self.hasFailed || self.isSinkReleased {
            do throws(LogDestinationError) {
                defer { self.queue.setIsNamedPipe(self.sink.isNamedPipe) }
                try self.sink.open()
            } catch {
                if error.errno == EINPROGRESS { return self.retrySoon(now: now) }
                return self.handleWriteFailure(error.description, now: now)
            }
            if !self.queue.isOpen { self.queue.recordOpened() }
            if self.hasFailed { self.recoverPartialLine() }
            self.isSinkReleased = false
        }
        if let device = self.sink.device, device != self.assignedDevice { return .moved(device) }
        var budget = Self.maxBytesBeforeYielding
        while budget > 0 {
            if self.writtenBytesOfChunk == self.chunk.count {
                switch self.queue.nextWriterStep() {
                case .write(let chunk): self.startChunk(chunk)
                case .reportGap(let count): self.startChunk(self.droppedLinesNotice(count))
                case .close: return self.closeSink()
                case .idle:
                    self.startChunk([])
                    self.isIdle = true
                    return .idle
                }
            }
            switch self.writeNextBytes() {
            case .wrote(let count):
                budget -= max(1, count)
            case .full(let descriptor): return .blocked(descriptor)
            case .busy: return self.retrySoon(now: now)
            case .rejected:
                self.queue.recordDroppedChunk(unwrittenBytes: self.unwrittenByteCount)
                self.startChunk([])
            case .failed(let code):
                return self.handleWriteFailure(
                    LogDestinationError(failedOperation: self.sink.writeErrorPrefix, errno: code).description,
                    now: now
                )
            }
        }
        return .ready
    }

    private var unwrittenByteCount: Int { self.chunk.count - self.writtenBytesOfChunk }

    private func startChunk(_ chunk: [UInt8]) {
        self.chunk = chunk
        self.writtenBytesOfChunk = 0
    }

    private func retrySoon(now: UInt64) -> Step {
        self.retryAtNanoseconds = now + Self.busyRetryNanoseconds
        return .backingOff(self.retryAtNanoseconds)
    }

    private func closeSink() -> Step {
        self.startChunk([])
        self.sink.close()
        return .finished
    }

    private func writeNextBytes() -> LogWriteResult {
        if self.mustTerminatePartialLine {
            let result = withUnsafeBytes(of: UInt8(ascii: "\n")) { self.sink.write($0) }
            guard case .wrote(1) = result else { return result }
            self.mustTerminatePartialLine = false
        }
        let result = self.chunk.withUnsafeBytes { bytes in
            self.sink.write(UnsafeRawBufferPointer(rebasing: bytes[self.writtenBytesOfChunk...]))
        }
        if case .wrote(let count) = result {
            self.writtenBytesOfChunk += count
            if count > 0 { self.queue.recordProgress(unwrittenBytes: self.unwrittenByteCount) }
        }
        return result
    }

    // MARK: Failures

    private func handleWriteFailure(_ errorMessage: String, now: UInt64) -> Step {
        self.hasFailed = true
        self.retryAtNanoseconds = now + Self.failureRetryNanoseconds
        self.queue.recordFailure(errorMessage, unwrittenBytes: self.unwrittenByteCount)
        // If the log is closing, drop the unwritten lines instead of scheduling a retry.
        guard !self.queue.isClosing else {
            self.queue.close(discardingPending: true)
            return self.closeSink()
        }
        return .backingOff(self.retryAtNanoseconds)
    }

    /// Decides how to continue a partly written chunk after a failure.
    private func recoverPartialLine() {
        self.hasFailed = false
        let lineStart = self.chunk[..<self.writtenBytesOfChunk].lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
        guard lineStart < self.writtenBytesOfChunk else { return }
        switch self.sink.partialLineRecovery() {
        case .rest: return
        case .rewrite: break
        case .rewriteOnNewLine: self.mustTerminatePartialLine = true
        }
        self.writtenBytesOfChunk = lineStart
    }

    private func reopen() {
        guard self.queue.isOpen else {
            self.retryAtNanoseconds = 0
            return
        }
        do throws(LogDestinationError) {
            let isDifferentFile = try self.sink.reopen()
            self.queue.clearReopenFailure()
            self.queue.setIsNamedPipe(self.sink.isNamedPipe)
            guard isDifferentFile else { return }
            // Rewrite a partly written line in full to the new file.
            self.writtenBytesOfChunk =
                self.chunk[..<self.writtenBytesOfChunk].lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
            self.mustTerminatePartialLine = false
            self.hasFailed = false
            self.retryAtNanoseconds = 0
            self.queue.recordOpened()
        } catch {
            self.queue.recordReopenFailure("\(error); still writing to the previous file")
        }
    }
}
