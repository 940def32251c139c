import ApusConfiguration
import Base
import ClientLimits
import Control
import Gossip
import HTTPWire
import Logging
import Routing
import ServiceLifecycle
import SharedTables

/// Shares client bans and ban rule violations with other cluster members, persists bans, and executes ban commands.
final class BanService: Service {
    private static let offensesTopic = MemberRPC.Topic("offenses")

    private struct OffensesMessage: BinaryPackable, Sendable {
        var offenses: [BanRuleOffenseReport] = []

        mutating func pack(_ packer: inout BinaryPacker) { packer.packList(&self.offenses) }
    }

    let banTable: BanTable
    let replicators: (clients: SharedTableReplicator, networks: SharedTableReplicator)
    let blocklistRefresher: BlocklistRefresher
    private let configuration: @Sendable () -> Configuration
    private let rpc: MemberRPC
    private let isInsecureCluster: Bool
    private let logger: Logger

    /// Creates the service.
    ///
    /// `configuration` returns the active configuration.
    init(
        _ banTable: BanTable,
        _ part: Node.ClusterContext,
        client: AddressListDownloader,
        configuration: @escaping @Sendable () -> Configuration
    ) {
        (self.banTable, self.configuration, self.rpc, self.logger) = (
            banTable, configuration, part.rpc, part.logger
        )
        self.replicators = (
            SharedTableReplicator(banTable.clientBans, kind: .bans, part),
            SharedTableReplicator(banTable.networkBans, kind: .bannedNetworks, part)
        )
        self.replicators.clients.setLookupHandler(banTable.respondToPeerLookup)
        self.replicators.networks.setLookupHandler(banTable.respondToPeerLookup)
        self.isInsecureCluster = part.configuration.cluster != nil && !part.rpc.hasClusterKey
        self.blocklistRefresher = BlocklistRefresher(banTable, client: client, part)
        part.rpc.registerHandler(for: Self.offensesTopic) { (message: OffensesMessage) in
            banTable.receive(message.offenses, now: WallClock.unixMilliseconds)
            return EmptyPayload()
        }
    }

    private var configuredBlocklists: [IPBlocklistSource] {
        self.configuration().listeners.flatMap(\.banRules).flatMap(\.blocklists)
    }

    /// The configured blocklists that are still being loaded for the first time.
    var loadingBlocklists: [IPBlocklistSource] {
        self.configuredBlocklists.filter(self.blocklistRefresher.isAwaitingFirstLoad)
    }

    /// Loads persisted bans and file-based lists before the node accepts requests.
    func loadSavedBansAndBlocklists() async {
        await self.replicators.clients.restore()
        await self.replicators.networks.restore()
        await self.loadBlocklistFiles()
    }

    /// Loads the configuration's file-based lists that are not loaded yet.
    func loadBlocklistFiles() async {
        for case .file(let path) in self.configuredBlocklists { await self.blocklistRefresher.refresh(.file(path)) }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { group in
                group.addTask { await self.replicators.clients.run { await self.sendOffensesToMembers() } }
                group.addTask { await self.replicators.networks.run() }
                var rounds = 0
                repeat {
                    // Refresh the blocklists concurrently, so that one slow server does not delay the others.
                    for source in self.configuredBlocklists {
                        group.addTask { await self.blocklistRefresher.refresh(source) }
                    }
                    self.logNewBans()
                    rounds += 1
                    if rounds.isMultiple(of: 30) {
                        self.logSkippedBans()
                        self.banTable.removeExpired(
                            keepingBlocklists: self.configuredBlocklists,
                            now: WallClock.unixMilliseconds
                        )
                    }
                    if rounds.isMultiple(of: 1_800) {
                        await self.blocklistRefresher.removeUnusedSnapshots(keeping: self.configuredBlocklists)
                    }
                } while await Ticker.wait(every: .seconds(2))
            }
        }
    }

    /// Keeps new automatic bans local to this node, so that they can be lifted if a configuration rollout is rolled back.
    ///
    /// Call this before applying an uncommitted configuration revision. Repeated calls have no effect.
    func beginProvisionalBans() { self.banTable.beginProvisionalBans() }

    /// Shares with the cluster the bans that were kept local during a configuration rollout.
    ///
    /// Call this once the rollout's revision is committed.
    func commitProvisionalBans() { self.banTable.commitProvisionalBans(now: WallClock.unixMilliseconds) }

    /// Lifts the automatic bans created during a configuration rollout that was rolled back.
    ///
    /// Call this after the previous configuration is restored.
    func discardProvisionalBans() { self.banTable.discardProvisionalBans() }

    private func sendOffensesToMembers() async {
        let message = OffensesMessage(offenses: self.banTable.takeUnreportedOffenses())
        guard !message.offenses.isEmpty else { return }
        _ = await self.rpc.call(Self.offensesTopic, message, expecting: EmptyPayload.self)
    }

    /// Logs each new ban.
    ///
    /// The level is `info` because the message identifies the client, and the dashboard shows higher levels to every
    /// viewer.
    private func logNewBans() {
        for ban in self.banTable.takeNewBans().map({ BanReport($0) }) {
            let seconds = Int(ban.expiresAt - ban.startedAt)
            self.logger.info(
                "client banned",
                metadata: ["client": "\(ban.client)", "seconds": "\(seconds)", "reason": "\(ban.reason)"]
            )
        }
    }

    private func logSkippedBans() {
        let count: Int = self.banTable.takeSkippedBanCount()
        guard count > 0 else { return }
        self.logger.warning(
            "clients not banned because the ban table is full",
            metadata: ["count": "\(count)", "remedy": "add memory, or shorten the bans"]
        )
    }

    /// The number of active bans and rate limits.
    var activeBanCount: Int {
        var count = 0
        self.banTable.forEachBatchOfActiveBans(now: WallClock.unixMilliseconds) { count += $0.count }
        return count
    }
}

