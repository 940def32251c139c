import Backends
import Routing
import Statistics

/// What one event loop counted for one pool as a whole; merged over the loops for reports.
struct PoolMetrics: Sendable {
    /// Responses by their status codes.
    private(set) var responses = SparseCounts()
    /// Ends that were not the backend's response, by ``AnswerReason``.
    var reasons = SparseCounts()
    /// Answers of backends that were refused, by the rule that they broke.
    var faults: [String: UInt64] = [:]
    /// From the end of a request's head to the end of its response.
    var duration = DurationHistogram()
    var requestBytes: UInt64 = 0
    var responseBytes: UInt64 = 0
    /// What became of requests, by ``StickySession/Result``; empty in pools without sticky cookies.
    private(set) var sessions: [UInt64] = []
    /// Copies of other pools' requests that were sent here.
    var mirrors: UInt64 = 0
    /// Copies that were not: too long a body, too many under way, or no backend with room.
    var mirrorsDropped: UInt64 = 0
    /// Retries that the pool's budget or limit forbade.
    var retriesRefused: UInt64 = 0

    /// Counts a response; codes outside 100 to 999 do not occur.
    mutating func countResponse(status: Int) {
        if (100...999).contains(status) { self.responses.add(status) }
    }

    /// Counts what became of a request in a pool with sticky cookies.
    mutating func countSession(_ result: StickySession.Result) {
        if self.sessions.isEmpty { self.sessions = StickySession.Result.allCases.map { _ in 0 } }
        self.sessions[Int(result.rawValue)] &+= 1
    }

    mutating func merge(_ other: PoolMetrics) {
        self.responses.merge(other.responses)
        self.reasons.merge(other.reasons)
        self.faults.merge(other.faults, uniquingKeysWith: &+)
        if self.sessions.isEmpty {
            self.sessions = other.sessions
        } else {
            for (index, count) in other.sessions.enumerated() { self.sessions[index] &+= count }
        }
        self.duration.merge(other.duration)
        self.requestBytes &+= other.requestBytes
        self.responseBytes &+= other.responseBytes
        self.mirrors &+= other.mirrors
        self.mirrorsDropped &+= other.mirrorsDropped
        self.retriesRefused &+= other.retriesRefused
    }
}

/// Counts by numbers of which few occur, such as status codes.
struct SparseCounts: Sendable {
    /// The lowest number first; of status codes 200 is nearly always that one.
    private(set) var all: [(number: Int, count: UInt64)] = []

    mutating func add(_ number: Int, times: UInt64 = 1) {
        var index = 0
        while index < self.all.count, self.all[index].number < number { index += 1 }
        if index < self.all.count, self.all[index].number == number {
            self.all[index].count &+= times
        } else {
            self.all.insert((number, times), at: index)
        }
    }

    mutating func merge(_ other: Self) {
        for (number, count) in other.all { self.add(number, times: count) }
    }
}

extension PoolReport {
    /// Adds what event loops counted for the pool as a whole; its backends are there already.
    mutating func add(_ metrics: PoolMetrics) {
        for (status, count) in metrics.responses.all { self.responses["\(status)"] = Int(clamping: count) }
        for (reason, count) in metrics.reasons.all {
            self.reasons["\(AnswerReason.names[reason])"] = Int(clamping: count)
        }
        self.faults = metrics.faults.mapValues { Int(clamping: $0) }
        self.duration = metrics.duration.report
        self.requestBytes = Int(clamping: metrics.requestBytes)
        self.responseBytes = Int(clamping: metrics.responseBytes)
        // Here 0 is a result, too.
        let sessions = zip(StickySession.Result.allCases, metrics.sessions).map { ("\($0.name)", Int(clamping: $1)) }
        self.sessions = Dictionary(uniqueKeysWithValues: sessions)
        self.mirrors = Int(clamping: metrics.mirrors)
        self.mirrorsDropped = Int(clamping: metrics.mirrorsDropped)
        self.retriesRefused = Int(clamping: metrics.retriesRefused)
        self.traffic = self.traffic(durations: metrics.duration.counts)
    }

    /// What clients see; where only connections are counted, those count as requests.
    private func traffic(durations: [UInt64]) -> Tally {
        let inFlight = self.backends.reduce(0) { $0 + $1.inFlight.local }
        let answered = durations.reduce(0, &+)
        guard answered > 0 else {
            let all = self.backends.map(\.counts) + [self.former]
            let (requests, failures) = all.reduce((0, 0)) { ($0.0 + $1.requests, $0.1 + $1.failures) }
            return Tally(requests: UInt64(requests), failures: UInt64(failures), inFlight: inFlight)
        }
        let errors = self.responses.reduce(0) { $1.key >= "500" ? $0 + $1.value : $0 }
        return Tally(requests: answered, failures: UInt64(errors), inFlight: inFlight, durations: durations)
    }
}

extension AnswerReason {
    /// In the order of their counts.
    static let names = Self.allCases.map(\.name)
}

extension [UInt64] {
    /// What occurred, by the names of the metric.
    func named(_ names: [StaticString]) -> [String: Int] {
        var counts: [String: Int] = [:]
        for (name, count) in zip(names, self) where count > 0 { counts["\(name)"] = Int(clamping: count) }
        return counts
    }
}

/// Counts of durations by upper bounds.
struct DurationHistogram: Sendable {
    /// In microseconds: 0.5 ms to 60 s, about three a decade.
    static let bounds: [UInt32] = Tally.bounds
    /// Histograms share it until they count something.
    private static let noCounts = [UInt64](repeating: 0, count: Self.bounds.count + 1)
    private static let emptyReport = Histogram(
        bounds: Self.bounds.map { Double($0) / 1_000_000 },
        counts: Self.noCounts.map { Int($0) },
        sum: 0
    )

    /// Counts by bound, the last one for everything above.
    private(set) var counts = Self.noCounts
    private(set) var sumMicroseconds: UInt64 = 0

    /// Counts one duration in nanoseconds.
    mutating func record(nanoseconds: UInt64) {
        let microseconds = nanoseconds / 1_000
        let bounds = Self.bounds
        var bucket = 0
        while bucket < bounds.count, microseconds > bounds[bucket] { bucket += 1 }
        self.counts[bucket] &+= 1
        self.sumMicroseconds &+= microseconds
    }

    mutating func merge(_ other: DurationHistogram) {
        for (index, count) in other.counts.enumerated() where count > 0 { self.counts[index] &+= count }
        self.sumMicroseconds &+= other.sumMicroseconds
    }

    /// In seconds.
    var report: Histogram {
        var report = Self.emptyReport
        for (index, count) in self.counts.enumerated() where count > 0 { report.counts[index] = Int(clamping: count) }
        report.sum = Double(self.sumMicroseconds) / 1_000_000
        return report
    }
}
