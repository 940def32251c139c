import ApusConfiguration
import Backends
import Base
import EventLoops
import Gossip
import Health
import Logging
import NIOConcurrencyHelpers
import Proxy
import ServiceLifecycle
import SharedTables
import Statistics

/// Runs the choice of active backends on the real network, disk and clock.
final class SingleActiveService: Service {
    private typealias Statuses = [String: ActiveStateMachine.Status]

    private struct ForgottenMember: BinaryPackable, Sendable {
        var name: String = ""
        var host: String = ""

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&self.name)
            packer.packString(&self.host)
        }
    }

    private static let topic: MemberRPC.Topic = MemberRPC.Topic("active report", isConfidential: false)
    private static let forgetTopic: MemberRPC.Topic = MemberRPC.Topic("active forget", isConfidential: false)
    private static let stepInterval: Duration = .milliseconds(100)
    private static let switchingStepInterval: Duration = .milliseconds(25)
    /// How long the table keeps a node's leave, since node names may never return.
    private static let leaveRetentionMilliseconds: UInt64 = 90 * 86_400_000

    let replicator: SharedTableReplicator
    private let table: SharedTable = SharedTable(entries: 65_536, bytes: 32 << 20, seed: .random(in: 1 ... .max))
    private let machine: NIOLockedValueBox<ActiveStateMachine>
    /// The ID of the host's ``HostVoterLock``.
    private let voterID: UInt64
    private let statuses: NIOLockedValueBox<Statuses> = NIOLockedValueBox([:])
    private let proxy: ProxyServer
    private let readiness: NodeReadiness
    private let rpc: MemberRPC
    private let logger: Logger

    init(_ context: Node.ClusterContext, _ components: NodeComponents) {
        (self.proxy, self.readiness) = (components.proxy, components.readiness)
        (self.rpc, self.logger) = (context.rpc, context.logger)
        let host: String = Node.memberMetadata(context).host
        self.machine = NIOLockedValueBox(ActiveStateMachine(host: host))
        // Nodes without a cluster do not compete for the vote.
        self.voterID =
            context.configuration.cluster.map { HashMixer.hash("\($0.name) \(host)") } ?? .random(in: 0 ... .max)
        self.replicator = SharedTableReplicator(self.table, kind: .activeBackends, context)
        context.rpc.registerHandler(for: Self.topic) { (report: ActiveReport) -> ActiveReport in
            self.withMachine { $0.respond(to: report, now: $1) }
        }
        context.rpc.registerHandler(for: Self.forgetTopic) { (member: ForgottenMember) -> ForgottenMember in
            self.machine.withLockedValue { $0.forget(member: member.name, on: member.host) }
            return member
        }
    }

    /// The hosts that count although gossip does not list them, by member name.
    var unlistedMembers: [String: String] {
        let listed: Set<String> = Set(self.rpc.allMembers.map(\.identity.name))
        return self.withMachine { machine, _ in machine.unlistedMembers }.filter { !listed.contains($0.key) }
    }

    /// Makes this node and the live members stop counting a member that is gone for good.
    func forget(member name: String, on host: String) async {
        guard self.statuses.withLockedValue({ !$0.isEmpty }) else { return }
        self.machine.withLockedValue { $0.forget(member: name, on: host) }
        _ = await self.rpc.call(
            Self.forgetTopic,
            ForgottenMember(name: name, host: host),
            expecting: ForgottenMember.self
        )
    }

    /// The active backends by pool name, or nil if no pool has the setting.
    var reports: [String: ActiveBackendReport]? {
        self.statuses.withLockedValue { $0.isEmpty ? nil : $0.mapValues { ActiveBackendReport($0) } }
    }

    /// Returns why a switch in the pool cannot wait for members, by member name.
    func unreachableMembers(pool: String) async -> [String: String] {
        guard self.statuses.withLockedValue({ $0[pool] != nil }) else { return [:] }
        let report: ActiveReport = self.machine.withLockedValue { $0.report }
        let responses: [String: ActiveReport] = await self.rpc.call(Self.topic, report, expecting: ActiveReport.self)
        let reason: String = "it does not respond, so its sessions may outlast a switch of the active backend"
        let unresponsive: [(String, String)] = self.rpc.unresponsiveMembers(excluding: responses.keys).map {
            ($0, reason)
        }
        // Gossip takes a member whose cluster port is blocked for dead.
        return self.machine.withLockedValue { $0.silentMembers(pool: pool) }
            .mapValues {
                "host \($0) does not respond; if it still runs, it keeps its active backend, so a switch allows two writers"
            }
            .merging(unresponsive) { silent, _ in silent }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            for await _ in self.proxy.clusterBridge.singleActiveSignal.stream { break }
            await withDiscardingTaskGroup { group in
                group.addTask { await self.replicator.run() }
                var lock: HostVoterLock?
                defer { self.updateVote(&lock, isWanted: false) }
                while (try? await Task.sleep(for: self.delay)) != nil {
                    // Until it serves, the node may lack members, drains and discovered backends.
                    guard self.readiness.areListenersOpen, let inputs = try? await self.proxy.sweepActivePools() else {
                        continue
                    }
                    self.updateVote(&lock, isWanted: !inputs.isEmpty)
                    for request in self.step(inputs) { group.addTask { await self.send(request) } }
                }
            }
        }
        // The cluster service stops later, so this is on disk before any member hears of the leave.
        guard self.table.writeCount > 0, self.withMachine({ machine, _ in machine.hasOtherHosts })
        else { return }
        self.store(hasLeft: true)
        await self.replicator.saveAtShutdown()
    }

    /// Takes the host's vote if it is free, or gives it up.
    private func updateVote(_ lock: inout HostVoterLock?, isWanted: Bool) {
        guard isWanted == (lock == nil) else { return }
        let new: HostVoterLock? = isWanted ? HostVoterLock(id: self.voterID) : nil
        self.machine.withLockedValue { $0.votingSince = new == nil ? nil : BootClock.now }
        lock = new
    }

    private var delay: Duration {
        let isSwitching: Bool = self.statuses.withLockedValue {
            $0.values.contains { $0.gate.isSwitching }
        }
        return isSwitching ? Self.switchingStepInterval : Self.stepInterval
    }

    /// Calls `body` with the state machine, after updating its members.
    private func withMachine<Value>(_ body: (inout ActiveStateMachine, _ now: Duration) -> Value) -> Value {
        self.machine.withLockedValue { machine in
            let now: Duration = BootClock.now
            let others: [ActiveReport.Member] = self.rpc.liveMembers.map { .init($0.identity) }
            machine.setMembers(
                local: ActiveReport.Member(self.rpc.localIdentity),
                others: Set(others),
                hosts: self.rpc.hostsByMember,
                now: now
            )
            return body(&machine, now)
        }
    }

    /// Advances the state machine and applies its results, and returns the requests to send.
    private func step(_ inputs: [ActiveStateMachine.Input]) -> [ActiveStateMachine.Request] {
        var inputs: [ActiveStateMachine.Input] = inputs
        let signatures: [UInt64: Int] = Dictionary(inputs.map { ($0.signature, 1) }, uniquingKeysWith: +)
        let hasLeft: Bool = self.table[self.leaveKey]?.content == [1]
        for index in inputs.indices {
            inputs[index].hasLeft = hasLeft
            if signatures[inputs[index].signature] != 1 { inputs[index].signature = 0 }
            inputs[index].stored = Self.keys(inputs[index]).compactMap(self.storedChoice).first
            inputs[index].storedHosts = self.storedHosts(of: inputs[index].pool)
            inputs[index].storedWitnesses = self.storedWitnesses(of: inputs[index].pool) ?? SavedWitnesses()
        }
        let due: [ActiveStateMachine.Request] = self.withMachine {
            $0.step(inputs, now: $1, unixMilliseconds: WallClock.unixMilliseconds)
        }
        let new: Statuses = self.machine.withLockedValue { $0.pools }
        let old: Statuses = self.statuses.withLockedValue { exchange(&$0, with: new) }
        if hasLeft, !new.isEmpty, !new.values.contains(where: \.isReturning) { self.store(hasLeft: false) }
        for input in inputs {
            guard let status = new[input.pool] else { continue }
            if let choice = status.choice {
                for key in Self.keys(input) { self.store(choice, at: key, version: choice.version) }
            }
            let before: ActiveStateMachine.Status? = old[input.pool] ?? status.formerNames.last.flatMap { old[$0] }
            if status.hosts != old[input.pool]?.hosts { self.save(status.hosts, at: Self.hostsKey(of: input.pool)) }
            if status.witnesses != old[input.pool]?.witnesses {
                self.save(status.witnesses, at: Self.witnessesKey(of: input.pool))
            }
            if status != before { self.log(status, after: before, pool: input.pool) }
        }
        self.proxy.setActiveStatuses(new)
        return due
    }

    private func send(_ request: ActiveStateMachine.Request) async {
        let responses: [String: ActiveReport] = await self.rpc.call(
            Self.topic,
            request.report,
            on: [request.member.name],
            expecting: ActiveReport.self
        )
        self.withMachine { $0.requestEnded(request, response: responses[request.member.name], now: $1) }
    }

    /// Returns the keys of a pool's choice: its name, and its signature in case the node restarts with another name.
    private static func keys(_ input: ActiveStateMachine.Input) -> [SharedTableKey] {
        [SharedTableKey(high: 0, low: HashMixer.hash(input.pool), kind: 0)]
            + (input.signature == 0 ? [] : [SharedTableKey(high: 1, low: input.signature, kind: 0)])
    }

    private func storedChoice(at key: SharedTableKey) -> ActiveChoice? {
        self.table[key].flatMap { BinaryPacker.decode(ActiveChoice.self, in: $0.content) }
    }

    private static func hostsKey(of pool: String) -> SharedTableKey {
        SharedTableKey(high: 2, low: HashMixer.hash(pool), kind: 0)
    }

    private func storedHosts(of pool: String) -> ActiveHosts? {
        self.table[Self.hostsKey(of: pool)].flatMap { BinaryPacker.decode(ActiveHosts.self, in: $0.content) }
    }

    private static func witnessesKey(of pool: String) -> SharedTableKey {
        SharedTableKey(high: 4, low: HashMixer.hash(pool), kind: 0)
    }

    private func storedWitnesses(of pool: String) -> SavedWitnesses? {
        self.table[Self.witnessesKey(of: pool)].flatMap { BinaryPacker.decode(SavedWitnesses.self, in: $0.content) }
    }

    private var leaveKey: SharedTableKey {
        SharedTableKey(high: 3, low: HashMixer.hash(self.rpc.localNodeName), kind: 0)
    }

    private func store(hasLeft: Bool) {
        let now: UInt64 = WallClock.unixMilliseconds
        let version: UInt64 = max(now, (self.table[self.leaveKey]?.writtenAt ?? 0) &+ 1)
        let end: UInt64 = version &+ Self.leaveRetentionMilliseconds
        var entry: SharedTableEntry = SharedTableEntry(writtenAt: version, validUntil: end, retainedUntil: end)
        entry.content = [hasLeft ? 1 : 0]
        self.table.merge([SharedTableRecord(self.leaveKey, entry)], now: now)
        self.replicator.requestSave()
    }

    /// Saves hosts or servers, so that a node that restarts behind a partition does not take its side for the whole.
    private func save(_ value: some BinaryPackable, at key: SharedTableKey) {
        self.store(value, at: key, version: max(WallClock.unixMilliseconds, (self.table[key]?.writtenAt ?? 0) &+ 1))
        // A member may have written the same value first.
        self.replicator.requestSave()
    }

    private func store(_ value: some BinaryPackable, at key: SharedTableKey, version: UInt64) {
        let before: [UInt8]? = self.table[key]?.content
        var entry: SharedTableEntry = SharedTableEntry(writtenAt: version, validUntil: .max, retainedUntil: .max)
        entry.content = BinaryPacker.encode(value)
        guard entry.content != before else { return }
        self.table.merge([SharedTableRecord(key, entry)], now: WallClock.unixMilliseconds)
        if self.table[key]?.content != before { self.replicator.requestSave() }
    }

    private func log(_ status: ActiveStateMachine.Status, after old: ActiveStateMachine.Status?, pool: String) {
        var metadata: Logger.Metadata = ["pool": "\(pool)"]
        metadata["backend"] = status.gate.backend.map { "\($0)" }
        for warning in status.warnings where old?.warnings.contains(warning) != true {
            self.logger.warning(
                "configuration may allow two writers",
                metadata: metadata.merging(["reason": "\(warning)"]) { $1 }
            )
        }
        if let reason = status.missingQuorum, old?.missingQuorum == nil {
            self.logger.warning(
                "closing sessions and rejecting clients",
                metadata: metadata.merging(["reason": "\(reason)"]) { $1 }
            )
        } else if status.missingQuorum == nil, old?.missingQuorum != nil {
            self.logger.notice("accepting clients again", metadata: metadata)
        }
        for (member, reason) in status.disagreements where old?.disagreements[member] != reason {
            let detail: Logger.Metadata = ["member": "\(member)", "reason": "\(reason)"]
            self.logger.warning("member may not be using the active backend", metadata: metadata.merging(detail) { $1 })
        }
        guard let choice = status.choice, choice != old?.choice, status.gate.backend != old?.gate.backend else {
            return
        }
        metadata["reason"] = "\(choice.reason.rawValue)"
        metadata["decided_by"] = "\(choice.decider)"
        metadata["previous"] = old?.gate.backend.map { "\($0)" }
        if status.isConflict {
            self.logger.warning(
                "members had different active backends; both may have accepted writes",
                metadata: metadata
            )
        } else {
            self.logger.notice("active backend chosen", metadata: metadata)
        }
    }
}

extension ActiveReport.Member {
    fileprivate init(_ identity: MemberIdentity) { self.init(name: identity.name, epoch: identity.epoch) }
}