extension BanService: BanCommandHandler {
    func report(forClient client: String?, maxBans: Int) async -> BansDocument? {
        var (report, records) = (BansDocument(), [SharedTableRecord]())
        guard let client else {
            self.banTable.forEachBatchOfActiveBans(now: WallClock.unixMilliseconds) { part in
                report.totalBanCount += part.count
                let oldest = records.count < maxBans ? 0 : records.last?.entry.writtenAt ?? .max
                records = Array(
                    (records + part.filter { $0.entry.writtenAt > oldest }).sorted {
                        $0.entry.writtenAt > $1.entry.writtenAt
                    }.prefix(
                        maxBans
                    )
                )
            }
            (report.bans, report.blocklists) = (
                records.map { BanReport($0) }, self.blocklistRefresher.report(self.configuredBlocklists)
            )
            return report
        }
        guard let subject = BanSubject(client) else { return nil }
        let now = WallClock.unixMilliseconds
        var record = self.banTable.activeBanOrRateLimit(of: subject, now: now).map {
            SharedTableRecord(subject.key, $0)
        }
        if case .network(let network) = subject {
            let address = IPAddress(client) ?? network.address
            record = record ?? self.banTable.activeRecord(for: address, now: now)
            report.blocklists = self.blocklistRefresher.report(
                self.configuredBlocklists.filter { self.banTable.blocklist($0).contains(address) }
            )
        }
        report.bans = ((record.map { [$0] } ?? []) + self.imageAndCrossSiteBans(of: subject)).map { BanReport($0) }
        report.totalBanCount = report.bans.count
        return report
    }

    /// Returns a client's active partial bans, which block only its image or cross-site requests.
    ///
    /// These requests are banned separately because another website can make a browser send them.
    private func imageAndCrossSiteBans(of subject: BanSubject) -> [SharedTableRecord] {
        subject.forgeableRequestSubjects.compactMap { partial in
            self.banTable.activeBanOrRateLimit(of: partial, now: WallClock.unixMilliseconds).map {
                SharedTableRecord(partial.key, $0)
            }
        }
    }

