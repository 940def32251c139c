import Base

/// How one backend's latest response times and failures compare with its usual ones.
struct BackendStrain: Sendable {
    /// The latest and the usual rate of one kind of failure.
    struct Trend: Sendable {
        var latest: FailureRate = FailureRate()
        var usual: FailureRate = FailureRate()

        static func + (one: Trend, other: Trend) -> Trend {
            Trend(latest: one.latest + other.latest, usual: one.usual + other.usual)
        }
    }

    /// The number of samples, and of response times since the first sample, that a baseline needs.
    ///
    /// The first responses to arrive are the fastest, so many samples alone do not suffice.
    private static let (minSamples, minResponseTimes): (Double, Double) = (4, 4)
    /// The time constant with which the baseline follows a change, in seconds.
    private static let memory: Double = 30

    /// The logarithms of the latest response times divided by the usual time.
    private(set) var slowdown: ResponseTimes = ResponseTimes()
    private(set) var usualTimes: ResponseTimes = ResponseTimes()
    /// The requests that got no response.
    private(set) var losses: Trend = Trend()
    /// The requests that got a server error or 429.
    private(set) var statuses: Trend = Trend()
    private(set) var backlog: Backlog = Backlog()
    /// How long the latest lost requests, and the latest served ones, had waited.
    private var (lostAfter, servedAfter): (ResponseTimes, ResponseTimes) = (ResponseTimes(), ResponseTimes())
    private var secondsMeasured: Double = 0

    /// The microseconds after which the latest requests were lost, unless most clients have waited longer than that.
    var deadline: Double? {
        lostAfter.count > 0.5 && lostAfter.mean > servedAfter.mean ? Math.exp(lostAfter.mean) : nil
    }

    /// The microseconds for which the latest served clients have waited.
    var servedTime: Double { Math.exp(servedAfter.mean) }

    /// Adds new outcomes, which also update the baseline if they are usual or there is none yet.
    mutating func add(
        _ times: ResponseTimes,
        _ local: BackendOutcomes,
        inFlight: Int,
        areUsual: Bool,
        after seconds: Double
    ) {
        if usualTimes.count > 0 { secondsMeasured += seconds }
        if usualTimes.count > 0, times.count > 0 {
            slowdown.add(
                ResponseTimes(count: times.count, mean: times.mean - usualTimes.mean, variance: times.variance)
            )
        }
        let count: Double = Double(local.count + local.queueLosses)
        let lost: FailureRate = FailureRate(failures: Double(local.losses + local.queueLosses), count: count)
        let rejected: FailureRate = FailureRate(failures: Double(local.errors + local.throttled), count: count)
        (losses.latest, statuses.latest) = (losses.latest + lost, statuses.latest + rejected)
        lostAfter.add(local.patience)
        servedAfter.add(local.times)
        // Requests of sticky sessions are counted only by their times.
        let ended: Double = max(Double(local.count), local.times.count + local.unweightedTimes.count)
        backlog.record(inFlight: inFlight, ended: ended, after: seconds)
        guard areUsual || !hasBaseline else { return }
        let kept: Double = Math.exp(-seconds / Self.memory)
        if usualTimes.count * kept > 2 * Self.minSamples { usualTimes.decay(by: kept) }
        usualTimes.add(times)
        backlog.updateBaseline(ended: ended, after: seconds, keeping: kept)
        (losses.usual, statuses.usual) = (losses.usual * kept + lost, statuses.usual * kept + rejected)
        // A backend that responds with 503 has no capacity to spare, even if it has long done so.
        statuses.usual.failures -= Double(local.unavailable)
    }

    /// Adds the samples of another backend.
    mutating func add(_ other: BackendStrain) {
        slowdown.add(other.slowdown)
        usualTimes.add(other.usualTimes)
        backlog.add(other.backlog)
        lostAfter.add(other.lostAfter)
        servedAfter.add(other.servedAfter)
        (losses, statuses) = (losses + other.losses, statuses + other.statuses)
    }

    mutating func decay(times: Double, failures: Double) {
        slowdown.decay(by: times)
        lostAfter.decay(by: failures)
        servedAfter.decay(by: times)
        (losses.latest, statuses.latest) = (losses.latest * failures, statuses.latest * failures)
    }

    private var hasBaseline: Bool {
        usualTimes.count >= Self.minSamples
            && secondsMeasured * 1e6 >= Self.minResponseTimes * Math.exp(usualTimes.mean)
    }
}
