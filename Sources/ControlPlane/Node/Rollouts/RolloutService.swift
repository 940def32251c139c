import ApusConfiguration
import Base
import Control
import Gossip
import Logging
import NIOConcurrencyHelpers
import Rollouts
import ServiceLifecycle

/// Syncs the rollout history with other members, drives a rollout while this node is the leader, and executes commands.
///
/// A node whose host does not use rollouts relays them without storing anything.
final class RolloutService: Service {
    private static let rpcTopic = MemberRPC.Topic("rollouts")
    /// How often the rollout history is synced with other members, during a rollout and between rollouts.
    private static let syncIntervals = (running: Duration.milliseconds(500), settled: Duration.seconds(5))

    /// The request and response payload of the RPC that syncs rollout history.
    private struct HistorySyncMessage: BinaryPackable, Sendable {
        var history = RolloutHistory()
        /// The sender's name, if it leads the running rollout.
        var leader: String?
        var status: RolloutNodeStatus?
        /// The number of rollout steps, counted from the first, whose hosts may now validate the new revision.
        ///
        /// Nil in a response, and in a request that only fetches the history.
        var validatingStepCount: Int?

        mutating func pack(_ packer: inout BinaryPacker) {
            self.history.pack(&packer)
            packer.packString(&self.leader)
            packer.packOptional(&self.status)
            packer.packInteger(&self.validatingStepCount)
            self.history.packLineage(&packer)
        }
    }

    private let agent: RolloutAgent
    private let rpc: MemberRPC
    private let logger: Logger
    private let stateMachine: NIOLockedValueBox<RolloutStateMachine>
    private let lastReport = NIOLockedValueBox<(time: ContinuousClock.Instant, report: RolloutsDocument)?>(nil)
    private let commandQueue = AsyncSerialQueue()

    private static var now: UInt64 { StatisticsSampler.now.nanoseconds / 1_000_000 }

    init(_ host: RolloutAgent, history: RolloutHistory, rpc: MemberRPC, logger: Logger) {
        (self.agent, self.rpc, self.logger) = (host, rpc, logger)
        self.stateMachine = NIOLockedValueBox(RolloutStateMachine(host: host.hostName, history: history, now: Self.now))
        rpc.registerHandler(for: Self.rpcTopic) { (message: HistorySyncMessage) in
            let isLeading = message.leader.map { $0 < rpc.localNodeName } ?? false
            self.updateState {
                $0.tryMergeHistory(message.history, isFromLeader: isLeading, now: Self.now)
                $0.recordValidation(
                    ofRollout: message.history.latestAttempt?.id,
                    stepCount: (message.validatingStepCount ?? 1) - 1
                )
            }
            return HistorySyncMessage(history: self.history, status: self.status)
        }
    }

    private var history: RolloutHistory { self.stateMachine.withLockedValue { $0.history } }

    private var status: RolloutNodeStatus {
        var status = self.agent.status
        status.progressDescription = self.stateMachine.withLockedValue { $0.progressDescription }
        status.hasUnsavedHistory = self.agent.needsToSave(self.history)
        return status
    }

