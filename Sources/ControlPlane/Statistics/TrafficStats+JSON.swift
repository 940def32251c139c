extension TrafficStats: Codable {
    private enum CodingKeys: String, CodingKey {
        case requests = "requests_per_second"
        case failures = "failures_per_second"
        case inFlight = "in_flight"
        case median = "p50_seconds"
        case p99 = "p99_seconds"
    }

    package init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        self.init(
            requestsPerSecond: try container.decode(Double.self, forKey: .requests),
            failuresPerSecond: try container.decode(Double.self, forKey: .failures),
            inFlight: try container.decode(UInt32.self, forKey: .inFlight),
            medianSeconds: try container.decodeIfPresent(Double.self, forKey: .median),
            p99Seconds: try container.decodeIfPresent(Double.self, forKey: .p99)
        )
    }

    /// Encodes per-minute counters as per-second rates, with the p50 and p99 durations.
    package func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(requestsPerSecond, forKey: .requests)
        try container.encode(failuresPerSecond, forKey: .failures)
        try container.encode(inFlight, forKey: .inFlight)
        try container.encodeIfPresent(medianSeconds.map(Self.roundedToMicroseconds), forKey: .median)
        try container.encodeIfPresent(p99Seconds.map(Self.roundedToMicroseconds), forKey: .p99)
    }

    /// Requests per second, rounded to two decimals.
    package var requestsPerSecond: Double { Self.ratePerSecond(fromPerMinute: requests) }
    /// Failures per second, rounded to two decimals.
    package var failuresPerSecond: Double { Self.ratePerSecond(fromPerMinute: failures) }

    private static func ratePerSecond(fromPerMinute count: UInt32) -> Double {
        (Double(count) / 60 * 100).rounded() / 100
    }

    /// Rounds seconds to microseconds.
    private static func roundedToMicroseconds(_ seconds: Double) -> Double {
        (seconds * 1_000_000).rounded() / 1_000_000
    }
}

/// Time series as JSON, in parallel arrays as scripts and charts expect.
package struct TimeSeriesDocument: Encodable {
    private struct Entry: Encodable {
        var pool: String?
        var backend: String?
        var times: [UInt64]
        var requests: [Double]
        var failures: [Double]
        var inFlight: [UInt32]
        var median: [Double?]
        var p99: [Double?]

        enum CodingKeys: String, CodingKey {
            case pool, backend, times
            case requests = "requests_per_second"
            case failures = "failures_per_second"
            case inFlight = "in_flight"
            case median = "p50_seconds"
            case p99 = "p99_seconds"
        }
    }

    private var stepSeconds = TrafficHistory.stepSeconds
    private var allSeries: [Entry]

    private enum CodingKeys: String, CodingKey {
        case allSeries = "courses"
        case stepSeconds = "step_seconds"
    }

    package init(_ seriesSet: TimeSeriesSet) {
        self.allSeries = seriesSet.allSeries.map { series in
            let stats = series.points.map(\.trafficPerMinute)
            return Entry(
                pool: series.pool,
                backend: series.backend,
                times: series.points.map { ($0.stepNumber &+ 1) &* UInt64(TrafficHistory.stepSeconds) },
                requests: stats.map(\.requestsPerSecond),
                failures: stats.map(\.failuresPerSecond),
                inFlight: stats.map(\.inFlight),
                median: stats.map(\.medianSeconds),
                p99: stats.map(\.p99Seconds)
            )
        }
    }
}
