import ApusConfiguration
import Gossip
import Logging
import NIOConcurrencyHelpers
import ServiceLifecycle
import SharedTables

/// Delays a node's startup, for a bounded time, until it has the cluster's shared tables and its blocklists.
final class StartupStateSyncBarrier: Service {
    /// How long a starting node waits for blocklists of which it has no copy.
    private static let blocklistTimeout = Duration.seconds(5)
    /// How long to wait for the remaining members' protocol versions when some members can already be queried.
    private static let memberProtocolVersionTimeout = Duration.milliseconds(500)
    private static let retryDelay = Duration.milliseconds(100)

    private struct State {
        var isWaitingForTables: Bool
        var listDeadline: ContinuousClock.Instant?
        var hasListWaitExpired = false
    }

    private let banService: BanService
    private let replicas: [TableReplica]
    private let readiness: NodeReadiness
    private let rpc: MemberRPC
    private let joinTimeout: Duration
    private let logger: Logger
    private let state: NIOLockedValueBox<State>
    /// Signals the service's task to download the IP blocklists that startup is waiting for.
    private let blocklistLoadRequests = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))

    init(
        banService: BanService,
        sessions: [SharedTableReplicator],
        readiness: NodeReadiness,
        _ part: Node.ClusterContext
    ) {
        (self.banService, self.readiness, self.rpc, self.logger) = (banService, readiness, part.rpc, part.logger)
        self.replicas = ([banService.replicators.clients, banService.replicators.networks] + sessions).map(\.replica)
        self.joinTimeout = part.configuration.cluster?.joinTimeout ?? .zero
        self.state = NIOLockedValueBox(State(isWaitingForTables: part.rpc.hasClusterKey))
        readiness.delayStartupForSharedState { [weak self] in self?.pendingStateDescription() }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { group in
                if self.rpc.hasClusterKey {
                    group.addTask { try? await self.copyTablesFromMembers() }
                    group.addTask { try? await self.enforceJoinTimeout() }
                }
                for await _ in self.blocklistLoadRequests.stream {
                    for list in self.banService.loadingBlocklists {
                        group.addTask { await self.banService.blocklistRefresher.refresh(list) }
                    }
                    try? await Task.sleep(for: Self.retryDelay)
                }
            }
        }
    }

    private func copyTablesFromMembers() async throws {
        while !self.readiness.isJoinFinished { try await Task.sleep(for: .milliseconds(5)) }
        await self.rpc.waitForMembershipUpdate()
        // A member can be queried only once it has announced its protocol version.
        let deadline = ContinuousClock.now + Self.memberProtocolVersionTimeout
        while self.rpc.liveMembers.contains(where: { $0.protocolNumber == nil }),
            self.rpc.membersWithEncryptedRPC.isEmpty || .now < deadline
        {
            try await Task.sleep(for: .milliseconds(10))
        }
        var delay = Self.retryDelay
        for replica in self.replicas {
            while await !replica.tryInitialSync() {
                try await Task.sleep(for: delay)
                delay = min(delay * 2, .seconds(30))
            }
        }
        self.state.withLockedValue { $0.isWaitingForTables = false }
    }

    private func enforceJoinTimeout() async throws {
        try await Task.sleep(for: self.joinTimeout)
        let wasWaiting = self.state.withLockedValue { exchange(&$0.isWaitingForTables, with: false) }
        // Skip the warning if no members were found, since the cluster service already logs that.
        guard wasWaiting, !self.rpc.liveMembers.isEmpty else { return }
        self.logger.warning(
            "cannot copy bans and sessions from members within join_timeout; using the stored ones"
        )
    }

    /// Names the bans, sessions or blocklists that startup is still waiting for, if any.
    private func pendingStateDescription() -> String? {
        if self.state.withLockedValue({ $0.isWaitingForTables }) { return "bans and sessions" }
        let names = self.banService.loadingBlocklists.map(\.name).joined(separator: ", ")
        guard !names.isEmpty else { return nil }
        let deadline = self.state.withLockedValue { state in
            let deadline = state.listDeadline ?? .now + Self.blocklistTimeout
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
