import NIOCore

/// Simulates a FIFO queue with a fixed number of workers.
struct SimulatedWorkQueue {
    /// The time at which each worker becomes free.
    private var workerFreeTimes: [NIODeadline]

    init(workers: Int) {
        workerFreeTimes = Array(repeating: .uptimeNanoseconds(0), count: max(1, workers))
    }

    /// Enqueues a job of the given length, and returns the time until it completes.
    mutating func enqueue(serviceTime: TimeAmount, now: NIODeadline) -> TimeAmount {
        var next = 0
        for index in workerFreeTimes.indices where workerFreeTimes[index] < workerFreeTimes[next] { next = index }
        workerFreeTimes[next] = max(workerFreeTimes[next], now) + serviceTime
        return workerFreeTimes[next] - now
    }
}
