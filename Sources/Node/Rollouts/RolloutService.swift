import ApusConfiguration
import Base
import Control
import Gossip
import Logging
import NIOConcurrencyHelpers
import Rollouts
import ServiceLifecycle
import Statistics

/// Syncs the rollout history with other members, drives a rollout while this node is the leader, and executes commands.
///
/// A node whose host does not use rollouts relays them without storing anything.
final class RolloutService: Service {
    private static let topic = MemberRPC.Topic("rollouts")
    /// The sync intervals during a rollout and between rollouts.
    private static let syncIntervals = (running: Duration.milliseconds(500), settled: Duration.seconds(5))

    /// The request and response payload of the RPC that syncs rollout history.
    private struct Message: Packable, Sendable {
        var history = RolloutHistory()
        /// The sender's name, if it is the leader.
        var leader: String?
        var status: RolloutNodeStatus?

        mutating func pack(_ packer: inout Packer) {
            self.history.pack(&packer)
            packer.string(&self.leader)
            packer.optional(&self.status)
        }
    }

    private let agent: RolloutAgent
    private let rpc: MemberRPC
    private let logger: Logger
    private let machine: NIOLockedValueBox<RolloutStateMachine>
    private let lastReport = NIOLockedValueBox<(time: ContinuousClock.Instant, report: RolloutsDocument)?>(nil)
    private let commandQueue = AsyncSerialQueue()

    private static var now: UInt64 { StatisticsSampler.now.nanoseconds / 1_000_000 }

    init(_ host: RolloutAgent, history: RolloutHistory, rpc: MemberRPC, logger: Logger) {
        (self.agent, self.rpc, self.logger) = (host, rpc, logger)
        self.machine = NIOLockedValueBox(RolloutStateMachine(host: host.hostName, history: history, now: Self.now))
        rpc.handle(Self.topic) { (message: Message) in
            let isLeading = message.leader.map { $0 < rpc.localName } ?? false
            self.updateState { $0.merge(message.history, isLeading: isLeading, now: Self.now) }
            return Message(history: self.history, status: self.status)
        }
    }

    private var history: RolloutHistory { self.machine.withLockedValue { $0.history } }

    private var status: RolloutNodeStatus {
        var status = self.agent.status
        status.progress = self.machine.withLockedValue { $0.progress }
        return status
    }

    /// Mutates the state machine, and wakes the agent if the current rollout changed.
    private func updateState(_ change: (inout RolloutStateMachine) -> Void) {
        let (before, after) = self.machine.withLockedValue { machine in
            let before = machine.history.current
            change(&machine)
            return (before, machine.history.current)
        }
        guard let after,
            after.id != before?.id || after.startedStepCount != before?.startedStepCount || after.state != before?.state
        else {
            return
        }
        self.agent.wake()
        if after.state != .running, before?.state == .running {
            self.logger.log(
                level: after.state == .done ? .notice : .warning,
                "rollout ended",
                metadata: ["number": "\(after.revision.number)", "state": "\(after.state.rawValue)"]
            )
        }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            await withDiscardingTaskGroup { group in
                group.addTask { await self.agent.run { self.machine.withLockedValue { $0 } } }
                if self.agent.isParticipating { await self.syncHistoryAtStartup() }
                var last = ContinuousClock.now
                while (try? await Task.sleep(
                    for: self.history.current == nil && !self.agent.isParticipating
                        ? Self.syncIntervals.settled : Self.syncIntervals.running
                )) != nil {
                    guard self.history.current?.state == .running || .now - last >= Self.syncIntervals.settled else {
                        continue
                    }
                    last = .now
                    await self.runSyncRound()
                }
            }
        }
    }

    /// Fetches the rollout history at startup.
    ///
    /// If no member responds, the local history applies.
    private func syncHistoryAtStartup() async {
        await self.agent.waitUntilJoined()
        for _ in 0..<50 {
            let isKnown = self.rpc.liveMembers.allSatisfy { $0.protocolNumber != nil }
            if isKnown, self.rpc.peers.isEmpty { break }
            if isKnown, await self.sync(nil).count > 1 { break }
            guard (try? await Task.sleep(for: .milliseconds(100))) != nil else { return }
        }
        self.agent.markHistorySynced()
    }

    /// Maps each live node that supports rollouts to its host.
    private var hostsByLiveNode: [String: String] {
        let able = Set(self.rpc.peers)
        let others = self.rpc.liveMembers.filter { able.contains($0.identity.name) }.map {
            ($0.identity.name, $0.metadata.host)
        }
        return Dictionary(others + [(self.rpc.localName, self.agent.hostName)]) { _, own in own }
    }

    private func runSyncRound() async {
        let (name, hostsByLiveNode) = (self.rpc.localName, self.hostsByLiveNode)
        guard self.agent.isParticipating,
            self.machine.withLockedValue({ $0.shouldLead(as: name, among: hostsByLiveNode, now: Self.now) })
        else {
            self.updateState { $0.becomeFollower() }
            if self.agent.isParticipating || self.history.current != nil {
                _ = await self.sync(self.rpc.peers.randomElement().map { [$0] } ?? [])
            }
            return
        }
        let (statuses, before) = (await self.sync(nil, leader: name), self.history)
        self.updateState { $0.advance(statuses, living: hostsByLiveNode, now: Self.now, clock: WallClock.milliseconds) }
        if self.history != before { _ = await self.sync(nil, leader: name) }
    }

    /// Exchanges rollout histories with the named members, or all if nil.
    ///
    /// Returns each node's status, including this one's.
    private func sync(_ names: [String]?, leader: String? = nil) async -> [String: RolloutNodeStatus] {
        let responses = await self.rpc.call(
            Self.topic,
            Message(history: self.history, leader: leader),
            of: names,
            for: Message.self
        )
        self.updateState { machine in
            for response in responses.values { machine.merge(response.history, now: Self.now) }
        }
        return responses.compactMapValues(\.status).merging([self.rpc.localName: self.status]) { _, own in own }
    }

    /// The redacted report for the dashboard, at most a second old.
    ///
    /// Nil before the first rollout.
    func dashboardReport() async -> RolloutsDocument? {
        guard self.history.current != nil else { return nil }
        let last = self.lastReport.withLockedValue {
            $0.flatMap { .now - $0.time < .milliseconds(900) ? $0.report : nil }
        }
        if let last { return last.redacted }
        return await self.report().redacted
    }
}

