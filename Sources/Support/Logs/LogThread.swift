import Base
import CLinux
import Glibc
import Synchronization

/// The single thread that writes all logs, so that neither a slow disk nor a hanging reader ever blocks another thread.
///
/// The thread never waits for a reader: text that one destination has no room for stays queued, while the others are served. Only
/// a disk can block this thread itself.
final class LogThread: Sendable {
    static let shared = LogThread()

    /// Transfers a non-Sendable `LogWriter` to the log thread, which then owns it.
    private struct PendingWriter: @unchecked Sendable {
        let writer: LogWriter
    }

    /// An eventfd that wakes the thread.
    private let wakeupFD: CInt
    private let isAsleep = Atomic(false)
    private let pendingWriters = Mutex<[PendingWriter]>([])

    private init() {
        self.wakeupFD = clinux_eventfd(0, O_CLOEXEC | O_NONBLOCK)
        precondition(self.wakeupFD >= 0, "cannot create log eventfd: \(String(cString: strerror(errno)))")
        let status = DetachedThread.start { self.run() }
        precondition(status == 0, "cannot start log thread: \(String(cString: strerror(status)))")
    }

    /// Hands a log writer over to the log thread.
    func add(_ writer: sending LogWriter) {
        let pending = PendingWriter(writer: writer)
        self.pendingWriters.withLock { $0.append(pending) }
        self.wake()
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
            // Rounded up: otherwise the loop would spin during the last millisecond.
            let timeout = retryAt.map { CInt(clamping: ($0 - min($0, now)) / 1_000_000 + 1) } ?? -1
            _ = poll(&waits, nfds_t(waits.count), timeout)
            var wakeups: UInt64 = 0
            if waits[0].revents != 0 { _ = read(self.wakeupFD, &wakeups, MemoryLayout<UInt64>.size) }
        }
    }

    /// The current monotonic time in nanoseconds.
    private static var monotonicNanoseconds: UInt64 {
        var time = timespec()
        clock_gettime(CLOCK_MONOTONIC, &time)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }
}
