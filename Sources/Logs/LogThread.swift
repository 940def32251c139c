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

    /// A writer that is being passed to the thread, and is used only there from then on.
    private struct PendingWriter: @unchecked Sendable {
        let writer: LogWriter
    }

    /// An eventfd that wakes the thread.
    private let bell: CInt
    private let isAsleep = Atomic(false)
    private let arrivals = Mutex<[PendingWriter]>([])

    private init() {
        self.bell = clinux_eventfd(0, O_CLOEXEC | O_NONBLOCK)
        precondition(self.bell >= 0, "cannot create log eventfd: \(String(cString: strerror(errno)))")
        let status = DetachedThread.start { self.run() }
        precondition(status == 0, "cannot start log thread: \(String(cString: strerror(status)))")
    }

    /// Adds a destination to the thread.
    func add(_ writer: sending LogWriter) {
        let arrival = PendingWriter(writer: writer)
        self.arrivals.withLock { $0.append(arrival) }
        self.wake()
    }

    /// Wakes the thread, since there is something to do.
    func wake() {
        guard self.isAsleep.exchange(false, ordering: .sequentiallyConsistent) else { return }
        var one: UInt64 = 1
        _ = write(self.bell, &one, MemoryLayout<UInt64>.size)
    }

    // MARK: On the thread

    private func run() {
        var writers: [LogWriter] = []
        while true {
            // Set before the queues are checked, so that text which is added after the check wakes the thread.
            self.isAsleep.store(true, ordering: .sequentiallyConsistent)
            writers += self.arrivals.withLock { arrivals in
                defer { arrivals = [] }
                return arrivals
            }.map(\.writer)
            let now = Self.now
            var waits = [pollfd(fd: self.bell, events: Int16(POLLIN), revents: 0)]
            var pauseEnd: UInt64?
            var hasMore = false
            writers.removeAll { writer in
                switch writer.advance(now: now) {
                case .rests: break
                case .goesOn: hasMore = true
                case .awaits(let descriptor):
                    waits.append(pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0))
                case .pauses(let end): pauseEnd = min(end, pauseEnd ?? end)
                case .isOver: return true
                }
                return false
            }
            guard !hasMore else { continue }
            // Rounded up: otherwise the loop would spin during the last millisecond.
            let pause = pauseEnd.map { CInt(clamping: ($0 - min($0, now)) / 1_000_000 + 1) } ?? -1
            _ = poll(&waits, nfds_t(waits.count), pause)
            var rung: UInt64 = 0
            if waits[0].revents != 0 { _ = read(self.bell, &rung, MemoryLayout<UInt64>.size) }
        }
    }

    /// Nanoseconds of the monotonic clock.
    private static var now: UInt64 {
        var time = timespec()
        clock_gettime(CLOCK_MONOTONIC, &time)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }
}
