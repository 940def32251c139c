import ApusConfiguration
import Base
import Control
import HTTPWire
import Logging
import Routing
import ServiceLifecycle
import Sharing
import Statistics

/// Shares bans and offenses with other members, persists bans, and executes ban commands.
final class BanService: Service {
    private static let topic = MemberRPC.Topic("offenses")

    private struct Message: Packable, Sendable {
        var offenses: [OffenseReport] = []

        mutating func pack(_ packer: inout Packer) { packer.list(&self.offenses) }
    }

    let book: BanTable
    private let keepers: (clients: TableReplicator, networks: TableReplicator)
    private let lists: BanListRefresher
    private let configuration: @Sendable () -> Configuration
    private let questions: MemberRPC
    private let logger: Logger

    /// Creates the service.
    ///
    /// `configuration` returns the active configuration.
    init(
        _ book: BanTable,
        _ part: Node.ClusterContext,
        client: RemoteListClient,
        configuration: @escaping @Sendable () -> Configuration
    ) {
        (self.book, self.configuration, self.questions, self.logger) = (
            book, configuration, part.questions, part.logger
        )
        self.keepers = (
            TableReplicator(book.clients, name: "bans", part), TableReplicator(book.networks, name: "banned-networks", part)
        )
        self.lists = BanListRefresher(book, client: client, logger: part.logger)
        part.questions.answer(Self.topic) { (message: Message) in
            book.receive(message.offenses, now: WallClock.milliseconds)
            return NoContent()
        }
    }

    private var sources: [BanList] { self.configuration().listeners.flatMap(\.bans).flatMap(\.lists) }

    /// Loads persisted bans and file-based lists before the node accepts requests.
    func restore() async {
        await self.keepers.clients.restore()
        await self.keepers.networks.restore()
        for case .file(let path) in self.sources { await self.lists.refresh(.file(path)) }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { group in
                group.addTask { await self.keepers.clients.run { await self.sendOffenses() } }
                group.addTask { await self.keepers.networks.run() }
                var rounds = 0
                repeat {
                    // A slow server must not delay the other lists.
                    for source in self.sources { group.addTask { await self.lists.refresh(source) } }
                    self.logNewBans()
                    rounds += 1
                    if rounds.isMultiple(of: 30) { self.book.sweep(keeping: self.sources, now: WallClock.milliseconds) }
                } while (try? await Task.sleep(for: .seconds(2))) != nil
            }
        }
    }

    private func sendOffenses() async {
        let message = Message(offenses: self.book.takeUntoldOffenses())
        guard !message.offenses.isEmpty else { return }
        _ = await self.questions.ask(Self.topic, message, for: NoContent.self)
    }

    /// Logs new bans at `info`, because the dashboard shows higher levels to every viewer.
    private func logNewBans() {
        for ban in self.book.takeNewBans().map({ BanReport($0) }) {
            let seconds = Int(ban.until - ban.since)
            self.logger.info(
                "client banned",
                metadata: ["client": "\(ban.client)", "seconds": "\(seconds)", "reason": "\(ban.reason)"]
            )
        }
    }

    /// The number of active bans and rate limits.
    var count: Int {
        var count = 0
        self.withRecords { count += $0.count }
        return count
    }

    private func withRecords(_ body: ([SharedTableRecord]) -> Void) {
        let now = WallClock.milliseconds
        for table in [self.book.clients, self.book.networks] {
            table.withParts { body($0.filter { $0.entry.end > now }) }
        }
    }
}

extension BanService: BanAdmin {
    func report(client: String?, most: Int) async -> BansDocument? {
        var (report, records) = (BansDocument(), [SharedTableRecord]())
        guard let client else {
            self.withRecords { part in
                report.count += part.count
                let oldest = records.count < most ? 0 : records.last?.entry.time ?? .max
                records = Array(
                    (records + part.filter { $0.entry.time > oldest }).sorted { $0.entry.time > $1.entry.time }.prefix(
                        most
                    )
                )
            }
            (report.bans, report.lists) = (records.map { BanReport($0) }, self.lists.report(self.sources))
            return report
        }
        guard let subject = BanSubject(client) else { return nil }
        let now = WallClock.milliseconds
        var record = self.book.entry(of: subject, now: now).map { SharedTableRecord(subject.key, $0) }
        if case .network(let network) = subject {
            let address = IPAddress(client) ?? network.address
            record = record ?? self.book.record(for: address, now: now)
            report.lists = self.lists.report(self.sources.filter { self.book.list($0).contains(address) })
        }
        report.bans = record.map { [BanReport($0)] } ?? []
        report.count = report.bans.count
        return report
    }

    func carryOut(_ order: BanRequest) async -> CommandOutcome {
        guard let subject = BanSubject(order.client) else {
            return .missing("\(order.client.prefix(64)) is not an address, a network or a key listed by apus bans")
        }
        let now = WallClock.milliseconds
        if order.duration == nil, self.book.table(of: subject)[subject.key] == nil {
            return .missing("\(subject.text) is not banned directly; apus bans \(subject.text) shows matching bans")
        }
        if order.duration != nil, let obstacle = self.obstacle(to: subject, order) { return .conflict(obstacle) }
        let end = now + (order.duration?.nanoseconds ?? 0) / 1_000_000
        let reason = order.reason.isEmpty ? "by an operator" : TextSanitizer.of(order.reason, bytesMax: 200)
        let record = self.book.set(subject, until: end, limit: order.limit ?? 0, reason: reason, now: now)
        let keeper = self.book.table(of: subject) === self.book.clients ? self.keepers.clients : self.keepers.networks
        self.logger.info(
            order.duration == nil ? "ban removed" : "client banned",
            metadata: ["client": "\(subject.text)", "reason": "\(reason)"]
        )
        await keeper.send(record.map { [$0] } ?? [])
        return await keeper.write().map { .notKept($0) } ?? .done
    }

    /// Returns the reason a client may not be banned, if any.
    private func obstacle(to subject: BanSubject, _ order: BanRequest) -> String? {
        guard case .network(let network) = subject else {
            return order.limit == nil ? nil : "a key can be banned but not rate-limited"
        }
        if let own = order.own.compactMap({ IPAddress($0) }).first(where: network.contains) {
            return "\(subject.text) would lock out \(own.text), which sent this command"
        }
        guard network.prefix >= (network.address.isIPv4 ? 104 : 16) else {
            return "\(subject.text) is too large; the shortest allowed prefix is /8 for IPv4 and /16 for IPv6"
        }
        let configuration = self.configuration()
        let spared = [
            ("is in a ban's except list", configuration.neverBanned),
            (
                "is a trusted proxy of a listener",
                configuration.listeners.flatMap { $0.trustedProxies + $0.acceptProxy }
            ),
        ]
        for (why, ranges) in spared
        where AddressSet(ranges).networks.contains(where: {
            $0.prefix <= network.prefix && $0.contains(network.address)
        }) {
            return "\(subject.text) \(why), and is never banned"
        }
        return nil
    }
}

extension BanReport {
    fileprivate init(_ record: SharedTableRecord) {
        self.init()
        let facts = BanInfo(record.entry)
        (self.client, self.reason, self.origin) = (BanSubject(record.key).text, facts.reason, facts.origin)
        self.limit = record.entry.number == 0 ? nil : Int(record.entry.number)
        (self.since, self.until) = (Double(record.entry.time) / 1_000, Double(record.entry.end) / 1_000)
    }
}
