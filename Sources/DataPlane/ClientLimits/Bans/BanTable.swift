package import ApusConfiguration
package import Base
import HTTPWire
package import SharedTables
import Synchronization

/// A node's bans and offense counts, shared by all event loops and kept across reloads.
///
/// Times are Unix milliseconds. An entry's `inlineValue` is a rate limit in requests per minute, or 0 for a full ban.
package final class BanTable: Sendable {
    /// How long after a ban expires a repeat offender still gets a longer ban, in milliseconds.
    private static let escalationPeriodMilliseconds: UInt64 = 86_400_000

    private struct OffenseTrackingState {
        var offenses = BanRuleOffenseCounts()
        /// Whether offenses and automatic bans stay local to this node, because a configuration rollout may still be rolled back.
        var isProvisional = false
    }

    /// The bans of individual clients, identified by IP address or by a hashed request attribute.
    package let clientBans: SharedTable
    /// Manual bans of whole networks, looked up once per prefix length in use.
    package let networkBans: SharedTable
    /// The automatic bans created while a configuration rollout is uncommitted; they are neither replicated nor saved.
    private let provisionalBans: SharedTable
    /// Counts configuration rollbacks, so that a request that began under a rolled-back ban rule cannot trigger a ban.
    let configurationRollbackCount = Atomic<UInt8>(0)
    private let prefixLengthCache = Mutex<(changes: UInt64, all: [Int])>((0, []))
    private let offenseTrackingState = Mutex(OffenseTrackingState())
    private let blocklistsBySource = Mutex<[String: IPBlocklist]>([:])
    private let createdBans = Mutex<(count: Int, unlogged: [SharedTableRecord])>((0, []))
    /// The memory of the client bans at which rules create no more.
    private let maxBanBytes: Atomic<Int> = Atomic(.max)
    private let skippedBans: Atomic<Int> = Atomic(0)
    private let nodeName: String

    package init(nodeName: String, seed: UInt64 = .random(in: 1 ... .max)) {
        func makeClientTable() -> SharedTable { SharedTable(entries: 192_000, bytes: 64 << 20, seed: seed) }
        (self.nodeName, self.clientBans, self.provisionalBans) = (nodeName, makeClientTable(), makeClientTable())
        self.networkBans = SharedTable(entries: 16_384, bytes: 8 << 20, seed: seed)
    }

    /// Limits the bytes of the bans that rules create and of the offense counts; no active ban is lifted for it.
    package func setMemoryLimits(bans: Int, offenses: Int) {
        self.maxBanBytes.store(bans, ordering: .relaxed)
        let clients: Int = min(BanRuleOffenseCounts.maxClients, offenses / BanRuleOffenseCounts.bytesPerClient)
        self.offenseTrackingState.withLock { $0.offenses.capacity = clients }
    }

    /// Whether any ban has ever been recorded.
    var hasRecordedBans: Bool {
        self.clientBans.writeCount != 0 || self.networkBans.writeCount != 0 || self.provisionalBans.writeCount != 0
    }

    package func table(of key: SharedTableKey) -> SharedTable {
        key.kind >= BanSubject.clientKind ? self.clientBans : self.networkBans
    }

    /// Returns the replicated and the provisional (node-local) bans of a client or network, including expired ones.
    package func banEntries(for key: SharedTableKey) -> SharedTableValue? {
        guard let provisional = self.provisionalBans.value(for: key) else { return self.table(of: key).value(for: key) }
        return self.clientBans.value(for: key)?.merging(provisional) ?? provisional
    }

    /// Returns this node's latest ban entry for a client or network to a member that is about to ban or unban it.
    package func respondToPeerLookup(_ key: SharedTableKey) -> SharedTablePage {
        SharedTablePage(self.banEntries(for: key).map { [SharedTableRecord(key, $0.latest)] } ?? [])
    }

    /// Passes each client's or network's active ban or rate limit to `body`, in batches.
    package func forEachBatchOfActiveBans(now: UInt64, _ body: ([SharedTableRecord]) -> Void) {
        for table in [self.clientBans, self.networkBans, self.provisionalBans] {
            table.forEachBatch { records in
                var active: [SharedTableRecord] = []
                for record in records where record.key != active.last?.key {
                    if table === self.provisionalBans, self.clientBans[record.key] != nil { continue }
                    guard let entry = self.banEntries(for: record.key)?.activeBan(now: now) else { continue }
                    active.append(SharedTableRecord(record.key, entry))
                }
                body(active)
            }
        }
    }

    /// The active ban or rate limit for a client or network, if any.
    package func activeBanOrRateLimit(of subject: BanSubject, now: @autoclosure () -> UInt64) -> SharedTableEntry? {
        self.banEntries(for: subject.key)?.activeBan(now: now())
    }

    /// The active ban or rate limit for an IP address.
    ///
    /// A ban takes precedence over a rate limit, and an entry for the client over one for its network.
    package func activeRecord(for address: IPAddress, now: @autoclosure () -> UInt64) -> SharedTableRecord? {
        let client = BanSubject(client: address)
        var found = self.activeBanOrRateLimit(of: client, now: now()).map { SharedTableRecord(client.key, $0) }
        guard self.networkBans.writeCount != 0 else { return found }
        for length in self.bannedNetworkPrefixLengths
        where found?.entry.inlineValue != 0 && (length > 96 || !address.isIPv4) {
            let network = BanSubject.network(IPNetwork(address, prefixLength: length - (address.isIPv4 ? 96 : 0)))
            guard let entry = self.activeBanOrRateLimit(of: network, now: now()), found == nil || entry.inlineValue == 0
            else {
                continue
            }
            found = SharedTableRecord(network.key, entry)
        }
        return found
    }

    private var bannedNetworkPrefixLengths: [Int] {
        let changes = self.networkBans.writeCount
        return self.prefixLengthCache.withLock { prefixLengthCache in
            guard prefixLengthCache.changes != changes else { return prefixLengthCache.all }
            var all: Set<Int> = []
            self.networkBans.forEachBatch { all.formUnion($0.lazy.map { Int($0.key.kind) }) }
            prefixLengthCache = (changes, all.sorted(by: >))
            return prefixLengthCache.all
        }
    }

    /// Fills the blocklists that a reload adds to a listener, so that no blocked client gets in before they are loaded.
    ///
    /// A file is read now, which blocks. A URL takes over the addresses of the lists that the reload removes.
    package func prepareBlocklists(of listener: Listener, replacing previous: Listener?) {
        let old: [IPBlocklistSource] = previous?.banRules.flatMap(\.blocklists) ?? []
        let new: [IPBlocklistSource] = listener.banRules.flatMap(\.blocklists)
        let removed: [IPBlocklist] = old.filter { !new.map(\.location).contains($0.location) }.map(self.blocklist)
        for source in new where !old.map(\.location).contains(source.location) {
            let copy = IPBlocklist()
            if case .file(let path) = source, (try? copy.replaceEntries(file: path)) != nil {
                self.blocklist(source).blockUntilLoaded([copy])
            } else {
                self.blocklist(source).blockUntilLoaded(removed)
            }
        }
    }

    /// Returns the IP blocklist for a configured file or URL.
    ///
    /// The list is empty until first loaded.
    package func blocklist(_ source: IPBlocklistSource) -> IPBlocklist {
        self.blocklistsBySource.withLock { blocklists in
            let list = blocklists[source.location] ?? IPBlocklist()
            blocklists[source.location] = list
            return list
        }
    }

    // MARK: Manual bans

    /// Bans or rate-limits a subject until `end`.
    ///
    /// An `end` that is not in the future lifts the ban. The change supersedes the local entries and `remoteEntries`.
    package func setBan(
        _ subject: BanSubject,
        until end: UInt64,
        rateLimit limit: Int = 0,
        reason: String,
        superseding remoteEntries: [SharedTableEntry] = [],
        now: UInt64
    ) -> SharedTableRecord {
        // Store an unban with end time 0, so that it is in the past on every member despite clock skew.
        var entry = SharedTableEntry(writtenAt: now, validUntil: end > now ? end : 0, retainedUntil: end)
        (entry.inlineValue, entry.isManual) = (UInt32(clamping: limit), true)
        entry.content = BinaryPacker.encode(
            BanInfo(
                escalationLevel: 0,
                reason: reason,
                createdByNode: self.nodeName,
                durationMilliseconds: max(end, now) - now
            )
        )
        for other in remoteEntries { entry.advanceTimestamps(past: other) }
        if let provisional = self.provisionalBans[subject.key] { entry.advanceTimestamps(past: provisional) }
        return SharedTableRecord(subject.key, self.table(of: subject.key).update(subject.key) { _ in entry } ?? entry)
    }

    // MARK: Uncommitted revisions

    /// Stops replicating new offenses and automatic bans until the rollout is committed or rolled back.
    package func beginProvisionalBans() { self.offenseTrackingState.withLock { $0.isProvisional = true } }

    /// Replicates the bans created while the rollout was uncommitted, and resumes replicating new bans.
    package func commitProvisionalBans(now: UInt64) {
        guard self.offenseTrackingState.withLock({ exchange(&$0.isProvisional, with: false) }) else { return }
        self.provisionalBans.forEachBatch { self.clientBans.mergeAndReplicate($0, now: now) }
        self.provisionalBans.removeExpired(now: .max)
    }

    /// Lifts the bans created during an uncommitted rollout, clears all offenses, and resumes replicating new bans.
    package func discardProvisionalBans() {
        self.offenseTrackingState.withLock { state in
            guard state.isProvisional else { return }
            state = OffenseTrackingState()
            self.configurationRollbackCount.wrappingAdd(1, ordering: .relaxed)
        }
        self.provisionalBans.removeExpired(now: .max)
    }

    // MARK: Rules

    /// Counts an offense against a ban rule, unless the client resent a wrong password or token that was already counted.
    func recordOffense(of offender: BanRuleOffenseTracker, credentialHash credential: Int?, now: UInt64) {
        var (one, rule) = (BanRuleOffenseReport(), offender.rule)
        (one.ruleID, one.subject, one.count, one.windowMilliseconds) = (
            rule.id, offender.subjectToBan.key, 1, rule.windowMilliseconds
        )
        self.offenseTrackingState.withLock { state in
            guard offender.configurationRollbacksAtStart == self.configurationRollbackCount.load(ordering: .relaxed)
            else { return }
            if let credential, !state.offenses.recordCredentialIfNew(hash: credential, of: one, now: now) {
                return
            }
            self.addOffenses(one, by: offender, to: &state, now: now)
        }
        self.clientBans.signalLocalChange()
    }

    /// Counts offenses reported by another node.
    package func receive(_ offenses: [BanRuleOffenseReport], now: UInt64) {
        for some in offenses {
            self.offenseTrackingState.withLock { self.addOffenses(some, by: nil, to: &$0, now: now) }
        }
    }

    private func addOffenses(
        _ offenses: BanRuleOffenseReport,
        by tracker: BanRuleOffenseTracker?,
        to state: inout OffenseTrackingState,
        now: UInt64
    ) {
        let value = self.banEntries(for: offenses.subject)
        // A rate-limited client that keeps offending can still be banned.
        guard value?.activeBan(now: now)?.inlineValue != 0 else { return }
        let previous = value?.latest
        let since = previous?.inlineValue == 0 ? previous?.writtenAt ?? 0 : 0
        guard let offender = state.offenses.add(offenses, by: tracker, lastBanChangeAt: since, now: now) else { return }
        guard previous != nil || self.hasRoomForBan else {
            self.skippedBans.add(1, ordering: .relaxed)
            return
        }
        let level =
            min(
                32,
                previous.map {
                    $0.validUntil &+ Self.escalationPeriodMilliseconds > now ? BanInfo($0).escalationLevel : 0
                } ?? 0
            ) + 1
        let duration = offender.rule.banDuration(escalationLevel: level)
        var entry = SharedTableEntry(
            writtenAt: now,
            validUntil: now + duration,
            retainedUntil: now + duration + Self.escalationPeriodMilliseconds
        )
        entry.content = BinaryPacker.encode(
            BanInfo(
                escalationLevel: level,
                reason: offender.banReason,
                createdByNode: self.nodeName,
                durationMilliseconds: duration
            )
        )
        if let previous { entry.advanceTimestamps(past: previous) }
        let record = SharedTableRecord(offenses.subject, entry)
        if state.isProvisional {
            self.provisionalBans.merge([record], now: now)
        } else {
            self.clientBans.mergeAndReplicate([record], now: now)
        }
        self.createdBans.withLock { createdBans in
            createdBans.count += 1
            if createdBans.unlogged.count < 10 { createdBans.unlogged.append(record) }
        }
    }

    private var hasRoomForBan: Bool {
        self.clientBans.memoryBytes + self.provisionalBans.memoryBytes < self.maxBanBytes.load(ordering: .relaxed)
    }

    /// Returns the number of bans that rules could not create since the last call, for lack of memory.
    package func takeSkippedBanCount() -> Int { self.skippedBans.exchange(0, ordering: .relaxed) }

    /// Removes and returns the local offenses not yet reported to other members.
    package func takeUnreportedOffenses() -> [BanRuleOffenseReport] {
        self.offenseTrackingState.withLock { state in
            let offenses = state.offenses.takeUnreportedOffenses()
            return state.isProvisional ? [] : offenses
        }
    }

    /// The first ten bans created by rules on this node since the last call, for logging.
    package func takeNewBans() -> [SharedTableRecord] {
        self.createdBans.withLock { createdBans in
            defer { createdBans.unlogged = [] }
            return createdBans.unlogged
        }
    }

    /// The number of bans created by rules on this node.
    package var createdBanCount: Int { self.createdBans.withLock { $0.count } }

    /// Removes expired offenses, ended bans that crowd the table, and blocklists that are not in `sources`.
    package func removeExpired(keepingBlocklists sources: [IPBlocklistSource], now: UInt64) {
        self.offenseTrackingState.withLock { $0.offenses.removeExpired(now: now) }
        self.provisionalBans.removeExpired(now: now)
        // An ended ban only lengthens the client's next one, so it makes room for new bans.
        self.clientBans.evictAutomaticEntries(beyond: self.maxBanBytes.load(ordering: .relaxed) / 4 * 3, endingBy: now)
        self.blocklistsBySource.withLock { blocklists in
            for (location, list) in blocklists
            where list.entryCount > 0 && !sources.contains(where: { $0.location == location }) {
                blocklists[location] = nil
            }
        }
    }
}
