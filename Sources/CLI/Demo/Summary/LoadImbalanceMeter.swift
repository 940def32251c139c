/// Measures load imbalance as the maximum over the mean of the backends' weighted in-flight counts.
///
/// A value of 1 is perfectly even.
struct LoadImbalanceMeter {
    private let backendWeights: [Int]
    private let sampleIndexRange: ClosedRange<Int>
    private var inFlightBySampleIndex: [Int: [Int?]] = [:]

    /// Creates a load imbalance measurement over a range of sampling intervals.
    init(backendWeights: [Int], sampleIndexRange: ClosedRange<Int>) {
        self.backendWeights = backendWeights
        self.sampleIndexRange = sampleIndexRange
    }

    /// Adds samples of a backend's in-flight request count.
    mutating func add(_ samples: [DemoBackendReport.Sample], backendIndex backend: Int) {
        for sample in samples where sampleIndexRange.contains(sample.tick) {
            inFlightBySampleIndex[sample.tick, default: Array(repeating: nil, count: backendWeights.count)][backend] =
                sample.inFlight
        }
    }

    /// The ratio of the busiest backend's load to the mean, averaged over the sampling intervals that have load and a
    /// sample from every backend.
    ///
    /// Nil if there are no such intervals.
    var peakToMeanLoad: Double? {
        var sum = 0.0
        var count = 0
        for moment in inFlightBySampleIndex.values {
            let known = moment.compactMap { $0 }
            guard known.count == backendWeights.count, known.contains(where: { $0 > 0 }) else { continue }
            let loads = zip(known, backendWeights).map { Double($0) / Double(max(1, $1)) }
            let mean = loads.reduce(0, +) / Double(loads.count)
            sum += (loads.max() ?? 0) / mean
            count += 1
        }
        return count > 0 ? sum / Double(count) : nil
    }
}