    /// Mutates the rollout state machine, and wakes the ``RolloutAgent`` if the rollout history or validation progress
    /// changed.
    @discardableResult
    private func updateState<Value>(_ change: (inout RolloutStateMachine) -> Value) -> Value {
        let (old, value, new) = self.stateMachine.withLockedValue { ($0, change(&$0), $0) }
        if old.history != new.history || old.validatedStepCount != new.validatedStepCount { self.agent.wake() }
        if let after = new.history.latestAttempt, after.state != .running, let before = old.history.latestAttempt,
            before.state == .running || before.id != after.id && after.state == .done
        {
            self.logger.log(
                level: after.state == .done ? .notice : .warning,
                "rollout ended",
                metadata: ["number": "\(after.revision.number)", "state": "\(after.state.rawValue)"]
            )
        }
        return value
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { group in
                group.addTask { await self.agent.run { self.stateMachine.withLockedValue { $0 } } }
                var last = ContinuousClock.now
                while (try? await Task.sleep(
                    for: self.history.latestAttempt == nil && !self.agent.participatesInRollouts
                        ? Self.syncIntervals.settled : Self.syncIntervals.running
                )) != nil {
                    guard self.agent.isHistorySynced,
                        self.history.latestAttempt?.state == .running || .now - last >= Self.syncIntervals.settled
                    else {
                        continue
                    }
                    last = .now
                    await self.runSyncRound()
                }
            }
        }
    }

    /// Fetches these members' rollout histories for the startup sync, and returns whether they all responded.
    func copyHistory(from members: [String]) async -> Bool {
        guard self.agent.participatesInRollouts else { return true }
        let statuses: [String: RolloutNodeStatus] = await self.syncHistory(with: members)
        // A member that only relays rollouts may lack their history.
        if !members.contains(where: { statuses[$0]?.hasRolloutsEnabled != false }) {
            _ = await self.syncHistory(with: nil)
        }
        return members.allSatisfy { statuses[$0] != nil }
    }

    /// Applies the history that the node has after the startup sync.
    func finishStartup() {
        let hosts: Set<String> = Set(self.hostsByLiveNode.values)
        self.updateState {
            $0.abandonInterruptedRollout(liveHosts: hosts, unixMilliseconds: WallClock.unixMilliseconds)
        }
        self.agent.markHistorySynced()
    }

    var isCatchingUp: Bool { self.agent.isCatchingUp }

    var isRolloutRunning: Bool { self.history.runningRollout != nil }

    /// Maps each live node that can receive rollouts to its host.
    private var hostsByLiveNode: [String: String] {
        let able = Set(self.rpc.membersWithEncryptedRPC)
        let others = self.rpc.liveMembers.filter { able.contains($0.identity.name) }.map {
            ($0.identity.name, $0.metadata.host)
        }
        return Dictionary(others + [(self.rpc.localNodeName, self.agent.hostName)]) { _, own in own }
    }

    private func runSyncRound() async {
        let (name, hostsByLiveNode) = (self.rpc.localNodeName, self.hostsByLiveNode)
        guard self.agent.participatesInRollouts,
            self.stateMachine.withLockedValue({
                $0.shouldLeadRollout(asNode: name, among: hostsByLiveNode, now: Self.now)
            })
        else {
            self.updateState { $0.becomeFollower() }
            if self.agent.participatesInRollouts || self.history.latestAttempt != nil {
                _ = await self.syncHistory(with: self.rpc.membersWithEncryptedRPC.randomElement().map { [$0] } ?? [])
            }
            return
        }
        let (statuses, before) = (
            await self.syncHistory(with: nil, leader: name),
            self.stateMachine.withLockedValue { ($0.history, $0.validatedStepCount) }
        )
        let hostsByDepartedNode: [String: String] = self.rpc.hostsByDepartedMember
        self.updateState {
            $0.advanceRollout(
                statuses,
                hostsByLiveNode: hostsByLiveNode,
                hostsByDepartedNode: hostsByDepartedNode,
                now: Self.now,
                unixMilliseconds: WallClock.unixMilliseconds
            )
        }
        if self.stateMachine.withLockedValue({ ($0.history, $0.validatedStepCount) }) != before {
            _ = await self.syncHistory(with: nil, leader: name)
        }
    }

    /// Exchanges rollout histories with the named members, or all if nil.
    ///
    /// Returns each node's status, including this one's.
    private func syncHistory(with memberNames: [String]?, leader: String? = nil) async -> [String: RolloutNodeStatus] {
        let message = self.stateMachine.withLockedValue {
            HistorySyncMessage(history: $0.history, leader: leader, validatingStepCount: $0.validatedStepCount + 1)
        }
        let responses = await self.exchangeHistories(message, with: memberNames ?? self.rpc.membersWithEncryptedRPC)
        return responses.compactMapValues(\.status).merging([self.rpc.localNodeName: self.status]) { _, own in own }
    }

    /// Exchanges rollout histories with the named members and merges theirs.
    private func exchangeHistories(_ message: HistorySyncMessage, with names: [String]) async -> [String:
        HistorySyncMessage]
    {
        let responses = await self.rpc.call(Self.rpcTopic, message, on: names, expecting: HistorySyncMessage.self)
        let unrelated = self.updateState { machine in
            responses.values.count { !machine.tryMergeHistory($0.history, now: Self.now) }
        }
        if unrelated > 0 { await self.resolveUnrelatedHistories() }
        return responses
    }

    /// Fetches the histories of all members, to decide which of several unrelated ones to keep.
    private func resolveUnrelatedHistories() async {
        let members: [ClusterView.Member] = self.rpc.liveMembers
        let responses: [String: HistorySyncMessage] =
            await self.rpc.call(Self.rpcTopic, HistorySyncMessage(), expecting: HistorySyncMessage.self)
        var silentHosts: Set<String> = Set(members.map(\.metadata.host)).subtracting([self.agent.hostName])
        var votes: [HistoryVote] = []
        for member in members {
            guard let response = responses[member.identity.name] else { continue }
            let (host, epoch): (String, UInt64) = (member.metadata.host, member.identity.epoch)
            silentHosts.remove(host)
            votes.append(
                HistoryVote(host: host, history: response.history, isReady: member.metadata.isReady, startedAt: epoch)
            )
        }
        let (isReady, epoch): (Bool, UInt64) = (self.agent.status.isReady, self.rpc.localIdentity.epoch)
        let isReplaced: Bool = self.updateState {
            $0.adoptMostCommonHistory(
                among: votes,
                unresponsiveHostCount: silentHosts.count,
                isReady: isReady,
                startedAt: epoch
            )
        }
        guard isReplaced else { return }
        self.logger.error("replaced this node's rollout history with the cluster's, because the two were unrelated")
    }

    /// The rollout list for the dashboard, without authors, notes and errors, cached for up to a second.
    ///
    /// Nil before the first rollout.
    func dashboardReport() async -> RolloutsDocument? {
        guard self.history.latestAttempt != nil else { return nil }
        let last = self.lastReport.withLockedValue {
            $0.flatMap { .now - $0.time < .milliseconds(900) ? $0.report : nil }
        }
        if let last { return last.redacted }
        return await self.report().redacted
    }
}

