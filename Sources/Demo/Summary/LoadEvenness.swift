/// Measures load imbalance as the maximum over the mean of the backends' weighted in-flight counts.
///
/// A value of 1 is perfectly even.
struct LoadEvenness {
    private let weights: [Int]
    private let ticks: ClosedRange<Int>
    private var inFlightByTick: [Int: [Int?]] = [:]

    /// Creates a measurement over a range of ticks.
    init(weights: [Int], ticks: ClosedRange<Int>) {
        self.weights = weights
        self.ticks = ticks
    }

    /// Adds a backend's samples.
    mutating func add(_ samples: [DemoBackendReport.Sample], of backend: Int) {
        for sample in samples where ticks.contains(sample.tick) {
            inFlightByTick[sample.tick, default: Array(repeating: nil, count: weights.count)][backend] = sample.inFlight
        }
    }

    /// The average ratio over all ticks that every backend sampled and that had load, or nil if there are none.
    var peakToMeanLoad: Double? {
        var sum = 0.0
        var count = 0
        for moment in inFlightByTick.values {
            let known = moment.compactMap { $0 }
            guard known.count == weights.count, known.contains(where: { $0 > 0 }) else { continue }
            let loads = zip(known, weights).map { Double($0) / Double(max(1, $1)) }
            let mean = loads.reduce(0, +) / Double(loads.count)
            sum += (loads.max() ?? 0) / mean
            count += 1
        }
        return count > 0 ? sum / Double(count) : nil
    }
}
