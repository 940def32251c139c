import Control

/// The results of sending the same traffic to clustered and to standalone nodes.
struct BalancingComparison: Equatable {
    struct RunResult: Equatable {
        /// The duration of the measurement in seconds.
        var durationSeconds: Double
        var responses: Int
        /// The busiest backend's in-flight request count divided by the mean of all backends, adjusted for their weights.
        var peakToMeanLoad: Double?
        /// The median and 99th percentile latencies in microseconds.
        var p50Microseconds: Int
        var p99Microseconds: Int
    }

    /// The request rate of both comparison runs, in requests per second.
    var requestsPerSecond: Int
    var clustered: RunResult
    var standalone: RunResult

    /// The share of the requests that each run must complete; below it, the results describe only the machine.
    private static let minCompletedShare: Double = 0.75

    var lines: [String] {
        let minRate: Double = Double(requestsPerSecond) * Self.minCompletedShare
        guard [clustered, standalone].allSatisfy({ Double($0.responses) > minRate * $0.durationSeconds }) else {
            return ["could not compare: this machine is too busy for \(requestsPerSecond) requests a second"]
        }
        var table = TextTable([
            ("\(requestsPerSecond) REQUESTS/S", .left), ("SECONDS", .right), ("RESPONSES", .right),
            ("MAX/MEAN LOAD", .right), ("P50", .right), ("P99", .right),
        ])
        for (name, side) in [("clustered nodes", clustered), ("standalone nodes", standalone)] {
            table.add([
                name, Self.formatDecimal(side.durationSeconds, decimals: 1),
                DemoNumberFormat.groupedDigits(side.responses),
                side.peakToMeanLoad.map { Self.formatDecimal($0, decimals: 2) } ?? "-",
                DemoNumberFormat.formatAsMilliseconds(microseconds: side.p50Microseconds),
                DemoNumberFormat.formatAsMilliseconds(microseconds: side.p99Microseconds),
            ])
        }
        return table.lines
    }

    private static func formatDecimal(_ value: Double, decimals: Int) -> String {
        let unit = decimals == 1 ? 10 : 100
        let whole = Int((value * Double(unit)).rounded())
        let rest = "\(whole % unit)"
        return "\(whole / unit)." + String(repeating: "0", count: max(0, decimals - rest.count)) + rest
    }
}
