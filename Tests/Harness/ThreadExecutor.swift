import Base

/// Runs every job on a thread of its own, so that tests may block on sockets without blocking the node under test.
final class ThreadExecutor: TaskExecutor {
    static let shared = ThreadExecutor()

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        startThread { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}

/// Runs `body` on a new detached thread.
func startThread(_ body: @escaping @Sendable () -> Void) {
    let status = DetachedThread.start(body)
    precondition(status == 0, "no thread: \(status)")
}

/// Limits how many nodes run concurrently, so that short timeouts stay meaningful on small machines.
actor TestNodeSemaphore {
    static let nodes = TestNodeSemaphore(permits: 6)

    private var permits: Int
    private var waiting: [CheckedContinuation<Void, Never>] = []

    init(permits: Int) { self.permits = permits }

    func enter() async {
        if permits > 0 {
            permits -= 1
        } else {
            await withCheckedContinuation { waiting.append($0) }
        }
    }

    func leave() {
        if waiting.isEmpty { permits += 1 } else { waiting.removeFirst().resume() }
    }
}
