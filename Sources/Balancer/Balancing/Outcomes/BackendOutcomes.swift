/// The results of the requests that ended at one backend during a short period.
///
/// Members share only `successes`, `errors` and `times`, since the rest may be due to one node's network or clients.
package struct BackendOutcomes: Sendable, Equatable {
    package var successes: Int
    /// Failures that the backend itself reported.
    package var errors: Int
    /// The errors that had status 503.
    package var unavailable: Int = 0
    /// Requests that got no response.
    package var losses: Int = 0
    /// Requests that prove neither health nor failure, such as those that got 404.
    package var inconclusive: Int = 0
    /// The inconclusive requests that got 429.
    package var throttled: Int = 0
    /// Requests whose clients left after waiting mostly in the pool's queue, which is not held against the backend.
    package var queueLosses: Int = 0
    /// First attempts that lost to their hedges, which count against the backend although no request was lost.
    package var overtaken: Int = 0
    /// The times to the first byte of successful HTTP responses.
    package var times: ResponseTimes = ResponseTimes()
    /// How long requests waited without getting a response.
    package var waits: ResponseTimes = ResponseTimes()
    /// How long requests lasted until they timed out at the backend, or until their clients left.
    package var patience: ResponseTimes = ResponseTimes()
    /// Response times that can reveal overload but must not change weights, as in sticky sessions and TCP.
    package var unweightedTimes: ResponseTimes = ResponseTimes()

    package init(successes: Int = 0, errors: Int = 0) {
        (self.successes, self.errors) = (successes, errors)
    }

    package var count: Int { successes + errors + losses + inconclusive + overtaken }

    package mutating func add(_ other: BackendOutcomes) {
        successes += other.successes
        errors += other.errors
        unavailable += other.unavailable
        losses += other.losses
        inconclusive += other.inconclusive
        throttled += other.throttled
        queueLosses += other.queueLosses
        overtaken += other.overtaken
        times.add(other.times)
        waits.add(other.waits)
        patience.add(other.patience)
        unweightedTimes.add(other.unweightedTimes)
    }
}
