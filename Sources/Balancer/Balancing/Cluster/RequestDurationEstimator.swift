/// Estimates how long requests stay in flight, per pool and per backend, from this node's measurements.
///
/// The durations predict how many of the requests in a peer's last load report are still running.
struct RequestDurationEstimator: Sendable {
    /// The pool's mean request duration in seconds, a moving average over about 100 requests.
    ///
    /// Zero before the first request.
    private(set) var meanSeconds: Float = 0
    /// The reciprocal of each backend's mean request duration, in 1/s.
    ///
    /// Zero without measurements, in which case all requests that peers reported are assumed to be still running.
    private(set) var completionRates: [SIMD8<Float>]
    /// The exponentially decayed sum of request durations per backend, in seconds.
    ///
    /// ``sampleCounts`` has the matching numbers of samples.
    private var durationSums: [SIMD8<Float>]
    private var sampleCounts: [SIMD8<Float>]

    /// The weight of each new request duration in the exponential moving average.
    private static let movingAverageSampleWeight: Float = 0.01
    /// The number of virtual samples of the pool's mean duration added to each backend's estimate, to smooth sparse
    /// data.
    private static let smoothingSampleCount: Float = 5
    /// The factor by which past request duration samples decay on each update.
    private static let sampleDecayFactor: Float = 0.9
    /// The shortest request duration that is distinguished from zero, in seconds.
    private static let minDurationSeconds: Float = 1e-6

    init(vectorCount: Int) {
        let nothing = [SIMD8<Float>](repeating: .zero, count: vectorCount)
        (completionRates, durationSums, sampleCounts) = (nothing, nothing, nothing)
    }

    /// Takes over the measured request durations after the backend list changes, using `remapToNewLayout` to reorder per-backend
    /// values.
    mutating func inheritState(
        from old: RequestDurationEstimator,
        _ remapToNewLayout: ([SIMD8<Float>]) -> [SIMD8<Float>]
    ) {
        meanSeconds = old.meanSeconds
        (completionRates, durationSums, sampleCounts) = (
            remapToNewLayout(old.completionRates), remapToNewLayout(old.durationSums),
            remapToNewLayout(old.sampleCounts)
        )
    }

    /// Records `count` completed requests, whose durations sum to `totalSeconds`, for the backend at `position`.
    mutating func recordRequests(backendPosition position: Int, totalSeconds: Float, count: Int) {
        let number = Float(count)
        let kept = exponential(number * -0.010_050_336)
        meanSeconds +=
            (meanSeconds == 0 ? 1 : count == 1 ? Self.movingAverageSampleWeight : 1 - kept)
            * (totalSeconds / number - meanSeconds)
        durationSums[position / 8][position % 8] += totalSeconds
        sampleCounts[position / 8][position % 8] += number
    }

    /// Recomputes each backend's request completion rate.
    ///
    /// Called every 250 ms.
    mutating func recomputeCompletionRates() {
        guard meanSeconds > 0 else { return }
        for number in completionRates.indices {
            let seconds =
                (durationSums[number] + Self.smoothingSampleCount * meanSeconds)
                / (sampleCounts[number] + Self.smoothingSampleCount)
            completionRates[number] =
                1 / seconds.replacing(with: Self.minDurationSeconds, where: seconds .< Self.minDurationSeconds)
            durationSums[number] *= Self.sampleDecayFactor
            sampleCounts[number] *= Self.sampleDecayFactor
        }
    }
}
