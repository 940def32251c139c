import Base

/// Measures whether a pool's healthy backends can absorb the traffic that was moved to them.
///
/// Each measure is a *relief*: the fraction of its share that a demoted backend must keep.
struct PoolOverload: Sendable {
    /// The relief at which even the configured shares overload the healthy backends.
    static let severe: Double = 2
    /// The ratio to the usual response time above which backends are overloaded.
    static let ratio: Double = 1.5
    /// The microseconds that are added to the usual time, since so short a delay is better than a failed request.
    private static let harmlessDelay: Double = 20_000
    /// The relief for each further multiple of the usual time, and for an increase of the failure rate by 1.
    private static let (reliefPerRatio, reliefPerFailureRate): (Double, Double) = (1.5, 8)
    /// How much the relief may fall per second.
    private static let releaseRate: Double = 0.2
    /// How much failures may raise the relief per update, since they may come from a backend that is about to be demoted.
    private static let maxRise: Double = 0.1
    /// The relief that counts as overload, and the seconds for which it then counts as recent.
    private static let (minRelief, recentSeconds): (Double, Double) = (0.25, 3)
    /// The numbers of latest samples that the measures rest on.
    private static let (maxTimes, maxOutcomes): (Double, Double) = (12, 40)
    /// The seconds of full relief after which the slowness must have another cause, and becomes the baseline.
    private static let maxFullRelief: Double = 30

    private(set) var byTimes: Double = 0
    private(set) var byFailures: Double = 0
    private var slowdown: ResponseTimes = ResponseTimes()
    private var failures: FailureRate = FailureRate()
    private var secondsAtFullRelief: Double = 0
    private var secondsSinceOverload: Double = .infinity

    var relief: Double { max(byTimes, byFailures) }
    var isRecent: Bool { secondsSinceOverload < Self.recentSeconds }

    /// Whether the latest outcomes belong in the baseline even while traffic is moved.
    var isUsual: Bool { relief == 0 && slowdown.mean <= 0 || secondsAtFullRelief > Self.maxFullRelief }

    /// Returns the fractions of the latest samples that remain after some time.
    func retention(after seconds: Double) -> (times: Double, failures: Double) {
        (
            PoolWeigher.retention(of: slowdown.count, limit: Self.maxTimes, after: seconds, memory: 0.2...5),
            PoolWeigher.retention(of: failures.count, limit: Self.maxOutcomes, after: seconds, memory: 0.5...5)
        )
    }

    mutating func update(healthy: some Sequence<BackendStrain>, isTrafficMoved: Bool, after seconds: Double) {
        var (usualTimes, usualFailures): (ResponseTimes, FailureRate) = (ResponseTimes(), FailureRate())
        (slowdown, failures) = (ResponseTimes(), FailureRate())
        for strain in healthy {
            slowdown.add(strain.slowdown)
            usualTimes.add(strain.usualTimes)
            (failures, usualFailures) = (failures + strain.failures, usualFailures + strain.usualFailures)
        }
        var (newByTimes, newByFailures): (Double, Double) = (0, 0)
        if isTrafficMoved {
            let error: Double = (max(0.1, usualTimes.variance) / max(1e-6, slowdown.count)).squareRoot()
            let usual: Double = Math.exp(usualTimes.mean)
            let ratio: Double = Math.exp(slowdown.mean - error) * usual / (usual + Self.harmlessDelay)
            newByTimes = (ratio - Self.ratio) * Self.reliefPerRatio
            newByFailures = failures.excess(over: usualFailures, deviations: 2) * Self.reliefPerFailureRate
        }
        byTimes = min(Self.severe, max(0, newByTimes, byTimes - Self.releaseRate * seconds))
        byFailures = min(
            Self.severe,
            max(0, min(newByFailures, byFailures + Self.maxRise), byFailures - Self.releaseRate * seconds)
        )
        secondsSinceOverload = relief > Self.minRelief ? 0 : secondsSinceOverload + seconds
        secondsAtFullRelief = relief >= 1 ? secondsAtFullRelief + seconds : 0
    }
}
