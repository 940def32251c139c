/// A fixed-size latency histogram with 16 buckets per power of two, accurate to 6.25 %.
struct LatencyHistogram {
    private static let bucketsPerPowerOfTwo = 16
    private var bucketCounts = [Int](repeating: 0, count: 64 * bucketsPerPowerOfTwo)
    private(set) var sampleCount = 0
    private var sumMicroseconds = 0.0

    /// The mean latency in microseconds, or 0 if the histogram is empty.
    var meanMicroseconds: Int { Int(sumMicroseconds / Double(max(1, sampleCount))) }

    /// Records a latency, truncated to microseconds.
    mutating func record(_ latency: Duration) {
        let (seconds, attoseconds) = latency.components
        record(microseconds: max(0, Int(seconds) * 1_000_000 + Int(attoseconds / 1_000_000_000_000)))
    }

    /// Records a non-negative latency in microseconds.
    mutating func record(microseconds: Int) {
        bucketCounts[Self.bucketIndex(forMicroseconds: microseconds)] += 1
        sampleCount += 1
        sumMicroseconds += Double(microseconds)
    }

    /// Returns the latency in microseconds at a quantile from 0 to 1, or 0 if the histogram is empty.
    func quantile(_ fraction: Double) -> Int {
        let rank = max(1, Int((fraction * Double(sampleCount)).rounded(.up)))
        var seen = 0
        for (bucket, count) in bucketCounts.enumerated() where count > 0 {
            seen += count
            if seen >= rank { return Self.upperBound(of: bucket) }
        }
        return 0
    }

    private static func bucketIndex(forMicroseconds value: Int) -> Int {
        guard value >= bucketsPerPowerOfTwo else { return value }
        let shift = Int.bitWidth - value.leadingZeroBitCount - 5
        return (shift + 1) * bucketsPerPowerOfTwo + (value >> shift) - bucketsPerPowerOfTwo
    }

    private static func upperBound(of bucket: Int) -> Int {
        guard bucket >= bucketsPerPowerOfTwo else { return bucket }
        let shift = bucket / bucketsPerPowerOfTwo - 1
        return ((bucket % bucketsPerPowerOfTwo + bucketsPerPowerOfTwo + 1) << shift) - 1
    }
}