extension RolloutService: RolloutCommandHandler {
    func report() async -> RolloutsDocument {
        let (statuses, able) = (await self.syncHistory(with: nil), Set(self.rpc.membersWithEncryptedRPC))
        let dead = self.rpc.members(.lost, .gone)
        let gone: Set<String> = Set(self.rpc.members(.gone).map(\.identity.name))
        let all =
            (self.rpc.liveMembers + dead).map { ($0.identity.name, $0.metadata.host) } + [
                (self.rpc.localNodeName, self.agent.hostName)
            ]
        let members = all.sorted { $0.0 < $1.0 }.map { name, host -> RolloutsDocument.Member in
            guard let status = statuses[name] else {
                let isSilent = able.contains(name) || dead.contains { $0.identity.name == name }
                var member: RolloutsDocument.Member =
                    .init(name: name, host: host, participation: isSilent ? .unresponsive : .unsupported)
                member.isPresumedGone = gone.contains(name) ? true : nil
                return member
            }
            let errors = status.servedRevision == self.history.desiredRevision(forHost: host) ? nil : status.errors
            return .init(
                name: name,
                host: host,
                participation: status.hasRolloutsEnabled ? .participating : .notConfigured,
                servedRevision: status.servedRevision?.number,
                errors: errors,
                hasUnsavedHistory: status.hasUnsavedHistory ? true : nil,
                storageError: status.storageError,
                isReady: status.hasRolloutsEnabled ? status.isReady : nil
            )
        }
        let progress = statuses.sorted { $0.key < $1.key }.compactMap(\.value.progressDescription).first
        let report = RolloutsDocument(self.history, members: members, progressDescription: progress)
        self.lastReport.withLockedValue { $0 = (.now, report) }
        return report
    }

