package import ApusConfiguration
package import Base
import HTTPWire
package import SharedTables
import Statistics
import Synchronization

/// A node's bans and offense counts, shared by all event loops and kept across reloads.
///
/// Times are Unix milliseconds. An entry's `inlineValue` is a rate limit in requests per minute, or 0 for a full ban.
package final class BanTable: Sendable {
    /// How long after a ban expires a repeat offender still gets a longer ban, in milliseconds.
    private static let escalationPeriod: UInt64 = 86_400_000

    /// The bans of individual clients, identified by IP address or by a hashed request attribute.
    package let clientBans = SharedTable(entries: 192_000, bytes: 64 << 20, seed: .random(in: 1 ... .max))
    /// Manual bans of whole networks, looked up once per prefix length in use.
    package let networkBans = SharedTable(entries: 16_384, bytes: 8 << 20, seed: .random(in: 1 ... .max))
    private let prefixLengthCache = Mutex<(changes: UInt64, all: [Int])>((0, []))
    private let offenses = Mutex(OffenseCounts())
    private let blocklists = Mutex<[String: IPBlocklist]>([:])
    private let createdBans = Mutex<(count: Int, untold: [SharedTableRecord])>((0, []))
    private let node: String

    package init(node: String) { self.node = node }

    /// Whether any ban has ever been recorded.
    var hasRecordedBans: Bool { self.clientBans.writeCount != 0 || self.networkBans.writeCount != 0 }

    package func table(of subject: BanSubject) -> SharedTable {
        subject.key.kind >= BanSubject.clientKind ? self.clientBans : self.networkBans
    }

    /// The active ban or rate limit for a client or network, if any.
    package func entry(of subject: BanSubject, now: @autoclosure () -> UInt64) -> SharedTableEntry? {
        self.table(of: subject)[subject.key].flatMap { $0.end > now() ? $0 : nil }
    }

    /// The active entry for an address.
    ///
    /// A ban takes precedence over a limit, and a client entry over a network entry.
    package func activeRecord(for address: IPAddress, now: @autoclosure () -> UInt64) -> SharedTableRecord? {
        let client = BanSubject(client: address)
        var found = self.entry(of: client, now: now()).map { SharedTableRecord(client.key, $0) }
        guard self.networkBans.writeCount != 0 else { return found }
        for length in self.prefixLengths where found?.entry.inlineValue != 0 && (length > 96 || !address.isIPv4) {
            let network = BanSubject.network(IPNetwork(address, prefix: length - (address.isIPv4 ? 96 : 0)))
            guard let entry = self.entry(of: network, now: now()), found == nil || entry.inlineValue == 0 else {
                continue
            }
            found = SharedTableRecord(network.key, entry)
        }
        return found
    }

    private var prefixLengths: [Int] {
        let changes = self.networkBans.writeCount
        return self.prefixLengthCache.withLock { prefixLengthCache in
            guard prefixLengthCache.changes != changes else { return prefixLengthCache.all }
            var all: Set<Int> = []
            self.networkBans.forEachBatch { all.formUnion($0.lazy.map { Int($0.key.kind) }) }
            prefixLengthCache = (changes, all.sorted(by: >))
            return prefixLengthCache.all
        }
    }

    /// The blocklist for a source, which is empty until first loaded.
    package func blocklist(_ source: BanList) -> IPBlocklist {
        self.blocklists.withLock { blocklists in
            let list = blocklists[source.location] ?? IPBlocklist()
            blocklists[source.location] = list
            return list
        }
    }

    // MARK: Manual bans

    /// Bans or rate-limits a subject until `end`.
    ///
    /// An `end` that is not in the future lifts the ban.
    package func setBan(_ subject: BanSubject, until end: UInt64, limit: Int = 0, reason: String, now: UInt64)
        -> SharedTableRecord?
    {
        let entry = self.table(of: subject).update(subject.key) { existing in
            // Keep the new entry at least as long as the old one, so that a rejoining cluster member cannot restore the
            // old ban.
            var entry = SharedTableEntry(time: now, end: end, expiry: max(end, existing?.expiry ?? 0))
            (entry.inlineValue, entry.isEvictedLast) = (UInt32(clamping: limit), true)
            entry.content = Packer.bytes(BanInfo(level: 0, reason: reason, origin: self.node))
            return entry
        }
        return entry.map { SharedTableRecord(subject.key, $0) }
    }

    // MARK: Rules

    /// Counts an offense at this node.
    func recordOffense(_ subject: BanSubject, by rule: CompiledBanRule, now: UInt64) {
        var one = OffenseReport()
        (one.ruleID, one.subject, one.count, one.window) = (rule.id, subject.key, 1, rule.windowMilliseconds)
        self.add(one, by: rule, now: now)
        self.clientBans.signalUpdate()
    }

    /// Counts offenses reported by another node.
    package func receive(_ offenses: [OffenseReport], now: UInt64) {
        for some in offenses { self.add(some, by: nil, now: now) }
    }

    private func add(_ offenses: OffenseReport, by localRule: CompiledBanRule?, now: UInt64) {
        let previous = self.clientBans[offenses.subject]
        // A rate-limited client that keeps offending can still be banned.
        let since = previous?.inlineValue == 0 ? previous?.end ?? 0 : 0
        guard since <= now,
            let rule = self.offenses.withLock({ $0.add(offenses, by: localRule, since: since, now: now) })
        else {
            return
        }
        let entry = self.clientBans.update(offenses.subject) { existing in
            if let existing, existing.end > now, existing.inlineValue == 0 { return nil }
            let level = min(32, existing.map { $0.expiry > now ? BanInfo($0).level : 0 } ?? 0) + 1
            let end = now + rule.banDuration(level: level)
            var entry = SharedTableEntry(time: now, end: end, expiry: end + Self.escalationPeriod)
            entry.content = Packer.bytes(BanInfo(level: level, reason: rule.reason, origin: self.node))
            return entry
        }
        guard let entry else { return }
        self.createdBans.withLock { createdBans in
            createdBans.count += 1
            if createdBans.untold.count < 10 { createdBans.untold.append(SharedTableRecord(offenses.subject, entry)) }
        }
    }

    /// Removes and returns the local offenses not yet reported to other members.
    package func takeUnreportedOffenses() -> [OffenseReport] { self.offenses.withLock { $0.takeUnreported() } }

    /// The first ten bans created by rules on this node since the last call, for logging.
    package func takeNewBans() -> [SharedTableRecord] {
        self.createdBans.withLock { createdBans in
            defer { createdBans.untold = [] }
            return createdBans.untold
        }
    }

    /// The number of bans created by rules on this node.
    package var createdBanCount: Int { self.createdBans.withLock { $0.count } }

    /// Removes expired offenses, and blocklists that are not in `sources`.
    package func sweep(keeping sources: [BanList], now: UInt64) {
        self.offenses.withLock { $0.removeExpired(now: now) }
        self.blocklists.withLock { blocklists in
            for (location, list) in blocklists
            where list.count > 0 && !sources.contains(where: { $0.location == location }) {
                blocklists[location] = nil
            }
        }
    }
}
