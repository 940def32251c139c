import ApusConfiguration
import Base
import Logging
import NIOConcurrencyHelpers
import NIOPosix
import SharedTables
import Statistics

/// Replicates a shared table with the other members and persists it to disk.
final class TableReplicator: Sendable {
    /// The interval for pulling a member's changes and for writing the file.
    private static let syncInterval = Duration.seconds(5)
    /// Throttles saving large tables: each multiple of this file size adds one sync interval between writes.
    private static let bytesPerInterval = 1 << 20
    private static let maxFileSize = 256 << 20

    private struct State {
        var cursors: [String: SharedTableCursor] = [:]
        /// The table's change count at the last write.
        var savedChangeCount: UInt64 = 0
        /// The file size at the last write.
        var fileSize = 0
        var lastWriteFailed = false
    }

    private let table: SharedTable
    private let topics: (news: MemberRPC.Topic, changes: MemberRPC.Topic)
    private let path: String
    private let rpc: MemberRPC
    private let logger: Logger
    private let state = NIOLockedValueBox(State())
    private let writeQueue = AsyncSerialQueue()

    /// Creates a replicator.
    ///
    /// `name`, such as `bans`, names both the file and the RPC topics.
    init(_ table: SharedTable, name: String, _ part: Node.ClusterContext) {
        (self.table, self.rpc, self.logger) = (table, part.rpc, part.logger)
        self.topics = (.init("\(name) news"), .init("\(name) changes"))
        self.path = "\(part.configuration.node.stateDirectory)/\(name)-\(PercentEncoding.encode(part.name)).bin"
        self.rpc.handle(self.topics.news) { (page: SharedTablePage) in
            table.merge(page.records, now: WallClock.milliseconds)
            return NoContent()
        }
        self.rpc.handle(self.topics.changes) { (cursor: SharedTableCursor) in table.page(after: cursor) }
    }

    /// Restores the table from its state file before the node accepts requests.
    func restore() async {
        let (table, path) = (self.table, self.path)
        let isRead = try? await NIOThreadPool.singleton.runIfActive {
            let file = try? FileContents(path: path, maxSize: Self.maxFileSize, isRegular: true)
            guard let file, !table.read(file: file.bytes, now: WallClock.milliseconds) else { return true }
            FileOperations.move(path, to: path + ".damaged")
            return false
        }
        if isRead == false {
            self.logger.warning("damaged state file moved aside", metadata: ["file": "\(path)"])
        }
        self.state.withLockedValue { $0.savedChangeCount = table.writeCount }
    }

    /// Runs until cancelled.
    ///
    /// `alongside` is called on each push, to send related data.
    func run(alongside: @escaping @Sendable () async -> Void = {}) async {
        await withDiscardingTaskGroup { group in
            group.addTask { await self.pushChanges(alongside) }
            group.addTask { await self.pullChanges() }
            var (rounds, writtenIn) = (0, 0)
            while (try? await Task.sleep(for: Self.syncInterval)) != nil {
                rounds += 1
                if rounds.isMultiple(of: 12) { self.table.removeExpired(now: WallClock.milliseconds) }
                guard rounds - writtenIn > self.state.withLockedValue({ $0.fileSize }) / Self.bytesPerInterval else {
                    continue
                }
                writtenIn = rounds
                _ = await self.saveIfChanged()
            }
        }
        // Use a new task, because a cancelled one cannot wait for the write.
        _ = await Task { await self.saveIfChanged() }.value
    }

    // MARK: Members

    /// Pushes local changes to all members and waits for their responses.
    func send(_ records: [SharedTableRecord]) async {
        guard !records.isEmpty else { return }
        _ = await self.rpc.call(self.topics.news, SharedTablePage(records), for: NoContent.self)
    }

    private func pushChanges(_ alongside: @escaping @Sendable () async -> Void) async {
        await withDiscardingTaskGroup { group in
            for await _ in self.table.updates {
                // An unresponsive member must not delay updates to the others.
                group.addTask { await self.send(self.table.takeUnsentRecords()) }
                group.addTask { await alongside() }
                // Each push needs a connection per member, so larger clusters batch for longer.
                try? await Task.sleep(for: .milliseconds(max(200, 4 * self.rpc.peers.count)))
            }
        }
    }

    /// Periodically pulls from the next responding member in name order, so every entry travels around the ring.
    private func pullChanges() async {
        var isRead = false
        while (try? await Task.sleep(for: isRead ? Self.syncInterval : .milliseconds(500))) != nil {
            let (others, own) = (self.rpc.peers, self.rpc.localName)
            self.state.withLockedValue { state in state.cursors = state.cursors.filter { others.contains($0.key) } }
            for member in (others.filter { $0 > own } + others.filter { $0 < own }).prefix(3) {
                guard await self.pull(from: member) else { continue }
                isRead = true
                break
            }
        }
    }

    private func pull(from member: String) async -> Bool {
        while !Task.isCancelled {
            let cursor = self.state.withLockedValue { $0.cursors[member] } ?? SharedTableCursor()
            let responses = await self.rpc.call(self.topics.changes, cursor, of: [member], for: SharedTablePage.self)
            guard let page = responses[member] else { return false }
            self.table.merge(page.records, now: WallClock.milliseconds)
            self.state.withLockedValue { $0.cursors[member] = page.cursor }
            if !page.hasMore { return true }
        }
        return false
    }

    // MARK: Persistence

    /// Writes the file if the table has changed, and returns the error message on failure.
    func saveIfChanged() async -> String? { await self.writeQueue.run { await self.performSave() } ?? nil }

    private func performSave() async -> String? {
        let (table, path, changes) = (self.table, self.path, self.table.writeCount)
        guard self.state.withLockedValue({ $0.savedChangeCount }) != changes else { return nil }
        var reason: String?
        do {
            try await NIOThreadPool.singleton.runIfActive {
                let bytes = table.serializedFile
                self.state.withLockedValue { $0.fileSize = bytes.count }
                try FileOperations.replace(path, with: bytes, isPrivate: true)
            }
        } catch {
            reason = "\(path): \((error as? FileOperations.Failure)?.text ?? "\(error)")"
        }
        let isFirstFailure = self.state.withLockedValue { [reason] state in
            defer { state.lastWriteFailed = reason != nil }
            if reason == nil { state.savedChangeCount = changes }
            return !state.lastWriteFailed
        }
        if let reason, isFirstFailure {
            self.logger.warning(
                "cannot write state file; its entries are persisted only on other members",
                metadata: ["reason": "\(reason)"]
            )
        }
        return reason
    }
}
