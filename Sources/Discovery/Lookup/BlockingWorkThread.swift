import Base
import Dispatch
import Synchronization

/// A thread for blocking work, which must stay off Swift's cooperative thread pool.
///
/// Idle threads are reused, because hundreds of files may be checked twice a second.
final class BlockingWorkThread: Sendable {
    /// How long an idle thread waits for more work before it ends.
    private static let idleTimeout = DispatchTimeInterval.seconds(2)
    /// The idle threads, with the most recently used one last.
    private static let idleThreads = Mutex<[BlockingWorkThread]>([])

    private let wakeup = DispatchSemaphore(value: 0)
    private let pendingWork = Mutex<(@Sendable () -> Void)?>(nil)

    private init() {}

    /// Runs the work on an idle or new thread.
    ///
    /// - Returns: False if no thread is available, in which case the work does not run.
    static func tryStart(_ work: @escaping @Sendable () -> Void) -> Bool {
        let known = idleThreads.withLock { $0.popLast() }
        let thread = known ?? BlockingWorkThread()
        thread.pendingWork.withLock { $0 = work }
        thread.wakeup.signal()
        return known != nil || DetachedThread.start { thread.run() } == 0
    }

    private func run() {
        while let work = waitForWork() {
            work()
            Self.idleThreads.withLock { $0.append(self) }
        }
    }

    /// Blocks until work is assigned.
    ///
    /// Returns nil after the idle timeout.
    private func waitForWork() -> (@Sendable () -> Void)? {
        if wakeup.wait(timeout: .now() + Self.idleTimeout) == .timedOut {
            let isForgotten = Self.idleThreads.withLock { idleThreads in
                let index = idleThreads.firstIndex { $0 === self }
                if let index { idleThreads.remove(at: index) }
                return index != nil
            }
            if isForgotten { return nil }
            // A caller has just taken this thread from the idle list and is about to assign work.
            wakeup.wait()
        }
        return pendingWork.withLock { pendingWork in
            defer { pendingWork = nil }
            return pendingWork
        }
    }
}
