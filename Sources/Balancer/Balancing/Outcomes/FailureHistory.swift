import Base

/// One backend's record of one kind of failure, and the share of traffic that follows from it.
struct FailureHistory: Sendable {
    /// The number of outcomes from which a demoted backend's success rate is taken.
    private static let latestCount: Double = 10
    /// The power of the relative success rate that gives the factor.
    private static let exponent: Double = 5
    /// The relative success rate below which a backend counts as completing no requests.
    private static let minSuccessRate: Double = 0.3
    /// The value of `streakChance` below which the earlier failures are forgotten.
    private static let recoveryChance: Double = 0.001
    /// The highest factor of a demoted backend, which keeps a few successes from ending the demotion.
    private static let maxDemotedFactor: Double = 0.7

    /// The outcomes of a period that is the same for all backends, so that failures they share cancel out.
    private(set) var rate: FailureRate = FailureRate()
    /// The backend's success rate relative to the others', or nil if it is not significantly lower.
    private(set) var relativeSuccess: Double?
    private var latest: FailureRate = FailureRate()
    private var successRateAtLastFailure: Double = 1
    /// The probability of the successes since the last failure, if the backend had not recovered.
    private var streakChance: Double = 1

    /// The fraction of its share that the backend should get.
    var factor: Double {
        guard let ratio = relativeSuccess else { return 1 }
        return min(
            Self.maxDemotedFactor,
            max(Math.exp(Self.exponent * Math.log(ratio)), BackendRating.minFactor / streakChance)
        )
    }

    /// The chance that the backend fails a request that the others would serve, which each success in a row lowers.
    var risk: Double { max(0, 1 - (relativeSuccess ?? 1)) * streakChance }

    /// The success rate from which the factor follows, or 1 if the backend is not demoted.
    var decisiveSuccessRate: Double { relativeSuccess == nil ? 1 : 1 - latest.value }

    /// Whether the backend has failed nearly all of its latest requests, including the last.
    var isFailing: Bool { relativeSuccess ?? 1 < Self.minSuccessRate && streakChance == 1 }

    /// Adds one standard error to a success rate, since a backend is usually demoted at its unluckiest moment.
    static func upperBound(ofSuccessRate rate: Double) -> Double {
        rate + (max(0, rate * (1 - rate)) / latestCount).squareRoot()
    }

    /// Adds new outcomes, and keeps the fraction `kept` of the old ones.
    mutating func add(_ new: FailureRate, keeping kept: Double) {
        rate = rate * kept + new
        guard new.count > 0 else { return }
        latest = latest * Math.exp(-new.count / Self.latestCount) + new
        if new.failures > 0 {
            (successRateAtLastFailure, streakChance) = (max(Self.minSuccessRate, 1 - latest.value), 1)
        } else {
            streakChance *= Math.exp(new.count * Math.log(successRateAtLastFailure))
        }
        if streakChance < Self.recoveryChance, relativeSuccess != nil { self = FailureHistory() }
    }

    /// Compares the backend with all other backends, and with those in other zones, since a zone may fail as a whole.
    mutating func compare(with others: FailureRate, otherZones: FailureRate) {
        // A demoted backend gets few requests, so weaker evidence must suffice to keep it demoted.
        let deviations: Double = relativeSuccess == nil ? 2 : 1
        let better: FailureRate? =
            rate.excess(over: otherZones, deviations: deviations) > 0
            ? otherZones : rate.excess(over: others, deviations: deviations) > 0 ? others : nil
        relativeSuccess = better.map { (1 - latest.value) / (1 - $0.value) }
    }
}
