import Control

/// The results of sending the same traffic to clustered and to standalone nodes.
struct DemoComparison: Equatable {
    struct RunResult: Equatable {
        /// The measurement's duration.
        var seconds: Double
        var responses: Int
        /// The ratio of the maximum to the mean in-flight count, normalized by weight.
        var peakToMeanLoad: Double?
        /// Latencies in microseconds.
        var p50: Int
        var p99: Int
    }

    /// Requests a second.
    var rate: Int
    var clustered: RunResult
    var standalone: RunResult

    var lines: [String] {
        var table = TextTable([
            ("\(rate) REQUESTS A SECOND", .left), ("SECONDS", .right), ("RESPONSES", .right),
            ("MAX/MEAN IN FLIGHT", .right), ("P50", .right), ("P99", .right),
        ])
        for (name, side) in [("clustered nodes", clustered), ("standalone nodes", standalone)] {
            table.add([
                name, Self.formatDecimal(side.seconds, decimals: 1), DemoNumberFormat.count(side.responses),
                side.peakToMeanLoad.map { Self.formatDecimal($0, decimals: 2) } ?? "-",
                DemoNumberFormat.milliseconds(side.p50),
                DemoNumberFormat.milliseconds(side.p99),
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
