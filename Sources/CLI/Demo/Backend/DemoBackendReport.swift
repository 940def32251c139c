import NIOCore

/// A demo backend's counters and in-flight samples, printed as one line on its stdout.
struct DemoBackendReport: Equatable {
    /// The interval between in-flight samples.
    ///
    /// All demo processes share the system clock, so their samples align.
    static let samplingInterval = TimeAmount.milliseconds(10)

    /// The number of requests since startup.
    var requestCount = 0
    /// The number of requests dropped without a response.
    var droppedRequestCount = 0
    /// The number of requests that arrived while all workers were busy, during the `max_connections` scenario.
    var requestsOverConnectionLimit = 0
    var inFlightSamples: [Sample] = []

    /// The number of requests in flight at one sampling time.
    struct Sample: Equatable {
        var tick: Int
        var inFlight: Int
    }

    static func sampleIndex(at time: NIODeadline) -> Int {
        Int(time.uptimeNanoseconds / UInt64(samplingInterval.nanoseconds))
    }

    init() {}

    /// Parses a report line from a demo backend's stdout, or returns nil if it is malformed.
    init?(encodedLine: String) {
        let words = encodedLine.split(separator: " ")
        guard words.count >= 3, let requests = Int(words[0]), let failures = Int(words[1]),
            let requestsOverLimit = Int(words[2])
        else { return nil }
        self.requestCount = requests
        self.droppedRequestCount = failures
        self.requestsOverConnectionLimit = requestsOverLimit
        for word in words.dropFirst(3) {
            let parts = word.split(separator: ":")
            guard parts.count == 2, let tick = Int(parts[0]), let inFlight = Int(parts[1]) else { return nil }
            inFlightSamples.append(Sample(tick: tick, inFlight: inFlight))
        }
    }

    var encodedLine: String {
        (["\(requestCount)", "\(droppedRequestCount)", "\(requestsOverConnectionLimit)"]
            + inFlightSamples.map { "\($0.tick):\($0.inFlight)" }).joined(
                separator: " "
            )
    }
}
