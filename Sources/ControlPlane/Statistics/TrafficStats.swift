package import Base

/// The traffic of a backend, pool or node: requests, failures, durations and requests in flight.
///
/// A value holds either totals since startup or per-minute rates from ``ratesPerMinute(since:seconds:)``. Nodes exchange
/// rates so that they can be summed. A value without durations is small, for the sake of thousands of idle backends.
package struct TrafficStats: Sendable, Equatable {
    /// The upper bounds of the duration buckets in microseconds.
    ///
    /// A final bucket counts longer durations.
    ///
    /// They must not change, since nodes exchange counts by bucket.
    package static let durationBucketBounds: [UInt32] = [
        500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000, 5_000_000,
        10_000_000, 30_000_000, 60_000_000,
    ]

    /// Latency percentiles decoded from JSON, which omits the histogram buckets.
    ///
    /// In microseconds, or 0 if unknown.
    private struct Percentiles: Equatable {
        var median: UInt32 = 0
        var p99: UInt32 = 0
    }

    /// The index of the first latency histogram bucket in the serialized counters.
    private static let histogramOffsetInPackedCounters = 3

    package var requests: UInt32 = 0
    package var failures: UInt32 = 0
    package var inFlight: UInt32 = 0
    private var decodedPercentiles = Percentiles()
    /// Request counts per duration bucket, including the overflow bucket; empty if all are 0.
    private var durationBucketCounts: [UInt32] = []

    package init() {}

    /// Creates cumulative counters, truncated to 32 bits, since rates need only the difference between two samples.
    ///
    /// - Parameters:
    ///   - requests: The number of requests.
    ///   - failures: The number of failed requests.
    ///   - inFlight: The number of requests in flight.
    ///   - durationBucketCounts: The counts per bucket, including the overflow bucket, or empty if not measured.
    package init(requests: UInt64, failures: UInt64, inFlight: Int, durationBucketCounts: [UInt64] = []) {
        self.requests = UInt32(truncatingIfNeeded: requests)
        self.failures = UInt32(truncatingIfNeeded: failures)
        self.inFlight = UInt32(clamping: inFlight)
        guard !durationBucketCounts.isEmpty else { return }
        self.durationBucketCounts = Self.makeDurationBucketCounts {
            $0 < durationBucketCounts.count ? UInt32(truncatingIfNeeded: durationBucketCounts[$0]) : 0
        }
    }

    /// Builds the latency histogram by calling `countInBucket` for each bucket.
    ///
    /// Returns an empty array if all counts are 0.
    private static func makeDurationBucketCounts(_ countInBucket: (Int) -> UInt32) -> [UInt32] {
        let indices = 0..<durationBucketBounds.count + 1
        return indices.contains { countInBucket($0) != 0 } ? indices.map(countInBucket) : []
    }

    private func count(inDurationBucket index: Int) -> UInt32 {
        durationBucketCounts.isEmpty ? 0 : durationBucketCounts[index]
    }

    package static func + (one: TrafficStats, other: TrafficStats) -> TrafficStats {
        var sum = one
        sum += other
        return sum
    }

    package static func += (sum: inout TrafficStats, other: TrafficStats) {
        sum.requests &+= other.requests
        sum.failures &+= other.failures
        sum.inFlight &+= other.inFlight
        // Discard the decoded latency percentiles, which unlike histogram buckets cannot be summed.
        sum.decodedPercentiles = Percentiles()
        if !other.durationBucketCounts.isEmpty {
            sum.durationBucketCounts = makeDurationBucketCounts { [sum] in
                sum.count(inDurationBucket: $0) &+ other.durationBucketCounts[$0]
            }
        }
    }

    /// Computes per-minute rates from two totals.
    ///
    /// - Parameters:
    ///   - earlier: The earlier totals.
    ///   - seconds: The time between the two.
    /// - Returns: The rates, with the current number of requests in flight.
    package func ratesPerMinute(since earlier: TrafficStats, seconds: Double) -> TrafficStats {
        let scale = 60 / max(seconds, 0.001)
        func rate(_ count: UInt32, _ before: UInt32) -> UInt32 {
            // A counter that decreased must have been reset, so its whole value counts as the increase.
            let added = (count &- before) >> 31 == 0 ? count &- before : count
            return UInt32(min(Double(added) * scale, 4e9).rounded())
        }
        var result = TrafficStats()
        result.requests = rate(requests, earlier.requests)
        result.failures = rate(failures, earlier.failures)
        result.inFlight = inFlight
        if durationBucketCounts != earlier.durationBucketCounts {
            result.durationBucketCounts = Self.makeDurationBucketCounts {
                rate(count(inDurationBucket: $0), earlier.count(inDurationBucket: $0))
            }
        }
        return result
    }

    /// Creates rates from their JSON form, with durations in seconds.
    package init(
        requestsPerSecond: Double,
        failuresPerSecond: Double = 0,
        inFlight: UInt32 = 0,
        medianSeconds: Double? = nil,
        p99Seconds: Double? = nil
    ) {
        func number(_ value: Double) -> UInt32 { UInt32(min(max(0, value), 4e9).rounded()) }
        self.requests = number(requestsPerSecond * 60)
        self.failures = number(failuresPerSecond * 60)
        self.inFlight = inFlight
        decodedPercentiles.median = number((medianSeconds ?? 0) * 1_000_000)
        decodedPercentiles.p99 = number((p99Seconds ?? 0) * 1_000_000)
    }

    /// The median request duration in seconds, if known.
    package var medianSeconds: Double? {
        durationSeconds(atQuantile: 0.5) ?? Self.seconds(fromMicroseconds: decodedPercentiles.median)
    }
    /// The 99th percentile request duration in seconds, if known.
    package var p99Seconds: Double? {
        durationSeconds(atQuantile: 0.99) ?? Self.seconds(fromMicroseconds: decodedPercentiles.p99)
    }

    private static func seconds(fromMicroseconds microseconds: UInt32) -> Double? {
        microseconds == 0 ? nil : Double(microseconds) / 1_000_000
    }

    /// Estimates a duration quantile by linear interpolation within its bucket.
    ///
    /// - Parameter quantile: A fraction such as 0.99.
    /// - Returns: Seconds, or nil if no durations were recorded.
    package func durationSeconds(atQuantile quantile: Double) -> Double? {
        let counts = durationBucketCounts.map { Double($0) }
        let all = counts.reduce(0, +)
        guard all > 0 else { return nil }
        var rest = all * quantile
        for (index, count) in counts.enumerated() where count > 0 {
            guard rest > count else {
                let from = index == 0 ? 0 : Double(Self.durationBucketBounds[index - 1])
                let to = Double(Self.durationBucketBounds[min(index, Self.durationBucketBounds.count - 1)])
                return (from + (to - from) * rest / count) / 1_000_000
            }
            rest -= count
        }
        return Self.durationBucketBounds.last.map { Double($0) / 1_000_000 }
    }
}

