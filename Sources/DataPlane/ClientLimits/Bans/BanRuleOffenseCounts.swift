package import Base
import SharedTables

/// One client's offenses against one rule on one node, as reported to other members.
package struct BanRuleOffenseReport: BinaryPackable, Sendable, Equatable {
    var ruleID: UInt64 = 0
    var subject = SharedTableKey(high: 0, low: 0, kind: 0)
    var count = 0
    /// The ban rule's counting window in milliseconds, after which these offenses expire.
    var windowMilliseconds: UInt64 = 0

    package init() {}

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&ruleID)
        subject.pack(&packer)
        packer.packInteger(&count)
        packer.packInteger(&windowMilliseconds)
    }
}

/// The unexpired offenses of all clients across the cluster.
///
/// Times are milliseconds on this node's clock.
struct BanRuleOffenseCounts {
    struct Key: Hashable {
        var rule: UInt64
        var subject: SharedTableKey
    }

    private struct CredentialKey: Hashable {
        var client: Key
        var credential: Int
    }

    private struct Record {
        /// Offense counts by time, oldest first.
        var buckets: [(time: UInt64, count: Int)] = []
        var window: UInt64 = 0
        /// When the client was last banned or unbanned; only later offenses are counted here.
        var lastBanChangeTime: UInt64 = 0
        /// The client's last offending request on this node.
        ///
        /// Only nodes that saw an offense create the ban, which avoids duplicates from every node.
        var offender: BanRuleOffenseTracker?

        var sum: Int { self.buckets.reduce(0) { $0 + $1.count } }
    }

    static let maxClients: Int = 65_536
    /// The memory of a client's record and of a rejected credential, with their part of the spare capacity.
    static let bytesPerClient: Int = 512
    /// The maximum number of clients to report in one cluster message.
    private static let maxUnreportedClients: Int = 4_096
    /// The number of time buckets per ban rule window.
    ///
    /// Offenses in the same bucket share a timestamp.
    private static let bucketsPerWindow: UInt64 = 32

    /// The number of clients to track, which is lower on a small node.
    var capacity: Int = Self.maxClients
    private var records: [Key: Record] = [:]
    private var unreportedOffenses: [Key: BanRuleOffenseReport] = [:]
    /// For each rejected password or token, the time until which resending it does not count as another failed login.
    private var deduplicationExpiryByCredential: [CredentialKey: UInt64] = [:]

    var recordCount: Int { self.records.count }

    /// Remembers a rejected credential, and returns false if it was already counted within the window.
    mutating func recordCredentialIfNew(hash credential: Int, of offense: BanRuleOffenseReport, now: UInt64) -> Bool {
        let key = CredentialKey(client: Key(rule: offense.ruleID, subject: offense.subject), credential: credential)
        if let end = self.deduplicationExpiryByCredential[key], end > now { return false }
        if self.deduplicationExpiryByCredential.count >= self.capacity {
            self.deduplicationExpiryByCredential.removeAll()
        }
        self.deduplicationExpiryByCredential[key] = now &+ offense.windowMilliseconds
        return true
    }

    /// Adds offenses and returns the offender if its rule's threshold is reached.
    ///
    /// `offender` is nil for offenses on other nodes. `since` is the write time of the last ban or unban, or 0. Counting
    /// restarts when `since` changes. It comes from another node's clock, so it is not compared with `now`.
    mutating func add(
        _ offenses: BanRuleOffenseReport,
        by offender: BanRuleOffenseTracker?,
        lastBanChangeAt since: UInt64,
        now: UInt64
    )
        -> BanRuleOffenseTracker?
    {
        let key = Key(rule: offenses.ruleID, subject: offenses.subject)
        if self.records.count >= self.capacity { self.evictLeastOffending(now: now) }
        var record = self.records.removeValue(forKey: key) ?? Record()
        (record.window, record.offender) = (offenses.windowMilliseconds, offender ?? record.offender)
        if since != 0, since != record.lastBanChangeTime { (record.buckets, record.lastBanChangeTime) = ([], since) }
        record.buckets.removeAll { $0.time &+ offenses.windowMilliseconds <= now }
        let count = min(offenses.count, 1 << 20)
        if let last = record.buckets.last, now &- last.time <= offenses.windowMilliseconds / Self.bucketsPerWindow {
            record.buckets[record.buckets.count - 1].count += count
        } else {
            record.buckets.append((now, count))
        }
        if let offender = record.offender, record.sum >= offender.rule.offenseThreshold { return offender }
        self.records[key] = record
        if offender != nil,
            self.unreportedOffenses.count < Self.maxUnreportedClients
                || self.unreportedOffenses[key] != nil
        {
            var report = offenses
            report.count += self.unreportedOffenses[key]?.count ?? 0
            self.unreportedOffenses[key] = report
        }
        return nil
    }

    mutating func takeUnreportedOffenses() -> [BanRuleOffenseReport] {
        defer { self.unreportedOffenses = [:] }
        return Array(self.unreportedOffenses.values)
    }

    /// Removes clients whose offenses have all expired.
    mutating func removeExpired(now: UInt64) {
        self.deduplicationExpiryByCredential = self.deduplicationExpiryByCredential.filter { $0.value > now }
        self.records = self.records.filter { ($0.value.buckets.last?.time ?? 0) &+ $0.value.window > now }
    }

    /// Frees space by evicting the half of the clients with the fewest offenses.
    private mutating func evictLeastOffending(now: UInt64) {
        self.removeExpired(now: now)
        let sums = self.records.map { (key: $0.key, sum: $0.value.sum) }.sorted { $0.sum > $1.sum }
        for (key, _) in sums.dropFirst(self.capacity / 2) { self.records[key] = nil }
    }
}
