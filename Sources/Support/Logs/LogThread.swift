import Base
import CLinux
import Glibc
import Synchronization

/// A thread that writes logs, so that neither a slow disk nor a hanging reader ever blocks another thread.
///
/// The thread never waits for a reader: text that one destination has no room for stays queued, while the others are served. Only
/// a disk can block it, so each file system has its own thread, and all other destinations share one.
final class LogThread: Sendable {
    static let shared: LogThread = {
        guard let thread = LogThread(device: nil), thread.start() else {
            preconditionFailure("cannot start the log thread: no thread or descriptor is available")
        }
        return thread
    }()

    /// The maximum number of threads for file systems, of which a host may have one for each site.
    private static let maxThreads: Int = 64
    /// The running threads of file systems.
    private static let threadsByDevice: Mutex<[dev_t: LogThread]> = Mutex([:])

    /// Transfers a non-Sendable `LogWriter` to the thread that then owns it.
    private struct PendingWriter: @unchecked Sendable {
        let writer: LogWriter
    }

    /// The file system that this thread writes to until its last writer has finished; nil for the shared thread.
    private let device: dev_t?
    /// An eventfd that wakes the thread.
    private let wakeupFD: CInt
    private let isAsleep = Atomic(false)
    private let pendingWriters = Mutex<[PendingWriter]>([])

    private init?(device: dev_t?) {
        let descriptor: CInt = clinux_eventfd(0, O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { return nil }
        (self.device, self.wakeupFD) = (device, descriptor)
    }

    deinit { close(self.wakeupFD) }

    private func start() -> Bool { DetachedThread.start { self.run() } == 0 }

    /// Hands a writer over to the thread of the file system that holds `file`, or to the shared thread if that is nil.
    static func add(_ writer: sending LogWriter, file: String?, mounts: MountTable) {
        // Start the shared thread with the first output, since a reload may need it when no thread can be started.
        _ = self.shared
        guard let file else { return self.add(writer, device: nil) }
        let pending: PendingWriter = PendingWriter(writer: writer)
        pending.writer.queue.setBusy(true)
        // The lookup follows links and may block, so a hung file server must not delay that of a local file.
        BlockingQueue.shared(for: "logs on \(mounts.type(at: file))").run {
            var status: stat = stat()
            return MountTable.ancestors(of: file).contains { stat($0, &status) == 0 } ? status.st_dev : 0
        } completion: { (device: Result<dev_t, any Error>) in
            pending.writer.queue.setBusy(false)
            self.add(pending.writer, device: try? device.get())
        }
    }

    /// Hands a writer over to the thread of a file system, or to the shared thread if no thread can be started.
    static func add(_ writer: LogWriter, device: dev_t?) {
        writer.assignedDevice = device
        let (pending, queue) = (PendingWriter(writer: writer), writer.queue)
        self.threadsByDevice.withLock { threads in
            let thread: LogThread = device.flatMap { self.thread(for: $0, in: &threads) } ?? self.shared
            queue.setThread(thread)
            thread.pendingWriters.withLock { $0.append(pending) }
        }
        queue.wakeWriter()
    }

    private static func thread(for device: dev_t, in threads: inout [dev_t: LogThread]) -> LogThread? {
        if let running = threads[device] { return running }
        guard threads.count < self.maxThreads else {
            return threads[threads.keys.sorted()[Int(device) % threads.count]]
        }
        guard let new = LogThread(device: device), new.start() else { return nil }
        threads[device] = new
        return new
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
                guard writer.queue.takeWakeup() || !writer.isIdle else { return false }
                switch writer.writePending(now: now) {
                case .idle: break
                case .moved(let device):
                    Self.add(writer, device: device)
                    return true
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

    /// Returns whether the thread may exit, because it belongs to a file system and can get no further writer.
    private func unregisterIfUnused() -> Bool {
        guard let device = self.device else { return false }
        return Self.threadsByDevice.withLock { threads in
            guard self.pendingWriters.withLock({ $0.isEmpty }) else { return false }
            threads[device] = nil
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
