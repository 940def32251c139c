import Base

/// Decaying counts of requests and of their failures.
struct FailureRate: Sendable {
    /// The number of standard deviations by which a backend may fail more often than others by chance.
    private static let tolerance: Double = 2
    /// How steeply the share falls: about one percentage point of excess failures halves it.
    private static let steepness: Double = 60

    var failures: Double = 0
    var count: Double = 0

    var value: Double { count > 0 ? min(1, max(0, failures / count)) : 0 }

    static func + (one: FailureRate, other: FailureRate) -> FailureRate {
        FailureRate(failures: one.failures + other.failures, count: one.count + other.count)
    }

    static func - (one: FailureRate, other: FailureRate) -> FailureRate { one + other * -1 }

    static func * (rate: FailureRate, factor: Double) -> FailureRate {
        FailureRate(failures: rate.failures * factor, count: rate.count * factor)
    }

    /// Returns 1 if chance explains the difference from `others`, and otherwise falls with the excess failures.
    ///
    /// This is a two-proportion z-test with a continuity correction.
    func factor(comparedWith others: FailureRate) -> Double {
        guard others.count >= 1 else { return 1 }
        let pooled: Double = (self + others).value
        let spread: Double = 1 + count / others.count
        let deviation: Double = (count * pooled * (1 - pooled) * spread).squareRoot()
        let excess: Double = failures - count * others.value - Self.tolerance * deviation - spread / 2
        return Math.exp(-Self.steepness * max(0, excess) / (count + 2))
    }
}
