/// The locally measured time that exchanges stay in flight (hold time), per pool and per backend.
///
/// Peers' reported counts decay at the rate at which exchanges complete at the backend.
struct RequestDurationEstimator: Sendable {
    /// The pool-wide moving average over about 100 exchanges, in seconds.
    ///
    /// Zero before the first exchange.
    private(set) var meanSeconds: Float = 0
    /// The reciprocal hold time of each backend, in 1/s.
    ///
    /// Zero without measurements, so that counts do not decay.
    private(set) var completionRates: [SIMD8<Float>]
    /// The exponentially decayed sum of hold times per backend.
    ///
    /// ``counts`` has the matching sample counts.
    private var holdTimeSums: [SIMD8<Float>]
    private var counts: [SIMD8<Float>]

    /// The weight of each new request duration in the exponential moving average.
    private static let sampleWeight: Float = 0.01
    /// The number of virtual samples of the pool's mean duration added to each backend's estimate, to smooth sparse
    /// data.
    private static let priorSampleCount: Float = 5
    /// The decay factor applied to the sums on each update.
    private static let decay: Float = 0.9
    /// The shortest hold time that is distinguished from zero, in seconds.
    private static let minHoldSeconds: Float = 1e-6

    init(vectorCount: Int) {
        let nothing = [SIMD8<Float>](repeating: .zero, count: vectorCount)
        (completionRates, holdTimeSums, counts) = (nothing, nothing, nothing)
    }

    /// Inherits the measurements of a previous backend list, whose vectors `carry` converts to the new layout.
    mutating func inheritState(from old: RequestDurationEstimator, _ carry: ([SIMD8<Float>]) -> [SIMD8<Float>]) {
        meanSeconds = old.meanSeconds
        (completionRates, holdTimeSums, counts) = (
            carry(old.completionRates), carry(old.holdTimeSums), carry(old.counts)
        )
    }

    /// Records `count` completed exchanges, with a total duration of `seconds`, for the backend at `position`.
    mutating func record(_ position: Int, seconds: Float, count: Int) {
        let number = Float(count)
        let kept = exponential(number * -0.010_050_336)
        meanSeconds +=
            (meanSeconds == 0 ? 1 : count == 1 ? Self.sampleWeight : 1 - kept) * (seconds / number - meanSeconds)
        holdTimeSums[position / 8][position % 8] += seconds
        counts[position / 8][position % 8] += number
    }

    /// Recomputes each backend's request completion rate.
    ///
    /// Called every 250 ms.
    mutating func update() {
        guard meanSeconds > 0 else { return }
        for number in completionRates.indices {
            let seconds =
                (holdTimeSums[number] + Self.priorSampleCount * meanSeconds) / (counts[number] + Self.priorSampleCount)
            completionRates[number] =
                1 / seconds.replacing(with: Self.minHoldSeconds, where: seconds .< Self.minHoldSeconds)
            holdTimeSums[number] *= Self.decay
            counts[number] *= Self.decay
        }
    }
}
