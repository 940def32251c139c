import Glibc

/// A destination for log lines, which all threads can use: writing never blocks.
package final class LogOutput: Sendable {
    package enum Destination: Sendable, Equatable {
        /// A file to append to; created with mode 0640 if it does not exist.
        case file(String)
        /// A descriptor that the process was started with, such as standard output.
        case descriptor(CInt)
        /// The path of the systemd journal's socket.
        ///
        /// Each write must be one log message.
        case journal(String)
        /// A syslog server, which receives one message per line.
        ///
        /// If `hasSeverities` is true, each line starts with a severity prefix such as `<4>`.
        case syslog(SyslogServer, hasSeverities: Bool = false)

        /// The path of the destination if a disk may block it.
        fileprivate var file: String? {
            switch self {
            case .file(let path): return path
            case .descriptor(let descriptor):
                var status: stat = stat()
                let isFile: Bool = fstat(descriptor, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
                return isFile ? "/dev/fd/\(descriptor)" : nil
            case .journal, .syslog: return nil
            }
        }
    }

    /// The time without progress after which ``close()`` and ``flush()`` stop waiting.
    private static let stallTimeout = Duration.seconds(2)
    /// The time after which ``close()`` and ``flush()`` stop waiting while writes fail.
    ///
    /// It is long enough for journald to restart.
    private static let flushTimeoutAfterError = Duration.milliseconds(500)
    /// The longest wait for queued log lines to be written at shutdown, or for the log destination to open.
    private static let closeTimeout = Duration.seconds(5)

    private let queue: LogQueue

    /// Creates an output, which opens its destination as soon as possible.
    ///
    /// - Parameters:
    ///   - destination: Where to write.
    ///   - maxBytes: The queue size, beyond which the oldest lines are dropped.
    ///   - counts: The counters for dropped output.
    ///   - memory: A budget that may keep the queue smaller than `maxBytes`.
    ///   - mounts: The mount table, which outputs that are created together can share.
    ///   - droppedLinesNotice: Builds a line that reports the number of dropped chunks, or nil for none.
    package init(
        _ destination: Destination,
        maxBytes: Int,
        counts: LogLossCounters,
        memory: (any LogMemoryShare)? = nil,
        mounts: MountTable = MountTable(),
        droppedLinesNotice: (@Sendable (Int) -> [UInt8])? = nil
    ) {
        self.queue = LogQueue(
            maxBytes: maxBytes,
            reportsDroppedLines: droppedLinesNotice != nil,
            lossCounters: counts,
            memory: memory
        )
        let sink: any LogSink =
            switch destination {
            case .file(let path): FileDescriptorLogSink(path: path)
            case .descriptor(let descriptor): FileDescriptorLogSink(inherited: descriptor)
            case .journal(let path): JournalSink(path: path)
            case .syslog(let server, let hasSeverities): SyslogSink(server, hasSeverities: hasSeverities)
            }
        let writer = LogWriter(queue: self.queue, sink: sink, droppedLinesNotice: droppedLinesNotice ?? { _ in [] })
        LogThread.add(writer, file: destination.file, mounts: mounts)
    }

    deinit { self.finish(discardingPending: false) }

    /// Accepts no more lines, and closes the destination once the queued lines are written or discarded.
    func finish(discardingPending: Bool) {
        self.queue.close(discardingPending: discardingPending)
        self.queue.wakeWriter()
    }

    /// Queues one or more whole lines.
    package func write(_ lines: [UInt8]) {
        self.queue.append(lines)
        self.queue.wakeWriter()
    }

    /// Changes the queue size.
    package func resize(maxBytes: Int) { self.queue.resize(maxBytes: maxBytes) }

    /// Drops the oldest lines that the memory budget has no room for.
    package func trim() { self.queue.trim() }

    /// Drops the queued lines, but accepts further ones.
    func dropPending() { self.queue.dropPending() }

    /// Whether the destination has turned out to be a named pipe, which only its thread can check without blocking.
    package var isNamedPipe: Bool { self.queue.isNamedPipe }

    /// The number of queued log bytes that have not been written yet.
    package var unwrittenBytes: Int { self.queue.unwrittenBytes }

    /// The current error from opening or writing the log destination, if any.
    package var errorMessage: String? {
        self.queue.isHung(at: .now) ? "the disk does not respond" : self.queue.errorMessage ?? self.queue.reopenError
    }

    /// Returns whether lines were dropped since the last call.
    package func takeHasDropped() -> Bool { self.queue.takeHasDropped() }

    /// Asynchronously reopens the log file at its original path after log rotation.
    package func reopen() {
        self.queue.requestReopen()
        self.queue.wakeWriter()
    }

    /// Waits until the destination opens or fails to.
    ///
    /// - Returns: An error message, or nil on success.
    package func waitForOpenReturningError() async -> String? {
        let end = ContinuousClock.now + Self.closeTimeout
        while true {
            if self.queue.isOpen { return nil }
            if let errorMessage = self.queue.errorMessage { return errorMessage }
            guard ContinuousClock.now < end else { return "timed out after \(Self.closeTimeout)" }
            await Self.sleepBriefly()
        }
    }

    /// Waits until all queued lines are written, giving up if the destination stalls.
    ///
    /// - Returns: Whether all lines were written.
    @discardableResult
    package func flush() async -> Bool {
        let begin = ContinuousClock.now
        var (left, progress) = (Int.max, begin)
        while true {
            let unwritten = self.queue.unwrittenBytes
            guard unwritten > 0 else { return true }
            let now = ContinuousClock.now
            if unwritten < left { (left, progress) = (unwritten, now) }
            let timeout = self.queue.errorMessage == nil ? Self.stallTimeout : Self.flushTimeoutAfterError
            guard now - progress < timeout, now - begin < Self.closeTimeout else { return false }
            await Self.sleepBriefly()
        }
    }

    /// Writes the queued lines and closes the destination; later lines are dropped and counted.
    package func close() async {
        await self.flush()
        self.finish(discardingPending: true)
    }

    /// Sleeps briefly even if the task is cancelled, which it usually is when logs are flushed at shutdown.
    private static func sleepBriefly() async {
        await Task { try? await Task.sleep(for: .milliseconds(2)) }.value
    }
}
