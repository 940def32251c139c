/// The counts of a node at one moment.
package struct Reading: Sendable {
    /// The monotonic time.
    package var time: Duration
    package var subjects: SubjectList
    /// Its counts since the start, in the same order.
    package var counts: [Tally]

    package init(time: Duration, subjects: SubjectList, counts: [Tally]) {
        self.time = time
        self.subjects = subjects
        self.counts = counts
    }

    /// The traffic per minute since an earlier reading; zero for subjects that did not exist then.
    package func perMinute(since earlier: Reading) -> [Tally] {
        let seconds = (time - earlier.time) / .seconds(1)
        guard subjects !== earlier.subjects else {
            return zip(counts, earlier.counts).map { $0.perMinute(since: $1, seconds: seconds) }
        }
        let counted = zip(earlier.subjects.all, earlier.counts).lazy.filter { $0.1 != Tally() }
        let former = Dictionary(counted, uniquingKeysWith: { first, _ in first })
        return zip(subjects.all, counts).map { $1.perMinute(since: former[$0] ?? Tally(), seconds: seconds) }
    }
}

/// The readings of the last seconds, from which the present rates follow.
package struct Readings: Sendable {
    /// The time over which present rates are measured; with a shorter one they would vary too much.
    private static let span = Duration.seconds(5)
    /// How much shorter it may be where readings are not that far apart.
    private static let tolerance = Duration.milliseconds(500)

    private var readings: [Reading] = []
    /// The present traffic per minute, in the order of the last reading's subjects.
    package private(set) var present: [Tally] = []

    package init() {}

    package var last: Reading? { readings.last }

    package mutating func add(_ reading: Reading) {
        // Of the readings that are old enough only the latest is needed.
        let start = readings.lastIndex { reading.time - $0.time >= Self.span - Self.tolerance } ?? 0
        readings.removeFirst(min(start, readings.count))
        present = readings.first.map { reading.perMinute(since: $0) } ?? reading.counts.map { _ in Tally() }
        readings.append(reading)
    }

    /// Adds the counts of a report, and puts the present rates in their stead.
    package mutating func add(_ report: inout NodeReport, at time: Duration) {
        var (all, counts) = ([TallySubject](), [Tally]())
        all.reserveCapacity(present.count)
        counts.reserveCapacity(present.count)
        report.visitTraffic { subject, traffic in
            all.append(subject)
            counts.append(traffic)
        }
        let former = last?.subjects
        let subjects = former.flatMap { $0.all == all ? $0 : nil } ?? SubjectList(all)
        add(Reading(time: time, subjects: subjects, counts: counts))
        var rates = present[...]
        report.visitTraffic { _, traffic in traffic = rates.popFirst() ?? Tally() }
    }
}

extension NodeReport {
    /// Shows all traffic, in the order that ``SubjectList`` wants.
    fileprivate mutating func visitTraffic(_ visit: (TallySubject, inout Tally) -> Void) {
        visit(.node, &traffic)
        for index in pools.indices { visit(TallySubject(.pool, pools[index].name), &pools[index].traffic) }
        for pool in pools.indices {
            for index in pools[pool].backends.indices {
                let subject = TallySubject(.backend, pools[pool].name, pools[pool].backends[index].name)
                visit(subject, &pools[pool].backends[index].traffic)
            }
        }
        for index in listeners.indices {
            visit(TallySubject(.listener, listeners[index].name), &listeners[index].traffic)
        }
        for listener in listeners.indices {
            for index in listeners[listener].routes.indices {
                let subject = TallySubject(.route, listeners[listener].name, "\(index)")
                visit(subject, &listeners[listener].routes[index].traffic)
            }
        }
    }
}
