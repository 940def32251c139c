/// The measurements of one policy in one scenario.
struct BalancingOutcome {
    /// Seconds from a request's arrival to its end.
    private(set) var responses: [Float] = []
    /// Requests that no backend could take.
    private(set) var refused = 0
    /// The highest load of the backend that joined, divided by the mean load of all; one value for each run.
    private(set) var peaks: [Double] = []
    private var spreadSum = 0.0
    private var samples = 0
    private var peak = 0.0

    mutating func end(after seconds: Double) {
        responses.append(Float(seconds))
    }

    mutating func refuse() {
        refused += 1
    }

    /// Samples the in-flight counts, ignoring backends with weight 0.
    mutating func sample(counts: [Int], weights: [Int]) {
        var (most, sum, weight) = (0.0, 0, 0)
        for backend in counts.indices where weights[backend] > 0 {
            most = max(most, Double(counts[backend]) / Double(weights[backend]))
            sum += counts[backend]
            weight += weights[backend]
        }
        guard sum > 0 else { return }
        let mean = Double(sum) / Double(weight)
        spreadSum += most / mean
        samples += 1
        if let last = counts.last, let lastWeight = weights.last, lastWeight > 0 {
            peak = max(peak, Double(last) / Double(lastWeight) / mean)
        }
    }

    mutating func endRun() {
        peaks.append(peak)
        peak = 0
    }

    /// The load imbalance: the time average of the highest in-flight count per weight, divided by the mean.
    var spread: Double {
        samples > 0 ? spreadSum / Double(samples) : 1
    }

    /// The 99th percentile response time.
    var p99: Double {
        let sorted = responses.sorted()
        guard !sorted.isEmpty else { return 0 }
        return Double(sorted[min(sorted.count - 1, sorted.count * 99 / 100)])
    }

    var meanResponse: Double {
        responses.reduce(0) { $0 + Double($1) } / Double(max(1, responses.count))
    }

    var meanPeak: Double {
        peaks.reduce(0, +) / Double(max(1, peaks.count))
    }
}
