import ApusConfiguration
import Certificates
import Cluster
import Gossip
import Logging
import NIOConcurrencyHelpers
import ServiceLifecycle
import SharedTables

/// Keeps a starting node from accepting clients and ordering certificates until it has the cluster's state.
///
/// `cluster.join_timeout` bounds the wait, except for blocklists and while an outdated member is live.
final class StartupStateSyncBarrier: Service {
    /// The services that hold shared state.
    struct Holders: Sendable {
        let cluster: ClusterService
        let certificates: CertificateSyncService
        let bans: BanService
        let tables: [SharedStateKind: SharedTableReplicator]
        let rateLimits: RateLimitCopier
        let rollouts: RolloutService

        /// See ``StartupSync/Copy``.
        func copy(_ kind: SharedStateKind, from members: [String]) async -> Bool {
            func fromEach(_ copy: (String) async -> Bool) async -> Bool {
                for member in members where await !copy(member) { return false }
                return true
            }
            switch kind {
            case .overrides: return await fromEach { await self.cluster.copyState(fromMember: $0) }
            case .certificates: return await fromEach { await self.certificates.manager.copy(from: $0) }
            case .rateLimits: return await fromEach { await self.rateLimits.copy(from: $0) }
            case .rollouts: return await self.rollouts.copyHistory(from: members)
            case .bans, .bannedNetworks, .sessions, .stickyKeys, .activeBackends, .blocklists, .domains:
                return await self.tables[kind]?.replica.copy(from: members) == true
            }
        }
    }

    /// How long a starting node waits for blocklists of which it has no copy.
    private static let blocklistTimeout: Duration = .seconds(5)
    private static let blocklistRetryDelay: Duration = .milliseconds(100)
    /// How long a node that serves without a synced source keeps looking for one.
    private static let searchTime: Duration = .seconds(60)

    private enum Phase { case copying, applying, finished }

    private struct State {
        var phase: Phase = .copying
        var listDeadline: ContinuousClock.Instant?
        var hasListWaitExpired: Bool = false
    }

    private let holders: Holders
    /// Nil on a standalone node.
    private let sync: StartupSync?
    private let settings: Configuration.Cluster?
    private let readiness: NodeReadiness
    private let rpc: MemberRPC
    private let logger: Logger
    private let state: NIOLockedValueBox<State> = NIOLockedValueBox(State())
    /// Signals the service's task to download the IP blocklists that startup is waiting for.
    private let blocklistLoadRequests = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))

    init(_ holders: Holders, readiness: NodeReadiness, _ context: Node.ClusterContext) {
        (self.holders, self.readiness, self.rpc, self.logger) = (holders, readiness, context.rpc, context.logger)
        self.settings = context.configuration.cluster
        self.sync = context.configuration.cluster.map { _ in
            StartupSync(cluster: holders.cluster, rpc: context.rpc, logger: context.logger) {
                await holders.copy($0, from: $1)
            }
        }
        readiness.delayStartupForSharedState { [weak self] in self?.missingState() }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { group in
                group.addTask { await self.sync?.run() }
                group.addTask { try? await self.finishStartup() }
                for await _ in self.blocklistLoadRequests.stream {
                    for list in self.holders.bans.loadingBlocklists {
                        group.addTask { await self.holders.bans.blocklistRefresher.refresh(list) }
                    }
                    try? await Task.sleep(for: Self.blocklistRetryDelay)
                }
            }
        }
    }

    /// Waits for the copy, applies it, and lets the node serve.
    private func finishStartup() async throws {
        let deadline: ContinuousClock.Instant = try await self.waitForCopy()
        if let missing = self.sync?.missingState { self.warnOfTimeout(missing: missing) }
        self.state.withLockedValue { $0.phase = .applying }
        for table in self.holders.tables.values { table.replica.finishStartup() }
        self.holders.rollouts.finishStartup()
        try await StartupPoll.wait { !self.holders.rollouts.isCatchingUp || .now >= deadline }
        await self.holders.certificates.update()
        await self.holders.bans.loadBlocklistFiles()
        self.holders.certificates.manager.finishStartup()
        await self.holders.certificates.domains.finishStartup()
        self.state.withLockedValue { $0.phase = .finished }
        self.readiness.markSyncFinished()
        guard let sync = self.sync else { return }
        try await Task.sleep(for: Self.searchTime)
        sync.giveUp()
    }

    /// Waits for the copy or its deadline, which it returns; the timeout starts again after an outdated member has gone.
    private func waitForCopy() async throws -> ContinuousClock.Instant {
        while true {
            try await StartupPoll.wait { self.rpc.outdatedMembers.isEmpty }
            let deadline: ContinuousClock.Instant = .now + (self.settings?.joinTimeout ?? .zero)
            try await StartupPoll.wait {
                self.sync?.missingState == nil || .now >= deadline || !self.rpc.outdatedMembers.isEmpty
            }
            if self.rpc.outdatedMembers.isEmpty { return deadline }
        }
    }

    private func warnOfTimeout(missing: String) {
        guard self.settings?.seedAddresses.isEmpty == false || !self.rpc.liveMembers.isEmpty else { return }
        self.logger.warning(
            "no member sent the cluster's state within cluster.join_timeout; using the stored state",
            metadata: [
                "missing": "\(missing)",
                "remedy": "check that the members run and that the cluster port is open for TCP",
            ]
        )
    }

    /// Names the state that startup is still waiting for, if any.
    private func missingState() -> String? {
        if let member = self.rpc.outdatedMembers.first { return "the cluster's state: \(member)" }
        return switch self.state.withLockedValue({ $0.phase }) {
        case .copying: self.sync?.missingState ?? "the configuration"
        case .applying: self.holders.rollouts.isCatchingUp ? "the cluster's revision" : "the configuration"
        case .finished: self.missingBlocklists()
        }
    }

    private func missingBlocklists() -> String? {
        let names: String = self.holders.bans.loadingBlocklists.map(\.name).joined(separator: ", ")
        guard !names.isEmpty else { return nil }
        let deadline: ContinuousClock.Instant = self.state.withLockedValue { state in
            let deadline: ContinuousClock.Instant = state.listDeadline ?? .now + Self.blocklistTimeout
            state.listDeadline = deadline
            return deadline
        }
        guard .now > deadline else {
            self.blocklistLoadRequests.continuation.yield()
            return names
        }
        if !self.state.withLockedValue({ exchange(&$0.hasListWaitExpired, with: true) }) {
            self.logger.warning("starting before all IP blocklists have loaded", metadata: ["lists": "\(names)"])
        }
        return nil
    }
}
