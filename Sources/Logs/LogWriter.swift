/// Writes one destination's queue incrementally on the shared log thread.
final class LogWriter {
    /// The result of a write step, which tells the log thread when to run this writer again.
    enum Step {
        /// Wait for new log lines.
        case idle
        /// Continue after the other writers have run.
        case ready
        /// Wait until this descriptor is writable.
        case blocked(CInt)
        /// Retry at this time, in nanoseconds.
        case backingOff(UInt64)
        /// The writer has closed its destination.
        case finished
    }

    /// The most bytes written in one step, before the other writers have their turn.
    private static let bytesPerStep = 1 << 20
    /// Nanoseconds until writing is tried again after a failure.
    private static let failureRetryDelay: UInt64 = 250_000_000
    /// The retry delay in nanoseconds for a full destination that cannot be polled for writability.
    private static let busyRetryDelay: UInt64 = 10_000_000

    private let queue: LogQueue
    private let sink: any LogSink
    private let droppedLinesNotice: @Sendable (Int) -> [UInt8]
    /// The chunk being written, of which ``writtenByteCount`` bytes are done.
    private var chunk: [UInt8] = []
    private var writtenByteCount = 0
    /// Whether a line feed must be written first, to terminate a partly written line.
    private var needsLineEnd = false
    private var hasFailed = false
    private var retryAt: UInt64 = 0

    /// `droppedLinesNotice` builds the line that reports a number of dropped chunks.
    init(queue: LogQueue, sink: any LogSink, droppedLinesNotice: @escaping @Sendable (Int) -> [UInt8]) {
        self.queue = queue
        self.sink = sink
        self.droppedLinesNotice = droppedLinesNotice
    }

    /// Writes as much as is possible now; `now` is the time in nanoseconds.
    func advance(now: UInt64) -> Step {
        if self.queue.takeReopenRequest() { self.reopen() }
        if self.queue.isAborted { return self.end() }
        guard now >= self.retryAt else { return .backingOff(self.retryAt) }
        if !self.queue.isOpen || self.hasFailed {
            do throws(LogFailure) {
                try self.sink.open()
            } catch {
                return self.fail(error.description, now: now)
            }
            if !self.queue.isOpen { self.queue.recordOpened() }
            if self.hasFailed { self.recoverPartialLine() }
        }
        var budget = Self.bytesPerStep
        while budget > 0 {
            if self.writtenByteCount == self.chunk.count {
                switch self.queue.next() {
                case .write(let chunk): self.startChunk(chunk)
                case .reportGap(let count): self.startChunk(self.droppedLinesNotice(count))
                case .close: return self.end()
                case .idle: return .idle
                }
            }
            switch self.writeSome() {
            case .wrote(let count):
                budget -= max(1, count)
            case .full(let descriptor): return .blocked(descriptor)
            case .busy:
                self.retryAt = now + Self.busyRetryDelay
                return .backingOff(self.retryAt)
            case .rejected:
                self.queue.recordDroppedChunk(unwritten: self.unwrittenByteCount)
                self.startChunk([])
            case .failed(let code):
                return self.fail(LogFailure(subject: self.sink.writeErrorPrefix, errno: code).description, now: now)
            }
        }
        return .ready
    }

    private var unwrittenByteCount: Int { self.chunk.count - self.writtenByteCount }

    private func startChunk(_ chunk: [UInt8]) {
        self.chunk = chunk
        self.writtenByteCount = 0
    }

    private func end() -> Step {
        self.startChunk([])
        self.sink.close()
        return .finished
    }

    private func writeSome() -> LogWriteResult {
        if self.needsLineEnd {
            let result = withUnsafeBytes(of: UInt8(ascii: "\n")) { self.sink.write($0) }
            guard case .wrote(1) = result else { return result }
            self.needsLineEnd = false
        }
        let result = self.chunk.withUnsafeBytes { bytes in
            self.sink.write(UnsafeRawBufferPointer(rebasing: bytes[self.writtenByteCount...]))
        }
        if case .wrote(let count) = result {
            self.writtenByteCount += count
            if count > 0 { self.queue.recordProgress(unwritten: self.unwrittenByteCount) }
        }
        return result
    }

    // MARK: Failures

    private func fail(_ errorMessage: String, now: UInt64) -> Step {
        self.hasFailed = true
        self.retryAt = now + Self.failureRetryDelay
        self.queue.recordFailure(errorMessage, unwritten: self.unwrittenByteCount)
        // If the log is closing, drop the unwritten lines instead of scheduling a retry.
        guard !self.queue.isClosing else {
            self.queue.end(dropsRest: true)
            return self.end()
        }
        return .backingOff(self.retryAt)
    }

    /// Decides how to continue a partly written chunk after a failure.
    private func recoverPartialLine() {
        self.hasFailed = false
        let lineStart = self.chunk[..<self.writtenByteCount].lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
        guard lineStart < self.writtenByteCount else { return }
        switch self.sink.partialLineRecovery() {
        case .rest: return
        case .rewrite: break
        case .rewriteOnNewLine: self.needsLineEnd = true
        }
        self.writtenByteCount = lineStart
    }

    private func reopen() {
        guard self.queue.isOpen else {
            self.retryAt = 0
            return
        }
        do throws(LogFailure) {
            try self.sink.reopen()
            // Rewrite a partly written line in full to the new file.
            self.writtenByteCount =
                self.chunk[..<self.writtenByteCount].lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
            self.needsLineEnd = false
            self.hasFailed = false
            self.retryAt = 0
            self.queue.recordOpened()
        } catch {
            self.queue.reopenFailed("\(error); still writing to the previous file")
        }
    }
}
