/// A snapshot of a node's traffic counters.
package struct CounterSample: Sendable {
    /// The monotonic time.
    package var time: Duration
    package var subjects: TrafficSubjectList
    /// The counters since startup of the node and each pool, backend, listener and route, in the order of `subjects`.
    package var counts: PackedTrafficStats

    package init(time: Duration, subjects: TrafficSubjectList, counts: PackedTrafficStats) {
        self.time = time
        self.subjects = subjects
        self.counts = counts
    }

    /// Returns the traffic per minute since an earlier sample.
    ///
    /// New subjects are counted from zero.
    package func perMinute(since earlier: CounterSample) -> PackedTrafficStats {
        let seconds = (time - earlier.time) / .seconds(1)
        guard subjects !== earlier.subjects else {
            return PackedTrafficStats(
                zip(counts, earlier.counts).lazy.map { $0.perMinute(since: $1, seconds: seconds) }
            )
        }
        var (positions, former) = ([Int: Int](), earlier.counts.makeIterator())
        for hash in earlier.subjects.hashes {
            let position = former.position
            if former.next() != TrafficStats() { positions[hash] = position }
        }
        return PackedTrafficStats(
            zip(subjects.hashes, counts).lazy.map { hash, count in
                count.perMinute(
                    since: positions[hash].map { earlier.counts[at: $0] } ?? TrafficStats(),
                    seconds: seconds
                )
            }
        )
    }
}

/// Computes current traffic rates from the counter samples of the last few seconds.
package struct TrafficRateMeter: Sendable {
    /// The window over which rates are measured.
    ///
    /// A shorter one would be too noisy.
    private static let window = Duration.seconds(5)
    /// How much shorter the window may be, to allow for sampling jitter.
    private static let windowTolerance = Duration.milliseconds(500)

    private var samples: [CounterSample] = []
    /// The current traffic per minute, in the order of the last sample's subjects.
    package private(set) var currentRates = PackedTrafficStats()

    package init() {}

    package var latestSample: CounterSample? { samples.last }

    package mutating func add(_ sample: CounterSample) {
        // Only the newest sample outside the window is needed.
        let start = samples.lastIndex { sample.time - $0.time >= Self.window - Self.windowTolerance } ?? 0
        samples.removeFirst(min(start, samples.count))
        currentRates =
            samples.first.map { sample.perMinute(since: $0) }
            ?? PackedTrafficStats(sample.counts.lazy.map { _ in TrafficStats() })
        samples.append(sample)
    }

    /// Records the counters collected from a complete node report as a new sample.
    package mutating func add(_ counted: CounterSampleBuilder, at time: Duration) {
        let all = counted.subjects
        let subjects = latestSample.flatMap { $0.subjects.hashes == all.hashes ? $0.subjects : nil } ?? all
        add(CounterSample(time: time, subjects: subjects, counts: PackedTrafficStats(joining: counted.counts)))
    }

    /// Replaces the counters in the most recently added report with the current rates.
    package func applyRates(into report: inout NodeReport) {
        var rates = currentRates.makeIterator()
        report.visitTraffic { _, traffic in traffic = rates.next() ?? TrafficStats() }
    }
}

/// Collects a report's counters incrementally.
package struct CounterSampleBuilder: Sendable {
    /// The subject hashes, grouped by kind.
    private var hashes = [[Int]](repeating: [], count: TrafficSubject.Kind.allCases.count)
    fileprivate var counts = [PackedTrafficStats](
        repeating: PackedTrafficStats(),
        count: TrafficSubject.Kind.allCases.count
    )
    private var pools: [TrafficSubject] = []

    package init() {}

    fileprivate var subjects: TrafficSubjectList {
        let recorded = hashes[...TrafficSubject.Kind.backend.rawValue].reduce(0) { $0 + $1.count }
        return TrafficSubjectList(
            hashes: hashes.flatMap(\.self),
            nodeAndPools: [.node] + pools,
            subjectsWithHistoryCount: recorded
        )
    }

    /// Adds the traffic counters of the next batch of pools.
    package mutating func add(_ pools: [PoolReport]) { add(NodeReport(pools: pools), hasNode: false) }

    /// Adds the node report's remaining traffic counters, after the batches of pools.
    package mutating func add(_ report: NodeReport) { add(report, hasNode: true) }

    private mutating func add(_ report: consuming NodeReport, hasNode: Bool) {
        report.visitTraffic { subject, traffic in
            guard hasNode || subject.kind != .node else { return }
            if subject.kind == .pool { pools.append(subject) }
            hashes[subject.kind.rawValue].append(subject.hashValue)
            counts[subject.kind.rawValue].append(traffic)
        }
    }
}

extension NodeReport {
    /// Visits all traffic counters in ``TrafficSubjectList`` order.
    fileprivate mutating func visitTraffic(_ visit: (TrafficSubject, inout TrafficStats) -> Void) {
        visit(.node, &traffic)
        for index in pools.indices { visit(TrafficSubject(.pool, pools[index].name), &pools[index].traffic) }
        for pool in pools.indices {
            for index in pools[pool].backends.indices {
                let subject = TrafficSubject(.backend, pools[pool].name, pools[pool].backends[index].name)
                visit(subject, &pools[pool].backends[index].traffic)
            }
        }
        for index in listeners.indices {
            visit(TrafficSubject(.listener, listeners[index].name), &listeners[index].traffic)
        }
        for listener in listeners.indices {
            for index in listeners[listener].routes.indices {
                let subject = TrafficSubject(.route, listeners[listener].name, "\(index)")
                visit(subject, &listeners[listener].routes[index].traffic)
            }
        }
    }
}
