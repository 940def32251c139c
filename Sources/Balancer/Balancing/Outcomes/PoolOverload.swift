import Base

/// Measures whether a pool's healthy backends can absorb the traffic that was moved to them.
///
/// Each measure gives a *relief*: the fraction of its share that a demoted backend must keep.
struct PoolOverload: Sendable {
    /// The ratio to the usual response time above which backends are overloaded.
    static let ratio: Double = 1.5
    /// The microseconds of waiting that are as bad as a failed request, and those that never matter.
    private static let (failurePrice, harmlessDelay): (Double, Double) = (1_000_000, 30_000)
    /// The seconds after which a fault has its full price; a brief one is not worth a queue that outlasts it.
    private static let priceRamp: Double = 10
    /// The fraction of a deadline from which the slower requests are about to miss it, since times lag behind a queue.
    private static let deadlineFraction: Double = 0.25
    /// The relief for each further multiple of the tolerated time, and for an increase of the failure rate by 1.
    private static let (reliefPerRatio, reliefPerFailureRate): (Double, Double) = (4, 8)
    /// The relief at which even the configured shares overload the healthy backends.
    private static let severe: Double = 2
    /// How much a relief and `peakSlowdown` may fall per second.
    private static let (releaseRate, slowdownReleaseRate): (Double, Double) = (0.2, 0.1)
    /// The numbers of latest samples that the measures rest on.
    private static let (maxTimes, maxOutcomes): (Double, Double) = (12, 40)
    /// The seconds of full relief after which the slowness must have another cause, and becomes the baseline.
    private static let maxFullRelief: Double = 30
    /// The fraction by which `timeLimit` grows per second without new losses.
    private static let limitGrowth: Double = 0.02

    /// Whether a new request would probably be lost at the healthy backends, and delay the requests behind it.
    private(set) var isLate: Bool = false
    /// Whether the healthy backends still get most of their usual requests.
    private(set) var hasUsualTraffic: Bool = true
    /// Half the microseconds after which the healthy backends lose requests, or infinity if they lose none.
    private var timeLimit: Double = .infinity
    /// The usual response time in microseconds, and the logarithm of the recent peak's ratio to it.
    private var (usualTime, peakSlowdown): (Double, Double) = (0, 0)
    private var (byLosses, byStatuses): (Double, Double) = (0, 0)
    private var slowdown: ResponseTimes = ResponseTimes()
    private var outcomeCount: Double = 0
    private var secondsAtFullRelief: Double = 0

    /// The relief of a backend that fails no requests.
    var strain: Double { relief(atFailureRate: 0).factor }

    /// Whether the healthy backends lose so many requests that the pool's algorithm alone decides.
    var isSevere: Bool { byLosses >= Self.severe }

    /// Whether the latest outcomes belong in the baseline even while traffic is moved.
    var isUsual: Bool { strain == 0 && slowdown.mean <= 0 || secondsAtFullRelief > Self.maxFullRelief }

    /// Returns the relief of a backend that fails this fraction of the requests that the others would serve.
    ///
    /// `deadline` is the microseconds after which requests are lost. Relief must come well before that, because the
    /// retries of lost requests can sustain an overload.
    func relief(
        atFailureRate rate: Double,
        deadline: Double = .infinity,
        faultSeconds: Double = .infinity,
        countsDelay: Bool = true
    ) -> TrafficClaim {
        let busyTime: Double = Self.ratio * usualTime
        let cost: Double = rate * Self.failurePrice * min(1, faultSeconds / Self.priceRamp)
        let price: Double = min(cost, min(Self.deadlineFraction * deadline, timeLimit) - busyTime)
        let tolerated: Double = busyTime + max(Self.harmlessDelay, price)
        let byTimes: Double = Self.reliefPerRatio * (usualTime * Math.exp(peakSlowdown) / tolerated - 1)
        return max(
            TrafficClaim(byLosses, .othersLosing),
            TrafficClaim(countsDelay ? byTimes : 0, .othersSlow),
            // A backend that fails most requests would only replace one error with another.
            TrafficClaim(rate < 0.5 ? byStatuses : 0, .othersShedding)
        )
    }

    /// Returns the fractions of the latest samples that remain after some time.
    func retention(after seconds: Double) -> (times: Double, failures: Double) {
        (
            PoolWeigher.retention(of: slowdown.count, limit: Self.maxTimes, after: seconds, memory: 0.2...5),
            PoolWeigher.retention(of: outcomeCount, limit: Self.maxOutcomes, after: seconds, memory: 0.5...5)
        )
    }

    mutating func update(
        healthy: some Sequence<BackendStrain>,
        queued: Int,
        isTrafficMoved: Bool,
        after seconds: Double
    ) {
        var total: BackendStrain = BackendStrain()
        for strain in healthy { total.add(strain) }
        (slowdown, outcomeCount) = (total.slowdown, total.losses.latest.count)
        let release: Double = Self.releaseRate * seconds
        func follow(_ trend: BackendStrain.Trend, from old: Double) -> Double {
            let excess: Double = isTrafficMoved ? trend.latest.excess(over: trend.usual, deviations: 2) : 0
            return max(0, old - release, min(Self.severe, excess * Self.reliefPerFailureRate))
        }
        (byLosses, byStatuses) = (follow(total.losses, from: byLosses), follow(total.statuses, from: byStatuses))
        let error: Double = (max(0.1, total.usualTimes.variance) / max(1e-6, slowdown.count)).squareRoot()
        if total.usualTimes.count > 0 { usualTime = Math.exp(total.usualTimes.mean) }
        peakSlowdown = max(
            0,
            peakSlowdown - Self.slowdownReleaseRate * seconds,
            isTrafficMoved ? max(slowdown.mean - error, comingSlowdown(of: total.backlog)) : 0
        )
        timeLimit *= Math.exp(Self.limitGrowth * seconds)
        if !isTrafficMoved || total.servedTime > 2 * timeLimit {
            timeLimit = .infinity
        } else if strain > 0, let deadline = total.deadline {
            timeLimit = deadline / 2
        }
        let expected: Double = usualTime * total.backlog.slowdown(usualTime: usualTime, queued: queued)
        hasUsualTraffic = total.backlog.hasUsualTraffic
        isLate = expected > max(timeLimit, Self.ratio * usualTime)
        secondsAtFullRelief = strain >= 1 ? secondsAtFullRelief + seconds : 0
    }

    /// Returns the logarithm of the slowdown that the requests in flight predict, less a margin for chance.
    private func comingSlowdown(of backlog: Backlog) -> Double {
        guard backlog.inFlight > 1 else { return 0 }
        let predicted: Double = Math.log(max(1, backlog.slowdown(usualTime: usualTime)))
        // New tunnels and downloads look like a queue, so the prediction may lead the measured times only so far.
        return min(predicted, max(0, slowdown.mean) + 1) - 0.7 / backlog.inFlight.squareRoot()
    }
}
