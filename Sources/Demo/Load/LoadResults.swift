import FoundationEssentials

/// What the load process saw since it started, as a line of JSON on its standard output.
struct LoadResults: Codable, Equatable {
    /// Answers by status class: index 0 holds 1xx, index 4 holds 5xx.
    var answers = [0, 0, 0, 0, 0]
    /// Requests that got no whole answer, and that no node would take.
    var broken = 0
    /// Requests that were at a node when it was killed on purpose.
    var cut = 0
    /// Requests that went to another node because theirs was not there.
    var moved = 0
    /// Requests that were not sent because too many were on their way.
    var heldBack = 0
    /// Answers through each node.
    var answersByNode: [Int] = []
    /// Answers in the window that ``LoadOrder/window`` began last.
    var windowAnswers = 0
    /// Latency half of that window's answers did not exceed, in microseconds.
    var windowP50 = 0
    /// Latency 99 of 100 of that window's answers did not exceed, in microseconds.
    var windowP99 = 0
    /// The same over all answers.
    var p50 = 0
    /// The same over all answers.
    var p99 = 0
    /// Orders that were carried out.
    var orders = 0

    private enum CodingKeys: String, CodingKey {
        case answers, broken, cut, moved, heldBack, answersByNode, windowAnswers, windowP50, windowP99, p50, p99, orders
    }

    var answered: Int { answers.reduce(0, +) }
    /// What a client would complain about; what was cut off on purpose is not among it.
    var failures: Int { broken + answers[4] }

    init() {}

    /// Reads a line; nil when it is none.
    init?(line: String) {
        guard let report = try? JSONDecoder().decode(LoadResults.self, from: Data(line.utf8)), report.answers.count == 5
        else { return nil }
        self = report
    }

    var line: String {
        let bytes = (try? JSONEncoder().encode(self)) ?? Data()
        return String(decoding: bytes, as: UTF8.self)
    }
}
