import NIOPosix

/// Runs the tasks that prefer it on one thread, which lasts as long as the process.
final class SingleThreadExecutor: TaskExecutor {
    private let thread: NIOThreadPool = NIOThreadPool(numberOfThreads: 1)

    init() { self.thread.start() }

    func enqueue(_ job: consuming ExecutorJob) {
        let job: UnownedJob = UnownedJob(job)
        self.thread.submit { _ in job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
