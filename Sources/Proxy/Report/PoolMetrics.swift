import Backends
import Routing
import Statistics

/// One pool's counters on one event loop, merged across loops for reports.
struct PoolMetrics: Sendable {
    /// Responses by their status codes.
    private(set) var responsesByStatus = SparseCounts()
    /// Local errors and aborts, by ``LocalResponseReason``.
    var errorsByReason = SparseCounts()
    /// Rejected backend responses, by the rule they violated.
    var invalidResponses: [String: UInt64] = [:]
    /// Request durations, measured from the end of the request head to the end of the response.
    var duration = DurationHistogram()
    var requestBytes: UInt64 = 0
    var responseBytes: UInt64 = 0
    /// Sticky session outcomes, by ``StickySession/Result``; empty in pools without sticky cookies.
    private(set) var stickySessionOutcomes: [UInt64] = []
    /// Requests mirrored to this pool.
    var mirroredRequests: UInt64 = 0
    /// Mirrored requests dropped for body size, the concurrency limit or lack of a backend.
    var mirrorsDropped: UInt64 = 0
    /// Retries denied by the pool's budget or limit.
    var retriesRefused: UInt64 = 0

    /// Counts a response; codes outside 100 to 999 do not occur.
    mutating func countResponse(status: Int) {
        if (100...999).contains(status) { self.responsesByStatus.add(status) }
    }

    mutating func countSession(_ result: StickySession.Result) {
        if self.stickySessionOutcomes.isEmpty {
            self.stickySessionOutcomes = StickySession.Result.allCases.map { _ in 0 }
        }
        self.stickySessionOutcomes[Int(result.rawValue)] &+= 1
    }

    mutating func merge(_ other: PoolMetrics) {
        self.responsesByStatus.merge(other.responsesByStatus)
        self.errorsByReason.merge(other.errorsByReason)
        self.invalidResponses.merge(other.invalidResponses, uniquingKeysWith: &+)
        if self.stickySessionOutcomes.isEmpty {
            self.stickySessionOutcomes = other.stickySessionOutcomes
        } else {
            for (index, count) in other.stickySessionOutcomes.enumerated() {
                self.stickySessionOutcomes[index] &+= count
            }
        }
        self.duration.merge(other.duration)
        self.requestBytes &+= other.requestBytes
        self.responseBytes &+= other.responseBytes
        self.mirroredRequests &+= other.mirroredRequests
        self.mirrorsDropped &+= other.mirrorsDropped
        self.retriesRefused &+= other.retriesRefused
    }
}

/// Counters for a sparse set of integers, such as status codes.
struct SparseCounts: Sendable {
    /// Sorted in ascending order, so status 200 is nearly always found first.
    private(set) var entries: [(number: Int, count: UInt64)] = []

    mutating func add(_ number: Int, times: UInt64 = 1) {
        var index = 0
        while index < self.entries.count, self.entries[index].number < number { index += 1 }
        if index < self.entries.count, self.entries[index].number == number {
            self.entries[index].count &+= times
        } else {
            self.entries.insert((number, times), at: index)
        }
    }

    mutating func merge(_ other: Self) {
        for (number, count) in other.entries { self.add(number, times: count) }
    }
}

extension PoolReport {
    /// Fills in the pool-wide counters.
    ///
    /// The backends must already be set.
    mutating func add(_ metrics: PoolMetrics) {
        for (status, count) in metrics.responsesByStatus.entries { self.responses["\(status)"] = Int(clamping: count) }
        for (reason, count) in metrics.errorsByReason.entries {
            self.errorsByReason["\(LocalResponseReason.names[reason])"] = Int(clamping: count)
        }
        self.invalidResponses = metrics.invalidResponses.mapValues { Int(clamping: $0) }
        self.duration = metrics.duration.report
        self.requestBytes = Int(clamping: metrics.requestBytes)
        self.responseBytes = Int(clamping: metrics.responseBytes)
        // Include zero counts too.
        let sessions = zip(StickySession.Result.allCases, metrics.stickySessionOutcomes).map {
            ("\($0.name)", Int(clamping: $1))
        }
        self.stickyOutcomes = Dictionary(uniqueKeysWithValues: sessions)
        self.mirroredRequests = Int(clamping: metrics.mirroredRequests)
        self.droppedMirrorRequests = Int(clamping: metrics.mirrorsDropped)
        self.retriesRejected = Int(clamping: metrics.retriesRefused)
        self.traffic = self.traffic(durations: metrics.duration.counts)
    }

    /// Summarizes traffic as clients see it.
    ///
    /// Without request durations, connections count as requests.
    private func traffic(durations: [UInt64]) -> TrafficStats {
        let inFlight = self.backends.reduce(0) { $0 + $1.inFlight.local }
        let completed = durations.reduce(0, &+)
        guard completed > 0 else {
            let all = self.backends.map(\.counts) + [self.removedBackendCounts]
            let (requests, failures) = all.reduce((0, 0)) { ($0.0 + $1.requests, $0.1 + $1.failures) }
            return TrafficStats(requests: UInt64(requests), failures: UInt64(failures), inFlight: inFlight)
        }
        let errors = self.responses.reduce(0) { $1.key >= "500" ? $0 + $1.value : $0 }
        return TrafficStats(requests: completed, failures: UInt64(errors), inFlight: inFlight, durations: durations)
    }
}

extension LocalResponseReason {
    /// The names, indexed by raw value.
    static let names = Self.allCases.map(\.name)
}

extension [UInt64] {
    /// Returns the nonzero counts, keyed by name.
    func keyedByName(_ names: [StaticString]) -> [String: Int] {
        var counts: [String: Int] = [:]
        for (name, count) in zip(names, self) where count > 0 { counts["\(name)"] = Int(clamping: count) }
        return counts
    }
}

/// A histogram of durations with fixed buckets.
struct DurationHistogram: Sendable {
    /// The bucket bounds in microseconds: 0.5 ms to 60 s, about three per decade.
    static let bounds: [UInt32] = TrafficStats.durationBucketBounds
    /// Storage shared by all histograms until their first write.
    private static let zeroCounts = [UInt64](repeating: 0, count: Self.bounds.count + 1)
    private static let emptyReport = Histogram(
        bounds: Self.bounds.map { Double($0) / 1_000_000 },
        counts: Self.zeroCounts.map { Int($0) },
        sum: 0
    )

    /// The count per bucket, with an overflow bucket last.
    private(set) var counts = Self.zeroCounts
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

    /// The histogram with values in seconds.
    var report: Histogram {
        var report = Self.emptyReport
        for (index, count) in self.counts.enumerated() where count > 0 { report.counts[index] = Int(clamping: count) }
        report.sum = Double(self.sumMicroseconds) / 1_000_000
        return report
    }
}
