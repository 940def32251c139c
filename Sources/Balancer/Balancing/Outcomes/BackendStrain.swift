import Base

/// How one backend's latest response times and failures compare with its usual ones.
struct BackendStrain: Sendable {
    /// The number of samples, and of response times since the first sample, that a baseline needs.
    ///
    /// The first responses to arrive are the fastest, so many samples alone do not suffice.
    private static let (minSamples, minResponseTimes): (Double, Double) = (4, 4)
    /// The time constant with which the baseline follows a change, in seconds.
    private static let memory: Double = 30

    /// The logarithms of the latest response times divided by the usual time.
    private(set) var slowdown: ResponseTimes = ResponseTimes()
    private(set) var failures: FailureRate = FailureRate()
    private(set) var usualTimes: ResponseTimes = ResponseTimes()
    private(set) var usualFailures: FailureRate = FailureRate()
    private var secondsMeasured: Double = 0

    /// Adds new outcomes, which also update the baseline if they are usual or there is none yet.
    mutating func add(_ times: ResponseTimes, _ local: BackendOutcomes, areUsual: Bool, after seconds: Double) {
        if usualTimes.count > 0 { secondsMeasured += seconds }
        if usualTimes.count > 0, times.count > 0 {
            slowdown.add(
                ResponseTimes(count: times.count, mean: times.mean - usualTimes.mean, variance: times.variance)
            )
        }
        let rate: FailureRate = FailureRate(
            failures: local.errors + local.losses + local.shed,
            successes: local.successes
        )
        failures = failures + rate
        guard areUsual || !hasBaseline else { return }
        let kept: Double = Math.exp(-seconds / Self.memory)
        if usualTimes.count * kept > 2 * Self.minSamples { usualTimes.decay(by: kept) }
        usualTimes.add(times)
        // A backend that responds with 503 has no capacity to spare, even if it has long done so.
        usualFailures = usualFailures * kept + rate - FailureRate(failures: Double(local.unavailable))
    }

    mutating func decay(times: Double, failures: Double) {
        slowdown.decay(by: times)
        self.failures = self.failures * failures
    }

    private var hasBaseline: Bool {
        usualTimes.count >= Self.minSamples
            && secondsMeasured * 1e6 >= Self.minResponseTimes * Math.exp(usualTimes.mean)
    }
}
