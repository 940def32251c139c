import Dispatch
import Glibc
import NIOConcurrencyHelpers
import NIOCore
import NIOEmbedded

/// An event loop that a test steps on its own thread.
///
/// Other threads may submit tasks.
final class HarnessEventLoop: EventLoop, @unchecked Sendable {
    private let inner = EmbeddedEventLoop()
    private let thread = pthread_self()
    private let arrived = NIOLockedValueBox<[@Sendable () -> Void]>([])

    var inEventLoop: Bool { pthread_equal(self.thread, pthread_self()) != 0 }

    func execute(_ task: @escaping @Sendable () -> Void) {
        if self.inEventLoop { self.inner.execute(task) } else { self.arrived.withLockedValue { $0.append(task) } }
    }

    func scheduleTask<T>(deadline: NIODeadline, _ task: @escaping @Sendable () throws -> T) -> Scheduled<T> {
        self.inner.scheduleTask(deadline: deadline, task)
    }

    func scheduleTask<T>(in time: TimeAmount, _ task: @escaping @Sendable () throws -> T) -> Scheduled<T> {
        self.inner.scheduleTask(in: time, task)
    }

    /// Runs all due tasks, except those submitted by other threads.
    func run() { self.inner.run() }

    /// Enqueues the tasks from other threads, and returns whether there were any.
    ///
    /// The test chooses when, to stay deterministic.
    @discardableResult
    func acceptCrossThreadTasks() -> Bool {
        let tasks = self.arrived.withLockedValue { $0.take() }
        for task in tasks { self.inner.execute(task) }
        return !tasks.isEmpty
    }

    /// Advances the clock and runs the tasks that become due.
    func advance(to nanoseconds: UInt64) { self.inner.advanceTime(to: .uptimeNanoseconds(nanoseconds)) }

    /// Discards all remaining tasks.
    func end() { try? self.inner.syncShutdownGracefully() }

    func shutdownGracefully(queue: DispatchQueue, _ callback: @escaping @Sendable ((any Error)?) -> Void) {
        queue.async { callback(nil) }
    }
}

/// Runs a node's async tasks on the test's thread, one step at a time.
final class HarnessExecutor: TaskExecutor {
    private let jobs = NIOLockedValueBox<[UnownedJob]>([])

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        self.jobs.withLockedValue { $0.append(job) }
    }

    /// Runs one task to its next `await`.
    ///
    /// Returns false if none is runnable.
    func step() -> Bool {
        guard let job = self.jobs.withLockedValue({ $0.isEmpty ? nil : $0.removeFirst() }) else { return false }
        job.runSynchronously(on: self.asUnownedTaskExecutor())
        return true
    }
}

extension [@Sendable () -> Void] {
    /// Removes and returns all elements.
    fileprivate mutating func take() -> Self {
        defer { self = [] }
        return self
    }
}
