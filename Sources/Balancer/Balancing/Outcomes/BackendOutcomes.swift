/// The results of the requests that ended at one backend during a short period.
package struct BackendOutcomes: Sendable, Equatable {
    package var successes: Int
    package var failures: Int
    /// The times to the first byte of successful responses.
    package var times: ResponseTimes = ResponseTimes()
    /// How long requests waited without getting a response.
    package var waits: ResponseTimes = ResponseTimes()

    package init(successes: Int = 0, failures: Int = 0) {
        (self.successes, self.failures) = (successes, failures)
    }

    package var count: Int { successes + failures }

    package mutating func add(_ other: BackendOutcomes) {
        successes += other.successes
        failures += other.failures
        times.add(other.times)
        waits.add(other.waits)
    }
}
