import Base
import CLinux
import Glibc
import Synchronization

/// A thread that writes logs, so that neither a slow disk nor a hanging reader ever blocks another thread.
///
/// The thread never waits for a reader: text that one destination has no room for stays queued, while the others are served. Only
/// a disk can block it, so each file has its own thread, and all other destinations share one.
final class LogThread: Sendable {
    static let shared: LogThread = {
        guard let thread = LogThread(file: nil), thread.start() else {
            preconditionFailure("cannot start the log thread: no thread or descriptor is available")
        }
        return thread
    }()

    /// The running threads of files, by path.
    private static let threadsByFile: Mutex<[String: LogThread]> = Mutex([:])

    /// Transfers a non-Sendable `LogWriter` to the log thread, which then owns it.
    private struct PendingWriter: @unchecked Sendable {
        let writer: LogWriter
    }

    /// The path of the file that this thread writes until its last writer has finished; nil for the shared thread.
    private let file: String?
    /// An eventfd that wakes the thread.
    private let wakeupFD: CInt
    private let isAsleep = Atomic(false)
    private let pendingWriters = Mutex<[PendingWriter]>([])

    private init?(file: String?) {
        let descriptor: CInt = clinux_eventfd(0, O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { return nil }
        (self.file, self.wakeupFD) = (file, descriptor)
    }

    deinit { close(self.wakeupFD) }

    private func start() -> Bool { DetachedThread.start { self.run() } == 0 }

    /// Hands a writer over to the thread of its file, and returns that thread.
    ///
    /// The shared thread takes the writer if `file` is nil or no thread can be started.
    static func add(_ writer: sending LogWriter, file: String?) -> LogThread {
        // Start the shared thread with the first output, since a reload may need it when no thread can be started.
        let (pending, shared) = (PendingWriter(writer: writer), self.shared)
        let thread: LogThread = self.threadsByFile.withLock { threads in
            if let file, threads[file] == nil, let new = LogThread(file: file), new.start() { threads[file] = new }
            let thread: LogThread = file.flatMap { threads[$0] } ?? shared
            thread.pendingWriters.withLock { $0.append(pending) }
            return thread
        }
        thread.wake()
        return thread
    }

    /// Wakes the log thread, so that it checks its queues.
    func wake() {
        guard self.isAsleep.exchange(false, ordering: .sequentiallyConsistent) else { return }
        var one: UInt64 = 1
        _ = write(self.wakeupFD, &one, MemoryLayout<UInt64>.size)
    }

    // MARK: On the thread

    private func run() {
        var writers: [LogWriter] = []
        while true {
            // Set the flag before checking the queues, so that a line queued after the check wakes the thread.
            self.isAsleep.store(true, ordering: .sequentiallyConsistent)
            writers += self.pendingWriters.withLock { pendingWriters in
                defer { pendingWriters = [] }
                return pendingWriters
            }.map(\.writer)
            let now = Self.monotonicNanoseconds
            var waits = [pollfd(fd: self.wakeupFD, events: Int16(POLLIN), revents: 0)]
            var retryAt: UInt64?
            var hasMore = false
            writers.removeAll { writer in
                switch writer.writePending(now: now) {
                case .idle: break
                case .ready: hasMore = true
                case .blocked(let descriptor):
                    waits.append(pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0))
                case .backingOff(let end): retryAt = min(end, retryAt ?? end)
                case .finished: return true
                }
                return false
            }
            guard !hasMore else { continue }
            if writers.isEmpty, self.unregisterIfUnused() { return }
            // Rounded up: otherwise the loop would spin during the last millisecond.
            let timeout = retryAt.map { CInt(clamping: ($0 - min($0, now)) / 1_000_000 + 1) } ?? -1
            _ = poll(&waits, nfds_t(waits.count), timeout)
            var wakeups: UInt64 = 0
            if waits[0].revents != 0 { _ = read(self.wakeupFD, &wakeups, MemoryLayout<UInt64>.size) }
        }
    }

    /// Returns whether the thread may exit, because it belongs to a file and can get no further writer.
    private func unregisterIfUnused() -> Bool {
        guard let file = self.file else { return false }
        return Self.threadsByFile.withLock { threads in
            guard self.pendingWriters.withLock({ $0.isEmpty }) else { return false }
            threads[file] = nil
            return true
        }
    }

    /// The current monotonic time in nanoseconds.
    private static var monotonicNanoseconds: UInt64 {
        var time = timespec()
        clock_gettime(CLOCK_MONOTONIC, &time)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }
}
