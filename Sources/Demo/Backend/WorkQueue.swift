import NIOCore

/// Simulates a FIFO queue with a fixed number of workers.
struct WorkQueue {
    /// The time at which each worker becomes free.
    private var free: [NIODeadline]

    init(workers: Int) {
        free = Array(repeating: .uptimeNanoseconds(0), count: max(1, workers))
    }

    /// Enqueues a job of the given length, and returns the time until it completes.
    mutating func wait(for work: TimeAmount, now: NIODeadline) -> TimeAmount {
        var next = 0
        for index in free.indices where free[index] < free[next] { next = index }
        free[next] = max(free[next], now) + work
        return free[next] - now
    }
}
