import Sharing
package import Statistics

/// One client's offenses against one rule on one node, as reported to other members.
package struct OffenseReport: Packable, Sendable, Equatable {
    var rule: UInt64 = 0
    var subject = SharedTableKey(high: 0, low: 0, kind: 0)
    var count = 0
    /// How long the offenses count, in milliseconds.
    var window: UInt64 = 0

    package init() {}

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&rule)
        subject.pack(&packer)
        packer.number(&count)
        packer.number(&window)
    }
}

/// The unexpired offenses of all clients across the cluster.
///
/// Times are milliseconds on this node's clock.
struct OffenseCounts {
    struct Key: Hashable {
        var rule: UInt64
        var subject: SharedTableKey
    }

    private struct Record {
        /// Offense counts by time, oldest first.
        var marks: [(time: UInt64, count: Int)] = []
        var window: UInt64 = 0
        /// Set once the client offends on this node.
        ///
        /// Only such nodes ban it, so that not every node sends the same ban.
        var rule: CompiledBanRule?

        var sum: Int { self.marks.reduce(0) { $0 + $1.count } }
    }

    /// The maximum number of clients tracked, and reported in one message.
    static let limits = (clients: 65_536, untold: 4_096)
    /// The time resolution: offenses within this fraction of a window share a timestamp.
    private static let grain: UInt64 = 32

    private var records: [Key: Record] = [:]
    private var untold: [Key: OffenseReport] = [:]

    var count: Int { self.records.count }

    /// Adds offenses and returns the rule if its threshold is reached.
    ///
    /// `rule` is nil for offenses on other nodes. Offenses before `since`, the end of the last ban, are ignored.
    mutating func add(_ offenses: OffenseReport, by rule: CompiledBanRule?, since: UInt64, now: UInt64) -> CompiledBanRule? {
        let key = Key(rule: offenses.rule, subject: offenses.subject)
        if self.records.count >= Self.limits.clients { self.makeRoom(now: now) }
        var record = self.records.removeValue(forKey: key) ?? Record()
        (record.window, record.rule) = (offenses.window, rule ?? record.rule)
        record.marks.removeAll { $0.time < since || $0.time &+ offenses.window <= now }
        let count = min(offenses.count, 1 << 20)
        if let last = record.marks.last, now &- last.time <= offenses.window / Self.grain {
            record.marks[record.marks.count - 1].count += count
        } else {
            record.marks.append((now, count))
        }
        if let rule = record.rule, record.sum >= rule.count { return rule }
        self.records[key] = record
        if rule != nil, self.untold.count < Self.limits.untold || self.untold[key] != nil {
            var told = offenses
            told.count += self.untold[key]?.count ?? 0
            self.untold[key] = told
        }
        return nil
    }

    mutating func takeUntold() -> [OffenseReport] {
        defer { self.untold = [:] }
        return Array(self.untold.values)
    }

    /// Removes clients whose offenses have all expired.
    mutating func sweep(now: UInt64) {
        self.records = self.records.filter { ($0.value.marks.last?.time ?? 0) &+ $0.value.window > now }
    }

    /// Keeps the half of the clients with the most offenses.
    private mutating func makeRoom(now: UInt64) {
        self.sweep(now: now)
        let sums = self.records.map { (key: $0.key, sum: $0.value.sum) }.sorted { $0.sum > $1.sum }
        for (key, _) in sums.dropFirst(Self.limits.clients / 2) { self.records[key] = nil }
    }
}