    func execute(_ request: BanRequest) async -> (outcome: AdminCommandOutcome, delivery: BanPropagationResult) {
        guard let subject = BanSubject(request.client) else {
            let message = "\(request.client.prefix(64)) is not an address, a network or a key listed by apus bans"
            return (.notFound(message), BanPropagationResult())
        }
        if request.duration != nil, let obstacle = self.reasonNotToBan(subject, request) {
            return (.conflict(obstacle), BanPropagationResult())
        }
        let isClient = self.banTable.table(of: subject.key) === self.banTable.clientBans
        let replica = (isClient ? self.replicators.clients : self.replicators.networks).replica
        let remoteEntries = await replica.fetchEntriesFromPeers(for: subject.key)
        let partialBans = request.duration == nil && isClient ? self.imageAndCrossSiteBans(of: subject) : []
        if request.duration == nil, remoteEntries.isEmpty, partialBans.isEmpty,
            self.banTable.banEntries(for: subject.key) == nil
        {
            // Replicate an empty change, only to find the unreachable members: they may hold a ban that no other member
            // knows.
            let unreached = self.propagationResult(
                await replica.replicateAndSave([], waitsForAllMembers: false).members,
                banExpiry: nil
            )
            .unreachableMembers
            let message =
                "\(subject.text) is not banned directly; apus bans \(subject.text) shows matching bans"
                + (unreached.map { "; members not checked: \($0.joined(separator: ", "))" } ?? "")
            return (.notFound(message), BanPropagationResult())
        }
        let now = WallClock.unixMilliseconds
        let end = request.duration.map { now + $0.nanoseconds / 1_000_000 }
        let reason = request.reason.isEmpty ? "by an operator" : TextSanitizer.sanitize(request.reason, maxBytes: 200)
        let record = self.banTable.setBan(
            subject,
            until: end ?? now,
            rateLimit: request.requestsPerMinute ?? 0,
            reason: reason,
            superseding: remoteEntries,
            now: now
        )
        self.logger.info(
            request.duration == nil ? "ban removed" : "client banned",
            metadata: ["client": "\(subject.text)", "reason": "\(reason)"]
        )
        let lifted = partialBans.map { self.banTable.setBan(BanSubject($0.key), until: now, reason: reason, now: now) }
        let receipts = await replica.replicateAndSave([record] + lifted, waitsForAllMembers: true)
        return (
            receipts.local.unsavedReason.map { .notPersisted($0) } ?? .done,
            self.propagationResult(receipts.members, banExpiry: end)
        )
    }

    /// Reports which cluster members were unreachable or did not confirm saving a ban change.
    ///
    /// `banExpiry` is the ban's expiry in Unix milliseconds, or nil for an unban.
    private func propagationResult(_ writeStatusByMember: [String: ReplicaDiskWriteStatus], banExpiry: UInt64?)
        -> BanPropagationResult
    {
        BanPropagationResult(
            unreachableMembers: self.rpc.members(.live, .lost, .gone).map(\.identity.name).filter {
                writeStatusByMember[$0] == nil
            },
            unconfirmedMembers: writeStatusByMember.compactMapValues {
                $0.wallMilliseconds >= banExpiry ?? .max
                    ? "the ban has already expired according to the member's clock" : $0.unsavedReason
            },
            isLocalOnly: self.isInsecureCluster
        )
    }

    /// Returns the reason a client may not be banned, if any.
    private func reasonNotToBan(_ subject: BanSubject, _ request: BanRequest) -> String? {
        guard case .network(let network) = subject else {
            return request.requestsPerMinute == nil
                ? nil : "a ban with a rate limit requires an IP address or network, not a client key"
        }
        if let own = request.operatorAddresses.compactMap({ IPAddress($0) }).first(where: network.contains) {
            return "banning \(subject.text) would lock out \(own.text), which sent this command"
        }
        guard network.prefixLength >= (network.address.isIPv4 ? 104 : 16) else {
            return "\(subject.text) is too large; the shortest allowed prefix is /8 for IPv4 and /16 for IPv6"
        }
        let configuration = self.configuration()
        let exempt = [
            ("is in a ban's except list", configuration.banExemptions),
            (
                "is a trusted proxy of a listener",
                configuration.listeners.flatMap(\.neverBannedProxies)
            ),
        ]
        for (why, ranges) in exempt
        where AddressSet(ranges).networks.contains(where: {
            $0.prefixLength <= network.prefixLength && $0.contains(network.address)
        }) {
            return "\(subject.text) \(why), and is never banned"
        }
        return nil
    }
}

extension BanReport {
    fileprivate init(_ record: SharedTableRecord) {
        self.init()
        let info = BanInfo(record.entry)
        (self.client, self.reason, self.originNode) = (BanSubject(record.key).text, info.reason, info.createdByNode)
        self.requestsPerMinute = record.entry.inlineValue == 0 ? nil : Int(record.entry.inlineValue)
        let start =
            info.durationMilliseconds > 0
            ? record.entry.validUntil &- info.durationMilliseconds : record.entry.writtenAt
        (self.startedAt, self.expiresAt) = (Double(start) / 1_000, Double(record.entry.validUntil) / 1_000)
    }
}
