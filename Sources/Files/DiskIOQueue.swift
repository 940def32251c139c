import Base
import Glibc
import Synchronization

/// Runs the blocking disk I/O of one served directory, so that a hung disk cannot occupy the threads of other disks.
///
/// Threads start on demand and exit when idle. The semaphore is thread-safe, which makes the unchecked conformance sound.
package final class DiskIOQueue: @unchecked Sendable {
    private struct State {
        var jobs: ArraySlice<@Sendable () -> Void> = []
        /// The number of jobs that are queued or running.
        var unfinishedJobCount = 0
        var threadCount = 0
    }

    private struct WeakReference {
        weak var queue: DiskIOQueue?
    }

    static let maxThreads = 16
    static let maxUnfinishedJobs = 16_384
    private static let threadIdleTimeoutSeconds = 10
    private static let queuesByDirectory = Mutex<[String: WeakReference]>([:])

    private let directory: String
    private let state = Mutex(State())
    /// A semaphore that counts the queued jobs.
    private let semaphore = UnsafeMutablePointer<sem_t>.allocate(capacity: 1)

    /// Returns a directory's queue, which all routes share and which survives reloads.
    static func shared(for directory: String) -> DiskIOQueue {
        self.queuesByDirectory.withLock { queues in
            let queue = queues[directory]?.queue ?? DiskIOQueue(directory: directory)
            queues[directory] = WeakReference(queue: queue)
            return queue
        }
    }

    private init(directory: String) {
        self.directory = directory
        sem_init(self.semaphore, 0, 0)
    }

    deinit {
        sem_destroy(self.semaphore)
        self.semaphore.deallocate()
        // Unregister the directory unless a newer queue has replaced this one. Return the newer queue from the closure,
        // because releasing it there could run its deinit, which takes the same lock.
        _ = Self.queuesByDirectory.withLock { [directory] queues in
            let successor = queues[directory]?.queue
            if successor == nil { queues[directory] = nil }
            return successor
        }
    }

    /// Whether the disk I/O queue is too long to accept new file lookups.
    ///
    /// Jobs for open files need no such check, because the number of open files is limited.
    var isFull: Bool { self.state.withLock { $0.unfinishedJobCount >= Self.maxUnfinishedJobs } }

    /// Runs a job on one of the queue's threads.
    package func submit(_ job: @escaping @Sendable () -> Void) {
        self.state.withLock { state in
            state.jobs.append(job)
            state.unfinishedJobCount += 1
            // If no thread can be started, the next submission tries again.
            if state.threadCount < min(state.unfinishedJobCount, Self.maxThreads),
                DetachedThread.start({ self.runJobs() }) == 0
            {
                state.threadCount += 1
            }
        }
        sem_post(self.semaphore)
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
            if state.jobs.isEmpty { state.threadCount -= 1 }
            return state.jobs.isEmpty
        }
    }
}
