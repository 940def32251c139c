import ApusConfiguration
import Base
import Gossip
import Logging
import NIOConcurrencyHelpers
import SharedTables

/// Runs a shared table's replica on the real network, disk and clock.
final class SharedTableReplicator: Sendable {
    /// The interval for fetching shared table changes from another cluster member, and for saving changes to disk.
    private static let syncInterval = Duration.seconds(5)
    /// The number of sync intervals between checks whether the file needs compaction.
    private static let syncIntervalsPerCompactionCheck = 12
    /// The bytes of state file size that add one sync interval to the minimum time between compactions.
    ///
    /// Larger files are thus rewritten less often.
    private static let fileBytesPerCompactionDelayStep = 1 << 20

    private struct Environment: TableReplicaEnvironment {
        let tableName: String
        let rpc: MemberRPC
        let saveRequests = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
        let start = ContinuousClock.now

        var localName: String { self.rpc.localNodeName }
        var peerNames: [String] { self.rpc.membersWithEncryptedRPC }
        var now: UInt64 { WallClock.unixMilliseconds }
        var uptime: Duration { .now - self.start }

        func topic(_ topic: ReplicationRequestKind) -> MemberRPC.Topic {
            // A full page takes several round trips.
            MemberRPC.Topic("\(self.tableName) \(topic.rawValue)", usesLongTimeout: topic == .pull)
        }

        func sendRequest<Response: BinaryPackable & Sendable>(
            _ kind: ReplicationRequestKind,
            _ request: some BinaryPackable & Sendable,
            to members: [String]
        ) async -> [String: Response] {
            await self.rpc.call(self.topic(kind), request, on: members, expecting: Response.self)
        }

        func requestSave() { self.saveRequests.continuation.yield() }

        func sleep(for duration: Duration) async throws { try await Task.sleep(for: duration) }
    }

    private struct State {
        var isCompactionDue = false
        var lastWriteFailed = false
    }

    let replica: TableReplica
    private let environment: Environment
    private let path: String
    private let logger: Logger
    private let problems: StateFileProblems
    private let state = NIOLockedValueBox(State())

    /// Creates a replicator, whose RPC topics begin like the name of its file.
    init(_ table: SharedTable, kind: SharedStateKind, _ context: Node.ClusterContext) {
        self.environment = Environment(tableName: kind.prefixes[0], rpc: context.rpc)
        (self.logger, self.problems) = (context.logger, context.directory.problems)
        self.path = kind.path(node: context.name, in: context.configuration.node.stateDirectory)
        let store = SharedTablePersister(table, file: SharedTableStateFile(path: self.path))
        self.replica = TableReplica(store, environment: self.environment)
        context.rpc.registerHandler(for: self.environment.topic(.push), self.replica.handlePush)
        context.rpc.registerHandler(for: self.environment.topic(.pull), self.replica.handlePull)
    }

    /// Responds to other members' lookups of single keys.
    func setLookupHandler(_ handler: @escaping @Sendable (SharedTableKey) -> SharedTablePage) {
        self.environment.rpc.registerHandler(for: self.environment.topic(.lookup), handler)
    }

    /// Restores the table from its state file before the node accepts requests.
    func restore() async {
        let error = try? await BlockingQueue.stateDirectory.run {
            self.replica.persister.restore(now: WallClock.unixMilliseconds)
        }
        guard let error else { return }
        if let problem = self.writeProtection {
            self.problems.record(problem, for: self.path)
            return self.logger.error("cannot save \(problem)")
        }
        self.logger.warning(
            "damaged state file moved aside",
            metadata: ["file": "\(self.path)", "reason": "\(error.message)"]
        )
        await self.save()
    }

    /// Describes a file that the node could not load and therefore does not replace.
    private var writeProtection: String? {
        self.replica.persister.writeProtection.map {
            "\(self.path): the file \($0.message); fix or remove it, and restart the node"
        }
    }

    /// Replicates the table until cancelled.
    ///
    /// `onEachPush` is called whenever changes are pushed to the other members, so that the caller can send related
    /// data.
    func run(onEachPush: @escaping @Sendable () async -> Void = {}) async {
        await withDiscardingTaskGroup { group in
            group.addTask { await self.pushChanges(onEachPush) }
            group.addTask { await self.pullChanges() }
            group.addTask { await self.scheduleSaves() }
            for await _ in self.environment.saveRequests.stream { await self.save() }
        }
        await self.saveAtShutdown()
    }

    // MARK: Members

    private func pushChanges(_ onEachPush: @escaping @Sendable () async -> Void) async {
        await withDiscardingTaskGroup { group in
            for await _ in self.replica.persister.table.localChangeSignals {
                // An unresponsive member must not delay updates to the others.
                group.addTask { await self.replica.pushLocalChanges() }
                group.addTask { await onEachPush() }
                // Each push takes a query per member, so larger clusters batch for longer.
                try? await Task.sleep(for: .milliseconds(max(200, 4 * self.environment.peerNames.count)))
            }
        }
    }

    private func pullChanges() async {
        while await self.waitUntilPullIsDue() { await self.replica.pullChangesFromNextPeer() }
    }

    private func waitUntilPullIsDue() async -> Bool {
        guard self.environment.peerNames.isEmpty else { return (try? await Task.sleep(for: Self.syncInterval)) != nil }
        // Poll more often while no other member is known, so that the table is synced soon after one appears.
        return await Ticker.wait(every: .milliseconds(500)) { !self.environment.peerNames.isEmpty }
    }

    // MARK: Persistence

    /// Saves the table without waiting for the next interval.
    func requestSave() { self.environment.requestSave() }

    /// Saves the table in a new task, because a cancelled one cannot wait for the file write.
    func saveAtShutdown() async { await Task { await self.save() }.value }

    private func scheduleSaves() async {
        let store = self.replica.persister
        var (intervals, hasGarbage) = (0, false)
        while await Ticker.wait(every: Self.syncInterval) {
            intervals += 1
            if self.replica.removeExpired() { hasGarbage = true }
            if intervals.isMultiple(of: Self.syncIntervalsPerCompactionCheck), !store.table.isDurable {
                hasGarbage = store.hasAppendedSinceCompaction || hasGarbage
                if hasGarbage, intervals > store.fileSize / Self.fileBytesPerCompactionDelayStep {
                    self.state.withLockedValue { $0.isCompactionDue = true }
                    (intervals, hasGarbage) = (0, false)
                }
            }
            self.environment.requestSave()
        }
    }

    private func save() async {
        let compacts = self.state.withLockedValue { exchange(&$0.isCompactionDue, with: false) }
        let error: SharedTableFileError? = try? await BlockingQueue.stateDirectory.run {
            let error: SharedTableFileError? = self.replica.persister.save(
                compacting: compacts,
                now: self.environment.uptime
            )
            self.problems.record(self.writeProtection ?? error?.message, for: self.path)
            return error
        }
        let hadFailed = self.state.withLockedValue { exchange(&$0.lastWriteFailed, with: error != nil) }
        guard let error, !hadFailed else { return }
        self.logger.warning(
            self.environment.peerNames.isEmpty
                ? "cannot write state file; recent changes will be lost on restart"
                : "cannot write state file; its entries are persisted only on other members",
            metadata: ["reason": "\(error.message)"]
        )
    }
}
