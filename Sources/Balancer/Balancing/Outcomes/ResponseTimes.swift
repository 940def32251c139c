import Base

/// A summary of response times.
///
/// It averages logarithms, so that a few long requests do not dominate the mean.
package struct ResponseTimes: Sendable, Equatable {
    /// The number of samples, which is fractional once they have decayed.
    package private(set) var count: Double = 0
    private var sum: Double = 0
    private var sumOfSquares: Double = 0

    package init() {}

    package init(count: Double, mean: Double, variance: Double) {
        (self.count, sum, sumOfSquares) = (count, count * mean, count * (variance + mean * mean))
    }

    /// The mean natural logarithm of the times in microseconds.
    package var mean: Double { count > 0 ? sum / count : 0 }
    package var variance: Double { count > 0 ? max(0, sumOfSquares / count - mean * mean) : 0 }

    package mutating func record(nanoseconds: UInt64) {
        let value: Double = Math.log(Double(nanoseconds / 1_000 + 1))
        count += 1
        sum += value
        sumOfSquares += value * value
    }

    package mutating func add(_ other: ResponseTimes) {
        count += other.count
        sum += other.sum
        sumOfSquares += other.sumOfSquares
    }

    mutating func decay(by factor: Double) {
        count *= factor
        sum *= factor
        sumOfSquares *= factor
    }
}