extension TrafficStats: BinaryPackable {
    /// Serializes the counters, writing only the range of nonzero latency buckets, which is usually short.
    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&requests)
        packer.packInteger(&failures)
        packer.packInteger(&inFlight)
        var first: UInt32 = 0
        var count: UInt32 = 0
        if let low = durationBucketCounts.firstIndex(where: { $0 != 0 }),
            let high = durationBucketCounts.lastIndex(where: { $0 != 0 })
        {
            first = UInt32(Self.histogramOffsetInPackedCounters + low)
            count = UInt32(high - low + 1)
        }
        packer.packInteger(&first)
        packer.packInteger(&count)
        guard count > 0 else { return }
        let low = Int(first) - Self.histogramOffsetInPackedCounters
        guard low >= 0, low + Int(count) <= Self.durationBucketBounds.count + 1 else { return packer.markMalformed() }
        if packer.isDecoding { durationBucketCounts = Array(repeating: 0, count: Self.durationBucketBounds.count + 1) }
        for bound in low..<low + Int(count) {
            var number = durationBucketCounts[bound]
            packer.packInteger(&number)
            if packer.isDecoding { durationBucketCounts[bound] = number }
        }
        if durationBucketCounts.allSatisfy({ $0 == 0 }) { durationBucketCounts = [] }
    }
}
