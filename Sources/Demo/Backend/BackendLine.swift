import NIOCore

/// What a backend has in flight at moments that all backends share, as a line on its standard output.
struct BackendLine: Equatable {
    /// Time between two moments: all processes share the system's clock, which is cut into these pieces.
    static let interval = TimeAmount.milliseconds(10)

    /// Requests since it started.
    var requests = 0
    /// Requests that it hung up on.
    var failures = 0
    /// What it had in flight at numbered moments.
    var samples: [Sample] = []

    /// Requests in flight at a moment.
    struct Sample: Equatable {
        var moment: Int
        var inFlight: Int
    }

    static func moment(at time: NIODeadline) -> Int {
        Int(time.uptimeNanoseconds / UInt64(interval.nanoseconds))
    }

    init() {}

    /// Reads a line; nil when it is none.
    init?(line: String) {
        let words = line.split(separator: " ")
        guard words.count >= 2, let requests = Int(words[0]), let failures = Int(words[1]) else { return nil }
        self.requests = requests
        self.failures = failures
        for word in words.dropFirst(2) {
            let parts = word.split(separator: ":")
            guard parts.count == 2, let moment = Int(parts[0]), let inFlight = Int(parts[1]) else { return nil }
            samples.append(Sample(moment: moment, inFlight: inFlight))
        }
    }

    var line: String {
        (["\(requests)", "\(failures)"] + samples.map { "\($0.moment):\($0.inFlight)" }).joined(separator: " ")
    }
}
