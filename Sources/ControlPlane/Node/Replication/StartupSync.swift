import Base
import Cluster
import Gossip
import Logging
import NIOConcurrencyHelpers

/// Runs ``StartupSyncStateMachine`` on the real network and clock, and copies each ``SharedStateKind``.
final class StartupSync: Sendable {
    /// Copies one kind of state from the named members, and returns whether it all arrived.
    typealias Copy = @Sendable (SharedStateKind, _ members: [String]) async -> Bool

    private static let topic: MemberRPC.Topic = MemberRPC.Topic("sync status", isConfidential: false)
    private static let seedSearchInterval: Duration = .milliseconds(250)
    private static let retryDelays: ClosedRange<Duration> = .milliseconds(50) ... .seconds(1)

    private struct State {
        var machine: StartupSyncStateMachine = StartupSyncStateMachine()
        /// The source of the current or the last copy.
        var source: StartupSyncStateMachine.Source?
        /// The kinds that have not arrived from that source, or from an equally good one.
        var missing: Set<SharedStateKind>
    }

    private let cluster: ClusterService
    private let rpc: MemberRPC
    private let copy: Copy
    private let logger: Logger
    private let kinds: Set<SharedStateKind>
    private let state: NIOLockedValueBox<State>
    private let start: ContinuousClock.Instant = .now

    init(cluster: ClusterService, rpc: MemberRPC, logger: Logger, copy: @escaping Copy) {
        (self.cluster, self.rpc, self.logger, self.copy) = (cluster, rpc, logger, copy)
        self.kinds = Set(SharedStateKind.allCases).filter { kind in
            guard case .sync(let isSecret) = kind.declaration.transfer else { return false }
            return rpc.hasClusterKey || !isSecret
        }
        self.state = NIOLockedValueBox(State(missing: self.kinds))
        rpc.registerHandler(for: Self.topic) { (_: EmptyPayload) -> SyncStatus in
            let input: StartupSyncStateMachine.Input = self.input(seeds: cluster.seedSearchOnEventLoop)
            return self.state.withLockedValue { $0.machine.status(input) }
        }
    }

    /// Names the state that the node still lacks, or is nil once it may serve.
    var missingState: String? {
        self.state.withLockedValue { state in
            guard !state.machine.hasCopied else { return nil }
            let missing: Set<SharedStateKind> = state.missing.isEmpty ? self.kinds : state.missing
            let names: String = SharedStateKind.allCases.filter(missing.contains).map(\.rawValue).joined(
                separator: ", "
            )
            guard case .synced(let member) = state.source else { return "\(names); looking for a member that has them" }
            return "\(names) from \(member.name)"
        }
    }

    /// Makes ``run()`` return, and reports the node as synced from now on.
    func giveUp() { self.state.withLockedValue { $0.machine.giveUp() } }

    /// Copies the state, and copies it again if a better source appears.
    func run() async {
        await withDiscardingTaskGroup { group in
            var nextSearch: ContinuousClock.Instant = .now + Self.seedSearchInterval
            var retryDelay: Duration = Self.retryDelays.lowerBound
            var hasSeenMembers: Bool = false
            while !self.state.withLockedValue({ $0.machine.isFinal }) {
                let input: StartupSyncStateMachine.Input = self.input(seeds: await self.cluster.seedSearch())
                let isStarting: Bool = self.state.withLockedValue { !$0.machine.hasCopied }
                hasSeenMembers = hasSeenMembers || !input.members.isEmpty
                var delay: Duration = StartupPoll.interval(after: .now - self.start)
                if let source = self.state.withLockedValue({ $0.machine.source(input) }) {
                    if await self.copyAll(from: source, input) {
                        // The cluster service logs that a node without members is alone.
                        if isStarting, hasSeenMembers, self.missingState == nil { self.logResult(source, input) }
                        continue
                    }
                    (delay, retryDelay) = (retryDelay, min(retryDelay * 2, Self.retryDelays.upperBound))
                }
                for member in self.state.withLockedValue({ $0.machine.startQueries(input, now: .now - self.start) }) {
                    group.addTask { await self.query(member) }
                }
                if isStarting, !input.seeds.isOver, .now >= nextSearch {
                    nextSearch = .now + Self.seedSearchInterval
                    self.cluster.searchSeeds()
                }
                guard (try? await Task.sleep(for: delay)) != nil else { return }
            }
        }
    }

    private func input(seeds: SeedSearch) -> StartupSyncStateMachine.Input {
        StartupSyncStateMachine.Input(
            local: self.rpc.localIdentity,
            members: self.rpc.liveMembers,
            seeds: seeds,
            hasOutdatedMembers: !self.rpc.outdatedMembers.isEmpty
        )
    }

    private func query(_ member: MemberIdentity) async {
        let statuses: [String: SyncStatus] =
            await self.rpc.call(Self.topic, EmptyPayload(), on: [member.name], expecting: SyncStatus.self)
        self.state.withLockedValue {
            $0.machine.queryEnded(to: member, status: statuses[member.name], now: .now - self.start)
        }
    }

    /// Copies the kinds that have not arrived from this source yet, and returns whether none is left.
    private func copyAll(from source: StartupSyncStateMachine.Source, _ input: StartupSyncStateMachine.Input) async
        -> Bool
    {
        let kinds: Set<SharedStateKind> = self.state.withLockedValue { state in
            switch (state.source, source) {
            // Synced members have the same state, and overloaded ones must not be asked for all of it again.
            case (.synced?, .synced): break
            default: if state.source != source { state.missing = self.kinds }
            }
            state.source = source
            return state.missing
        }
        let members: [String] = source.members.map(\.name)
        await withDiscardingTaskGroup { group in
            for kind in kinds {
                group.addTask {
                    if !members.isEmpty, await !self.copy(kind, members) { return }
                    self.state.withLockedValue { _ = $0.missing.remove(kind) }
                }
            }
        }
        let current: StartupSyncStateMachine.Input = self.input(seeds: input.seeds)
        return self.state.withLockedValue { state in
            state.machine.copyEnded(from: source, isComplete: state.missing.isEmpty, current)
            return state.missing.isEmpty
        }
    }

    private func logResult(_ source: StartupSyncStateMachine.Source, _ input: StartupSyncStateMachine.Input) {
        if case .synced(let member) = source {
            self.logger.info("copied the cluster's state", metadata: ["member": "\(member.name)"])
        } else if self.state.withLockedValue({ $0.machine.hasSilentSeeds(input) }) {
            self.logger.warning(
                "not all seeds have responded; starting with the state of the members found so far",
                metadata: ["remedy": "check the addresses in cluster.join; see apus status"]
            )
        }
    }
}
