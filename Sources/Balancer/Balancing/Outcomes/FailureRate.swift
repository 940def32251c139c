/// Decaying counts of requests and of their failures.
struct FailureRate: Sendable {
    /// The smallest difference between two rates that matters, however many requests confirm it.
    private static let minDifference: Double = 0.005

    var failures: Double = 0
    var count: Double = 0

    var successes: Double { count - failures }
    var value: Double { count > 0 ? min(1, max(0, failures / count)) : 0 }

    /// The rate at which a failure is twice as likely, relative to a success.
    var withDoubleOdds: FailureRate { FailureRate(failures: 2 * failures, count: count + failures) }

    static func + (one: FailureRate, other: FailureRate) -> FailureRate {
        FailureRate(failures: one.failures + other.failures, count: one.count + other.count)
    }

    static func - (one: FailureRate, other: FailureRate) -> FailureRate { one + other * -1 }

    static func * (rate: FailureRate, factor: Double) -> FailureRate {
        FailureRate(failures: rate.failures * factor, count: rate.count * factor)
    }

    /// Returns by how much this rate exceeds `other`, beyond what chance explains within some standard deviations.
    ///
    /// This is a two-proportion z-test with a continuity correction.
    func excess(over other: FailureRate, deviations: Double) -> Double {
        guard other.count >= 1, failures > 0 else { return 0 }
        let pooled: Double = (self + other).value
        let spread: Double = 1 + count / other.count
        let margin: Double = (count * pooled * (1 - pooled) * spread).squareRoot() + spread / 4
        return max(0, value - other.value - deviations * margin / count - Self.minDifference)
    }
}

extension FailureRate {
    init(failures: Int, successes: Int) {
        self.init(failures: Double(failures), count: Double(failures + successes))
    }
}
