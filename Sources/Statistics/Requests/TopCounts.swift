/// How often the most frequent of many texts have occurred, in bounded memory.
///
/// No count is too high, and none is too low by more than ``error``; that holds for texts without a count, too.
package struct TopCounts: Sendable, Equatable {
    package var counts: [String: Int] = [:]
    package var error = 0

    package init() {}

    package mutating func add(_ other: Self) {
        counts.merge(other.counts, uniquingKeysWith: &+)
        error &+= other.error
    }

    /// The texts with the highest counts, the highest first.
    package func first(_ most: Int) -> [(key: String, value: Int)] {
        Array(counts.sorted { $0.value == $1.value ? $0.key < $1.key : $0.value > $1.value }.prefix(most))
    }

    /// Forgets all but so many texts.
    package mutating func keep(_ most: Int) {
        guard counts.count > most else { return }
        let kept = first(most + 1)
        error &+= kept[most].value
        counts = Dictionary(uniqueKeysWithValues: kept.prefix(most).map { ($0.key, $0.value) })
    }

    private struct Row: Packable {
        var text = ""
        var count = 0

        mutating func pack(_ packer: inout Packer) {
            packer.text(&text)
            packer.number(&count)
        }
    }

    mutating func pack(_ packer: inout Packer) {
        var rows = counts.map { Row(text: $0.key, count: $0.value) }
        packer.list(&rows)
        packer.number(&error)
        if packer.isReading { counts = Dictionary(rows.map { ($0.text, $0.count) }, uniquingKeysWith: &+) }
    }
}

/// Who has sent most requests in some time, for what, and what has failed most.
package struct TopTraffic: Packable, Sendable, Equatable {
    package var requests = 0
    package var clients = TopCounts()
    /// Requests that failed, by client.
    package var failingClients = TopCounts()
    /// By host and path.
    package var paths = TopCounts()
    /// By status, host and path.
    package var failures = TopCounts()

    package init() {}

    package mutating func add(_ other: Self) {
        requests &+= other.requests
        clients.add(other.clients)
        failingClients.add(other.failingClients)
        paths.add(other.paths)
        failures.add(other.failures)
    }

    /// Forgets all but so many texts of each kind.
    package mutating func keep(_ most: Int) {
        clients.keep(most)
        failingClients.keep(most)
        paths.keep(most)
        failures.keep(most)
    }

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&requests)
        clients.pack(&packer)
        failingClients.pack(&packer)
        paths.pack(&packer)
        failures.pack(&packer)
    }
}

/// The same for each of the last minutes.
package struct TopMinutes: Packable, Sendable, Equatable {
    package static let count = 5
    /// Texts of each kind that a node keeps for a minute.
    private static let kept = 1_000

    /// The present minute first.
    package private(set) var minutes = Array(repeating: TopTraffic(), count: Self.count)
    /// The number of the present minute.
    private var present: UInt64 = 0

    package init() {}

    /// Adds traffic of a minute, which is counted since 1970; earlier ones are forgotten.
    package mutating func add(_ traffic: TopTraffic, minute: UInt64) {
        // A clock that is set back begins a new minute, too.
        let passed = Int(min(minute >= present ? minute - present : 1, UInt64(Self.count)))
        minutes = Array(repeating: TopTraffic(), count: passed) + minutes.dropLast(passed)
        present = minute
        minutes[0].add(traffic)
        minutes[0].keep(Self.kept)
    }

    /// Adds the minutes of another node.
    package mutating func add(_ other: Self) {
        for (index, minute) in other.minutes.prefix(Self.count).enumerated() { minutes[index].add(minute) }
    }

    /// The same with no more than so many texts of each kind for each minute.
    package func keeping(_ most: Int) -> Self {
        var less = self
        for index in minutes.indices { less.minutes[index].keep(most) }
        return less
    }

    package mutating func pack(_ packer: inout Packer) { packer.list(&minutes) }
}
