import FoundationEssentials

/// The load generator's cumulative results, printed as a JSON line on its stdout.
struct LoadGeneratorResults: Codable, Equatable {
    /// Response counts by status class, from 1xx at index 0 to 5xx at index 4.
    var responsesByStatusClass = [0, 0, 0, 0, 0]
    /// Requests that got no complete response, or that no node accepted.
    var noResponseCount = 0
    /// Requests in flight on a node when the demo killed it.
    var requestsLostToNodeKill = 0
    /// Requests sent to another node because the first was down.
    var failoverCount = 0
    /// Requests not sent because too many were in flight.
    var skippedRequestCount = 0
    var responsesByNode: [Int] = []
    /// The number of responses in the current measurement window.
    var windowResponseCount = 0
    /// The mean latency in the current measurement window, in microseconds.
    var windowMeanLatency = 0
    /// The median latency in the current measurement window, in microseconds.
    var windowP50Latency = 0
    /// The 99th percentile latency in the current measurement window, in microseconds.
    var windowP99Latency = 0
    /// The overall median latency in microseconds.
    var p50Microseconds = 0
    /// The overall 99th percentile latency in microseconds.
    var p99Microseconds = 0
    /// The number of commands from the demo that the load generator has executed.
    var commandCount = 0
    /// Whether no request is in flight or still to be sent.
    var isIdle = false

    private enum CodingKeys: String, CodingKey {
        case responsesByStatusClass = "answers", noResponseCount = "broken", requestsLostToNodeKill = "cut",
            failoverCount = "moved",
            skippedRequestCount = "heldBack",
            responsesByNode = "answersByNode", windowResponseCount = "windowAnswers", windowP50Latency = "windowP50",
            windowP99Latency = "windowP99", p50Microseconds = "p50", p99Microseconds = "p99",
            commandCount = "orders", windowMeanLatency = "windowMean", isIdle
    }

    var responseCount: Int { responsesByStatusClass.reduce(0, +) }
    /// The number of client-visible failures, excluding requests lost when the demo killed a node.
    var failureCount: Int { noResponseCount + responsesByStatusClass[4] }

    init() {}

    /// Parses a JSON line from the load generator's stdout, or returns nil if it is malformed.
    init?(encodedLine: String) {
        guard let report = try? JSONDecoder().decode(LoadGeneratorResults.self, from: Data(encodedLine.utf8)),
            report.responsesByStatusClass.count == 5
        else { return nil }
        self = report
    }

    var encodedLine: String {
        let bytes = (try? JSONEncoder().encode(self)) ?? Data()
        return String(decoding: bytes, as: UTF8.self)
    }
}