extension RolloutService: RolloutAdmin {
    func report() async -> RolloutsDocument {
        let (statuses, able) = (await self.sync(nil), Set(self.rpc.peers))
        let all =
            self.rpc.liveMembers.map { ($0.identity.name, $0.metadata.host) } + [
                (self.rpc.localName, self.agent.hostName)
            ]
        let members = all.sorted { $0.0 < $1.0 }.map { name, host -> RolloutsDocument.Member in
            guard let status = statuses[name] else {
                return .init(name: name, host: host, participation: able.contains(name) ? .unresponsive : .unsupported)
            }
            let errors = status.servedRevision == self.history.current?.revision(for: host) ? nil : status.errors
            return .init(
                name: name,
                host: host,
                participation: status.isParticipating ? .participating : .notConfigured,
                revision: status.servedRevision?.number,
                errors: errors
            )
        }
        let progress = statuses.sorted { $0.key < $1.key }.compactMap(\.value.progress).first
        let report = RolloutsDocument(self.history, members: members, progress: progress)
        self.lastReport.withLockedValue { $0 = (.now, report) }
        return report
    }

    func receiveChunk(_ part: [UInt8], at offset: Int, of hash: String) throws(RolloutCommandError) {
        try self.agent.bundles.appendChunk(part, at: offset, of: hash)
    }

    func bundle(_ number: Int?) async throws(RolloutCommandError) -> [UInt8] {
        if self.history.current == nil { _ = await self.sync(nil) }
        guard let revision = number.map(self.history.revision) ?? self.history.stableRevision else {
            throw RolloutCommandError(
                number.map { "no rollout has the number \($0); see apus rollout list" }
                    ?? "no shared configuration is served"
            )
        }
        guard let bytes = await self.agent.bundles.fetch(revision.hash, from: [], timeout: .seconds(3)) else {
            throw RolloutCommandError("no live member has the files of revision \(revision.number)")
        }
        return bytes
    }

    func startOrAbortRollout(_ subject: RolloutTarget, _ options: Rollout.Options) async throws(RolloutCommandError)
        -> UInt64
    {
        let outcome = await self.commandQueue.run { () -> Result<UInt64, RolloutCommandError> in
            do throws(RolloutCommandError) {
                return .success(try await self.performStartOrAbort(subject, options))
            } catch {
                return .failure(error)
            }
        }
        return try (outcome ?? .failure(RolloutCommandError("too many commands are waiting"))).get()
    }

    private func performStartOrAbort(_ subject: RolloutTarget, _ options: Rollout.Options)
        async throws(RolloutCommandError)
        -> UInt64
    {
        let statuses = await self.sync(nil)
        var draft = Rollout()
        switch subject {
        case .bundle(let hash):
            guard await self.agent.bundles.localBundle(hash) != nil else {
                throw RolloutCommandError("the upload is incomplete; try again")
            }
            draft.revision.hash = hash
        case .rollback(let number):
            var isEnded = false
            if number == nil {
                self.updateState { isEnded = $0.abort(by: options.author, clock: WallClock.milliseconds) }
            }
            if isEnded { return await self.broadcastRollout() }
            guard let wanted = number ?? self.history.previousRevision?.number else {
                throw RolloutCommandError("there is no earlier revision to roll back to")
            }
            draft.revision.hash = ConfigurationBundle.hash(of: try await self.bundle(wanted))
            draft.options.note = "back to \(wanted)"
        }
        // A rollback must work during an outage. An unresponsive node catches up afterwards.
        let unresponsive = self.rpc.peers.filter { statuses[$0] == nil }
        if case .bundle = subject, !unresponsive.isEmpty {
            throw RolloutCommandError(
                "\(unresponsive.joined(separator: ", ")) did not respond and may be starting or failing; try again"
            )
        }
        let note = [draft.options.note, options.note].filter { !$0.isEmpty }.joined(separator: ": ")
        (draft.id, draft.options, draft.origin) = (.random(in: 1 ... .max), options, self.rpc.localName)
        (draft.options.note, draft.times.began) = (note, WallClock.milliseconds)
        var rejection: String?
        self.updateState { machine in
            do throws(RolloutStateMachine.Rejection) { try machine.begin(draft, statuses, now: Self.now) } catch {
                rejection = error.message
            }
        }
        if let rejection { throw RolloutCommandError(rejection) }
        _ = await self.broadcastRollout()
        return draft.id
    }

    /// Sends the current rollout to all members and returns its ID.
    private func broadcastRollout() async -> UInt64 {
        let id = self.history.current?.id ?? 0
        _ = await self.sync(nil)
        return id
    }
}
