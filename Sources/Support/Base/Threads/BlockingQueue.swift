import Glibc
import Synchronization

/// Runs the blocking work for one resource, such as a disk, so that a slow resource cannot occupy the threads of another.
///
/// Threads start on demand and exit when idle. The semaphore is thread-safe, which makes the unchecked conformance sound.
package final class BlockingQueue: @unchecked Sendable {
    /// The queue is full, or has no thread and cannot start one.
    package struct Unavailable: Error, CustomStringConvertible {
        package init() {}

        package var description: String { "no thread is available" }
    }

    private struct State {
        var jobs: ArraySlice<@Sendable () -> Void> = []
        /// The number of jobs that are queued or running.
        var unfinishedJobCount = 0
        var threadCount = 0
    }

    private struct WeakReference {
        weak var queue: BlockingQueue?
    }

    /// The queue for files in `node.state_directory`.
    package static let stateDirectory: BlockingQueue = BlockingQueue(maxThreads: 16, keepsThread: true)
    /// The queue for long computations that wait for nothing, such as parsing a download.
    package static let computation: BlockingQueue = BlockingQueue(maxThreads: 4, keepsThread: true)

    package static let maxUnfinishedJobs = 16_384
    private static let threadIdleTimeoutSeconds = 10
    private static let queuesByResource = Mutex<[String: WeakReference]>([:])

    private let resource: String?
    private let maxThreads: Int
    private let keepsThread: Bool
    private let state = Mutex(State())
    /// A semaphore that counts the queued jobs.
    private let semaphore = UnsafeMutablePointer<sem_t>.allocate(capacity: 1)

    /// Returns the queue that all users of a resource share, even across reloads; `resource` is a path or a host name.
    package static func shared(for resource: String, maxThreads: Int = 16) -> BlockingQueue {
        self.queuesByResource.withLock { queues in
            let queue =
                queues[resource]?.queue ?? BlockingQueue(resource: resource, maxThreads: maxThreads, keepsThread: false)
            queues[resource] = WeakReference(queue: queue)
            return queue
        }
    }

    /// Creates a queue; with one thread, jobs run in order.
    ///
    /// With `keepsThread`, the last thread never exits, so the queue still works when the process can start no more.
    package convenience init(maxThreads: Int, keepsThread: Bool = false) {
        self.init(resource: nil, maxThreads: maxThreads, keepsThread: keepsThread)
    }

    private init(resource: String?, maxThreads: Int, keepsThread: Bool) {
        (self.resource, self.maxThreads, self.keepsThread) = (resource, maxThreads, keepsThread)
        sem_init(self.semaphore, 0, 0)
    }

    deinit {
        sem_destroy(self.semaphore)
        self.semaphore.deallocate()
        guard let resource else { return }
        // Unregister the resource unless a newer queue has replaced this one. Return the newer queue from the closure,
        // because releasing it there could run its deinit, which takes the same lock.
        _ = Self.queuesByResource.withLock { queues in
            let successor = queues[resource]?.queue
            if successor == nil { queues[resource] = nil }
            return successor
        }
    }

    var unfinishedJobCount: Int { self.state.withLock { $0.unfinishedJobCount } }
    package var isFull: Bool { self.unfinishedJobCount >= Self.maxUnfinishedJobs }

    /// Runs a job and returns its result.
    ///
    /// - Throws: The job's error, ``Unavailable``, or `CancellationError` if the task is already canceled.
    package func run<Value: Sendable>(_ job: @escaping @Sendable () throws -> Value) async throws -> Value {
        try Task.checkCancellation()
        return try await withCheckedThrowingContinuation { continuation in
            self.run(job) { continuation.resume(with: $0) }
        }
    }

    /// Runs a job and passes its result, or ``Unavailable``, to `completion` on any thread.
    package func run<Value>(
        _ job: @escaping @Sendable () throws -> Value,
        completion: @escaping @Sendable (Result<Value, any Error>) -> Void
    ) {
        let isQueued: Bool = self.enqueue(limit: Self.maxUnfinishedJobs) { completion(Result(catching: job)) }
        if !isQueued { completion(.failure(Unavailable())) }
    }

    /// Queues a job even if the queue is full, so the caller must limit its jobs.
    ///
    /// - Returns: False if the queue has no thread and cannot start one, in which case the job does not run.
    @discardableResult
    package func submit(_ job: @escaping @Sendable () -> Void) -> Bool { self.enqueue(limit: .max, job) }

    /// Starts a thread ahead of the first job, if the queue has none.
    package func startThread() { self.submit {} }

    private func enqueue(limit: Int, _ job: @escaping @Sendable () -> Void) -> Bool {
        let isQueued: Bool = self.state.withLock { state in
            if state.threadCount < min(state.unfinishedJobCount + 1, self.maxThreads),
                DetachedThread.start({ self.runJobs() }) == 0
            {
                state.threadCount += 1
            }
            guard state.threadCount > 0, state.unfinishedJobCount < limit else { return false }
            state.jobs.append(job)
            state.unfinishedJobCount += 1
            return true
        }
        if isQueued { sem_post(self.semaphore) }
        return isQueued
    }

    private func runJobs() {
        while true {
            var deadline = timespec(tv_sec: time(nil) + Self.threadIdleTimeoutSeconds, tv_nsec: 0)
            if sem_timedwait(self.semaphore, &deadline) == 0 {
                self.takeJob()()
                self.state.withLock { $0.unfinishedJobCount -= 1 }
            } else if self.retireThreadIfIdle() {
                return
            }
        }
    }

    private func takeJob() -> @Sendable () -> Void {
        self.state.withLock { state in
            let job = state.jobs[state.jobs.startIndex]
            // Overwrite the dequeued job, because an ArraySlice retains removed elements and the job may hold a file
            // open.
            state.jobs[state.jobs.startIndex] = {}
            state.jobs = state.jobs.dropFirst()
            return job
        }
    }

    private func retireThreadIfIdle() -> Bool {
        self.state.withLock { state in
            guard state.jobs.isEmpty, state.threadCount > 1 || !self.keepsThread else { return false }
            state.threadCount -= 1
            return true
        }
    }
}
