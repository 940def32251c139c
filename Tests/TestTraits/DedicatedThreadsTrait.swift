import Base
import Dispatch
import Glibc
package import Testing

/// Runs tests that block or compute for a second or more on dedicated threads.
///
/// The cooperative pool has one thread per core, which other tests' servers need.
package struct DedicatedThreadsTrait: SuiteTrait, TestTrait, TestScoping {
    /// The trait for tests that wait for a process or a socket.
    package static let blocking = DedicatedThreadsTrait(executor: LimitedThreadExecutor(limit: 1_000))
    /// The trait for tests that compute, which run at most one per core to leave CPU time for servers.
    package static let cpuBound = DedicatedThreadsTrait(
        executor: LimitedThreadExecutor(limit: max(1, sysconf(CInt(_SC_NPROCESSORS_ONLN))))
    )

    private let executor: LimitedThreadExecutor

    /// The trait applies to each test of a suite.
    package var isRecursive: Bool { true }

    /// Runs a test case on the trait's threads.
    package func provideScope(
        for test: Test,
        testCase: Test.Case?,
        performing function: @Sendable () async throws -> Void
    ) async throws {
        try await withTaskExecutorPreference(self.executor) { try await function() }
    }
}

/// Runs a limited number of jobs at a time, each on a new thread.
///
/// A concurrent dispatch queue would share its threads with the cooperative pool.
private final class LimitedThreadExecutor: TaskExecutor {
    private let permits: DispatchSemaphore

    init(limit: Int) { self.permits = DispatchSemaphore(value: limit) }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        let status = DetachedThread.start {
            Self.unblockFaultSignals()
            self.permits.wait()
            job.runSynchronously(on: self.asUnownedTaskExecutor())
            self.permits.signal()
        }
        precondition(status == 0, "no thread: \(status)")
    }

    /// Lets a crashing test print its backtrace and seed, as it does on the cooperative pool.
    private static func unblockFaultSignals() {
        var signals = sigset_t()
        sigemptyset(&signals)
        for number in [SIGILL, SIGTRAP, SIGFPE, SIGBUS, SIGSEGV, SIGSYS, SIGPIPE] { sigaddset(&signals, number) }
        pthread_sigmask(SIG_UNBLOCK, &signals, nil)
    }
}
