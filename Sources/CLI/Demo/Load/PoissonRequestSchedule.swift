import Base
import Glibc
import NIOCore

/// Generates request start times as a seeded Poisson process.
struct PoissonRequestSchedule {
    private let requestsPerSecond: Int
    private var random: SeededRandomGenerator
    /// The number of requests left in the current batch, or nil for continuous traffic.
    private var remainingRequestsInBatch: Int?
    private var nextArrivalTime: NIODeadline

    init(requestsPerSecond: Int, count: Int?, seed: Int, start: NIODeadline) {
        self.requestsPerSecond = requestsPerSecond
        random = SeededRandomGenerator(seed: UInt64(truncatingIfNeeded: seed))
        remainingRequestsInBatch = count
        nextArrivalTime = start
    }

    /// When the next request is due, or nil after the last request of a batch.
    var nextRequestTime: NIODeadline? { remainingRequestsInBatch == 0 ? nil : nextArrivalTime }

    /// If the next generated request is due, returns the nodes that its client tries, in order.
    ///
    /// In a batch, all nodes are equally likely. Continuous traffic is weighted by each node's share of the clients.
    mutating func takeNodeOrderForDueRequest(now: NIODeadline, targets: LoadGeneratorTargets) -> [Int]? {
        guard let nextRequestTime, nextRequestTime <= now else { return nil }
        // Inter-arrival times are exponentially distributed, with a minimum of one microsecond.
        let gap = -log(Double.random(in: Double.leastNormalMagnitude...1, using: &random))
        nextArrivalTime = nextRequestTime + .microseconds(max(1, Int64(gap * 1_000_000 / Double(requestsPerSecond))))
        guard let remainingRequestsInBatch else {
            return targets.nodesToTry(now: .nanoseconds(Int64(clamping: now.uptimeNanoseconds)), using: &random)
        }
        self.remainingRequestsInBatch = remainingRequestsInBatch - 1
        return targets.targets.indices.shuffled(using: &random)
    }
}
