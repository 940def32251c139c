/// Derives the ack timeout from the round-trip times of recent direct probes.
struct RTTEstimator: Sendable {
    private static let capacity = 100
    private let timeoutRange: ClosedRange<Duration>
    private var samples: [Duration] = []
    private var nextSampleIndex = 0
    private var cachedTimeout: Duration?

    /// Creates an estimator whose timeout is clamped to `timeoutRange`.
    init(timeoutRange: ClosedRange<Duration>) {
        self.timeoutRange = timeoutRange
    }

    mutating func record(_ sample: Duration) {
        guard sample >= .zero else { return }
        cachedTimeout = nil
        if samples.count < Self.capacity {
            samples.append(sample)
        } else {
            samples[nextSampleIndex] = sample
            nextSampleIndex = (nextSampleIndex + 1) % Self.capacity
        }
    }

    /// Three times the 99th percentile RTT, clamped to the range, or the maximum if there are no samples.
    ///
    /// With 100 samples, the 99th percentile is the second largest.
    mutating func timeout() -> Duration {
        if let cachedTimeout { return cachedTimeout }
        guard !samples.isEmpty else { return timeoutRange.upperBound }
        var first = Duration.zero
        var second = Duration.zero
        for sample in samples {
            if sample > first {
                second = first
                first = sample
            } else if sample > second {
                second = sample
            }
        }
        let percentile = samples.count < Self.capacity ? first : second
        let timeout = Swift.min(timeoutRange.upperBound, Swift.max(timeoutRange.lowerBound, percentile * 3))
        cachedTimeout = timeout
        return timeout
    }
}
