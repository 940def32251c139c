package import Base

/// Approximate counts of the most frequent items, such as clients or paths, in bounded memory.
///
/// Counts are never too high, and too low by at most ``maxUndercount``. An unlisted item occurred at most that many
/// times.
package struct TopKCounts: Sendable, Equatable {
    package var countsByItem: [String: Int] = [:]
    package var maxUndercount = 0

    package init() {}

    package mutating func add(_ other: Self) {
        countsByItem.merge(other.countsByItem, uniquingKeysWith: &+)
        maxUndercount &+= other.maxUndercount
    }

    /// Returns the keys with the highest counts, in descending order.
    package func top(_ limit: Int) -> [(key: String, value: Int)] {
        Array(countsByItem.sorted { $0.value == $1.value ? $0.key < $1.key : $0.value > $1.value }.prefix(limit))
    }

    /// Keeps only the `limit` most frequent keys.
    package mutating func trim(toTop limit: Int) {
        guard countsByItem.count > limit else { return }
        let kept = top(limit + 1)
        maxUndercount &+= kept[limit].value
        countsByItem = Dictionary(uniqueKeysWithValues: kept.prefix(limit).map { ($0.key, $0.value) })
    }

    private struct Row: BinaryPackable {
        var text = ""
        var count = 0

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&text)
            packer.packInteger(&count)
        }
    }

    mutating func pack(_ packer: inout BinaryPacker) {
        var rows = countsByItem.map { Row(text: $0.key, count: $0.value) }
        packer.packList(&rows)
        packer.packInteger(&maxUndercount)
        if packer.isDecoding { countsByItem = Dictionary(rows.map { ($0.text, $0.count) }, uniquingKeysWith: &+) }
    }
}

/// The top clients, paths and failures of a period.
package struct TopTrafficRankings: BinaryPackable, Sendable, Equatable {
    package var requestCount = 0
    package var clients = TopKCounts()
    /// Requests that failed, by client.
    package var failingClients = TopKCounts()
    /// Requests by host and path.
    package var paths = TopKCounts()
    /// The counts of failed requests, keyed by status, host and path.
    package var failures = TopKCounts()

    package init() {}

    package mutating func add(_ other: Self) {
        requestCount &+= other.requestCount
        clients.add(other.clients)
        failingClients.add(other.failingClients)
        paths.add(other.paths)
        failures.add(other.failures)
    }

    /// Keeps only the `limit` most frequent clients, paths and failures.
    package mutating func trim(toTop limit: Int) {
        clients.trim(toTop: limit)
        failingClients.trim(toTop: limit)
        paths.trim(toTop: limit)
        failures.trim(toTop: limit)
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&requestCount)
        clients.pack(&packer)
        failingClients.pack(&packer)
        paths.pack(&packer)
        failures.pack(&packer)
    }
}

/// The ``TopTrafficRankings`` of each of the last few minutes.
package struct TopTrafficHistory: BinaryPackable, Sendable, Equatable {
    package static let retainedMinuteCount = 5
    /// The maximum number of clients, paths or failures kept in each table per minute.
    private static let maxEntriesPerTable = 1_000

    /// The top clients, paths and failures of each retained minute, newest first.
    package private(set) var trafficByMinute = Array(repeating: TopTrafficRankings(), count: Self.retainedMinuteCount)
    /// The current time, in minutes since the Unix epoch.
    private var currentUnixMinute: UInt64 = 0

    package init() {}

    /// Adds traffic for a minute since the Unix epoch, and drops expired minutes.
    package mutating func add(_ traffic: TopTrafficRankings, minute: UInt64) {
        // If the wall clock was set back, treat that as one elapsed minute.
        let passed = Int(
            min(minute >= currentUnixMinute ? minute - currentUnixMinute : 1, UInt64(Self.retainedMinuteCount))
        )
        trafficByMinute = Array(repeating: TopTrafficRankings(), count: passed) + trafficByMinute.dropLast(passed)
        currentUnixMinute = minute
        trafficByMinute[0].add(traffic)
        trafficByMinute[0].trim(toTop: Self.maxEntriesPerTable)
    }

    /// Merges another node's per-minute top traffic into this history.
    package mutating func add(_ other: Self) {
        for (index, minute) in other.trafficByMinute.prefix(Self.retainedMinuteCount).enumerated() {
            trafficByMinute[index].add(minute)
        }
    }

    /// Returns a copy with at most `limit` clients, paths and failures for each minute.
    package func trimmed(toTop limit: Int) -> Self {
        var less = self
        for index in trafficByMinute.indices { less.trafficByMinute[index].trim(toTop: limit) }
        return less
    }

    package mutating func pack(_ packer: inout BinaryPacker) { packer.packList(&trafficByMinute) }
}
