import Base

/// Runs the tasks that prefer it on one thread, which lasts as long as the process.
final class SingleThreadExecutor: TaskExecutor {
    private let thread: BlockingQueue = BlockingQueue(maxThreads: 1, keepsThread: true)

    func enqueue(_ job: consuming ExecutorJob) {
        let job: UnownedJob = UnownedJob(job)
        let run: @Sendable () -> Void = { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
        // Until the thread can be started, the shared threads run the jobs.
        if !self.thread.submit(run) { Task.detached { run() } }
    }
}
