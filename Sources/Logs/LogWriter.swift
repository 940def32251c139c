/// Writes one destination's queue incrementally on the shared log thread.
final class LogWriter {
    /// When the writer can continue.
    enum Step {
        /// Wait for new log lines.
        case rests
        /// Continue after the other writers have run.
        case goesOn
        /// Wait until this descriptor is writable.
        case awaits(CInt)
        /// Retry at this time, in nanoseconds.
        case pauses(UInt64)
        /// The writer has closed its destination.
        case isOver
    }

    /// The most bytes written in one step, before the other writers have their turn.
    private static let turnBytes = 1 << 20
    /// Nanoseconds until writing is tried again after a failure.
    private static let failurePause: UInt64 = 250_000_000
    /// Nanoseconds until writing is tried again for a full destination that does not report when it has room.
    private static let busyPause: UInt64 = 10_000_000

    private let queue: LogQueue
    private let sink: any LogSink
    private let gapNotice: @Sendable (Int) -> [UInt8]
    /// The chunk being written, of which ``written`` bytes are done.
    private var piece: [UInt8] = []
    private var written = 0
    /// Whether a line feed must be written before the rest.
    private var needsLineEnd = false
    private var hasFailed = false
    private var pauseEnd: UInt64 = 0

    /// `gapNotice` builds the line that reports a number of dropped chunks.
    init(queue: LogQueue, sink: any LogSink, gapNotice: @escaping @Sendable (Int) -> [UInt8]) {
        self.queue = queue
        self.sink = sink
        self.gapNotice = gapNotice
    }

    /// Writes as much as is possible now; `now` is the time in nanoseconds.
    func advance(now: UInt64) -> Step {
        if self.queue.takeReopen() { self.reopen() }
        if self.queue.isGivenUp { return self.end() }
        guard now >= self.pauseEnd else { return .pauses(self.pauseEnd) }
        if !self.queue.isOpen || self.hasFailed {
            do throws(LogFailure) {
                try self.sink.open()
            } catch {
                return self.fail(error.description, now: now)
            }
            if !self.queue.isOpen { self.queue.opened() }
            if self.hasFailed { self.resume() }
        }
        var budget = Self.turnBytes
        while budget > 0 {
            if self.written == self.piece.count {
                switch self.queue.next() {
                case .write(let piece): self.begin(piece)
                case .tellGap(let count): self.begin(self.gapNotice(count))
                case .close: return self.end()
                case .rest: return .rests
                }
            }
            switch self.writeSome() {
            case .wrote(let count):
                budget -= max(1, count)
            case .full(let descriptor): return .awaits(descriptor)
            case .busy:
                self.pauseEnd = now + Self.busyPause
                return .pauses(self.pauseEnd)
            case .refused:
                self.queue.droppedPiece(unwritten: self.unwritten)
                self.begin([])
            case .failed(let code):
                return self.fail(LogFailure(subject: self.sink.failureSubject, errno: code).description, now: now)
            }
        }
        return .goesOn
    }

    private var unwritten: Int { self.piece.count - self.written }

    private func begin(_ piece: [UInt8]) {
        self.piece = piece
        self.written = 0
    }

    private func end() -> Step {
        self.begin([])
        self.sink.close()
        return .isOver
    }

    private func writeSome() -> LogWriteResult {
        if self.needsLineEnd {
            let result = withUnsafeBytes(of: UInt8(ascii: "\n")) { self.sink.write($0) }
            guard case .wrote(1) = result else { return result }
            self.needsLineEnd = false
        }
        let result = self.piece.withUnsafeBytes { bytes in
            self.sink.write(UnsafeRawBufferPointer(rebasing: bytes[self.written...]))
        }
        if case .wrote(let count) = result {
            self.written += count
            if count > 0 { self.queue.progressed(unwritten: self.unwritten) }
        }
        return result
    }

    // MARK: Failures

    private func fail(_ trouble: String, now: UInt64) -> Step {
        self.hasFailed = true
        self.pauseEnd = now + Self.failurePause
        self.queue.failed(trouble, unwritten: self.unwritten)
        // An output that is being closed gives up at once, since it would not be tried again.
        guard !self.queue.isEnding else {
            self.queue.end(dropsRest: true)
            return self.end()
        }
        return .pauses(self.pauseEnd)
    }

    /// Decides how to continue a partly written chunk after a failure.
    private func resume() {
        self.hasFailed = false
        let lineStart = self.piece[..<self.written].lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
        guard lineStart < self.written else { return }
        switch self.sink.continuation() {
        case .rest: return
        case .again: break
        case .againBelow: self.needsLineEnd = true
        }
        self.written = lineStart
    }

    private func reopen() {
        guard self.queue.isOpen else {
            self.pauseEnd = 0
            return
        }
        do throws(LogFailure) {
            try self.sink.reopen()
            // Rewrite a partly written line in full to the new file.
            self.written = self.piece[..<self.written].lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
            self.needsLineEnd = false
            self.hasFailed = false
            self.pauseEnd = 0
            self.queue.opened()
        } catch {
            self.queue.keptFormerFile("\(error); still writing to the previous file")
        }
    }
}
