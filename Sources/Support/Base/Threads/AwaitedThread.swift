import Glibc
import Synchronization

/// The thread that a liveness check is waiting for, which the crash handler reports when a watchdog sends SIGABRT.
package enum AwaitedThread {
    private static let thread: Atomic<UInt> = Atomic(0)

    /// The thread's `pthread_t`, or 0 if none is awaited.
    ///
    /// A signal handler may read this, except as its first use.
    package static var current: UInt {
        get { self.thread.load(ordering: .relaxed) }
        set { self.thread.store(newValue, ordering: .relaxed) }
    }

    /// Unblocks SIGABRT on the calling thread, and returns its `pthread_t`.
    package static func acceptAbort() -> UInt {
        var signals: sigset_t = sigset_t()
        sigemptyset(&signals)
        sigaddset(&signals, SIGABRT)
        pthread_sigmask(SIG_UNBLOCK, &signals, nil)
        return pthread_self()
    }
}