    func receiveBundleChunk(_ chunk: [UInt8], at offset: Int, bundleHash hash: String) throws(RolloutCommandError) {
        try self.agent.bundleCache.appendChunk(chunk, at: offset, bundleHash: hash)
    }

    func packedBundle(revision number: Int?) async throws(RolloutCommandError) -> [UInt8] {
        if self.history.latestAttempt == nil { _ = await self.syncHistory(with: nil) }
        guard let revision = number.map(self.history.revision) ?? self.history.stableRevision else {
            throw RolloutCommandError(
                number.map { "no rollout has the number \($0); see apus rollout list" }
                    ?? "no configuration has been rolled out to all hosts yet"
            )
        }
        return try await self.fetchBundle(of: revision)
    }

    private func fetchBundle(of revision: ConfigurationRevision) async throws(RolloutCommandError) -> [UInt8] {
        guard
            let bytes = await self.agent.bundleCache.fetchBundle(
                hash: revision.bundleHash,
                preferredMembers: [],
                timeout: .seconds(3)
            )
        else {
            throw RolloutCommandError("no live member has the files of revision \(revision.number)")
        }
        return bytes
    }

    func startOrAbortRollout(_ content: RolloutTargetConfiguration, _ options: Rollout.Options)
        async throws(RolloutCommandError)
        -> UInt64?
    {
        let outcome = await self.commandQueue.runUnlessQueueIsFull { () -> Result<UInt64?, RolloutCommandError> in
            do throws(RolloutCommandError) {
                return .success(try await self.performStartOrAbort(content, options))
            } catch {
                return .failure(error)
            }
        }
        return try (outcome ?? .failure(RolloutCommandError("too many rollout commands are queued"))).get()
    }

    private func performStartOrAbort(_ content: RolloutTargetConfiguration, _ options: Rollout.Options)
        async throws(RolloutCommandError)
        -> UInt64?
    {
        let statuses = await self.syncHistory(with: nil)
        var draft = Rollout()
        (draft.id, draft.options, draft.originNode) = (.random(in: 1 ... .max), options, self.rpc.localNodeName)
        draft.times.began = WallClock.unixMilliseconds
        try await self.checkPreconditions(of: content, statuses)
        let result = self.updateState { machine -> Result<UInt64?, RolloutCommandError> in
            do throws(RolloutStateMachine.Rejection) {
                switch content {
                case .bundle(let hash, let flags, let omitted):
                    draft.revision.bundleHash = hash
                    try machine.beginRollout(draft, statuses, flags: flags, omittedHosts: omitted, now: Self.now)
                case .rollback(let number):
                    guard try machine.rollBack(toRevision: number, draft, statuses, now: Self.now) else {
                        return .success(nil)
                    }
                }
                return .success(machine.history.latestAttempt?.id)
            } catch {
                return .failure(RolloutCommandError(error.message))
            }
        }
        _ = await self.syncHistory(with: nil)
        return try result.get()
    }

    /// Checks that the bundle is available and, except for a rollback, that all live members respond.
    private func checkPreconditions(of content: RolloutTargetConfiguration, _ statuses: [String: RolloutNodeStatus])
        async throws(RolloutCommandError)
    {
        switch content {
        case .bundle(let hash, _, let omitted):
            guard await self.agent.bundleCache.localBundle(hash: hash) != nil else {
                throw RolloutCommandError("the upload is incomplete; try again")
            }
            let exempt: Set<String> = try self.rpc.memberNames(onHosts: omitted, localHost: self.agent.hostName)
            let unresponsive = self.rpc.membersWithEncryptedRPC.filter { statuses[$0] == nil && !exempt.contains($0) }
            guard unresponsive.isEmpty else {
                throw RolloutCommandError(
                    "\(unresponsive.joined(separator: ", ")) did not respond and may be starting or failing; try again"
                )
            }
        case .rollback(let number):
            guard let target = self.stateMachine.withLockedValue({ try? $0.rollbackTarget(revisionNumber: number) })
            else { return }
            _ = try await self.fetchBundle(of: target)
        }
    }
}
