import Backends
import Base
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

    private static let topic: MemberRPC.Topic = MemberRPC.Topic("active report", isConfidential: false)
    private static let stepInterval: Duration = .milliseconds(100)
    private static let switchingStepInterval: Duration = .milliseconds(25)

    let replicator: SharedTableReplicator
    private let table: SharedTable = SharedTable(entries: 65_536, bytes: 32 << 20, seed: .random(in: 1 ... .max))
    private let machine: NIOLockedValueBox<ActiveStateMachine> = NIOLockedValueBox(ActiveStateMachine())
    private let statuses: NIOLockedValueBox<Statuses> = NIOLockedValueBox([:])
    private let proxy: ProxyServer
    private let readiness: NodeReadiness
    private let rpc: MemberRPC
    private let logger: Logger

    init(_ context: Node.ClusterContext, _ components: NodeComponents) {
        (self.proxy, self.readiness) = (components.proxy, components.readiness)
        (self.rpc, self.logger) = (context.rpc, context.logger)
        self.replicator = SharedTableReplicator(self.table, name: "active", context)
        context.rpc.registerHandler(for: Self.topic) { (report: ActiveReport) -> ActiveReport in
            self.withMachine { machine, now in
                machine.receive(report, now: now)
                return machine.report
            }
        }
    }

    /// The active backends by pool name, or nil if no pool has the setting.
    var reports: [String: ActiveBackendReport]? {
        self.statuses.withLockedValue { $0.isEmpty ? nil : $0.mapValues { ActiveBackendReport($0) } }
    }

    func run() async throws {
        await cancelWhenGracefulShutdown {
            for await _ in self.proxy.clusterBridge.singleActiveSignal.stream { break }
            await withDiscardingTaskGroup { group in
                group.addTask { await self.replicator.run() }
                while (try? await Task.sleep(for: self.delay)) != nil {
                    // Until it serves, the node may lack members, drains and discovered backends.
                    guard self.readiness.areListenersOpen, let inputs = try? await self.proxy.sweepActivePools() else {
                        continue
                    }
                    for member in self.step(inputs) { group.addTask { await self.sendReport(to: member) } }
                }
            }
        }
    }

    private var delay: Duration {
        let isSwitching: Bool = self.statuses.withLockedValue {
            $0.values.contains { $0.choice != nil && $0.gate.phase != .open }
        }
        return isSwitching ? Self.switchingStepInterval : Self.stepInterval
    }

    /// Calls `body` with the state machine, after updating its members.
    private func withMachine<Value>(_ body: (inout ActiveStateMachine, _ now: Duration) -> Value) -> Value {
        self.machine.withLockedValue { machine in
            let now: Duration = PoolSupervisor.now
            let others: [ActiveReport.Member] = self.rpc.liveMembers.filter { !$0.lacksSingleActive }.map {
                .init($0.identity)
            }
            machine.setMembers(local: ActiveReport.Member(self.rpc.localIdentity), others: Set(others), now: now)
            return body(&machine, now)
        }
    }

    /// Advances the state machine and applies its results, and returns the members that need a report.
    private func step(_ inputs: [ActiveStateMachine.Input]) -> [ActiveReport.Member] {
        var inputs: [ActiveStateMachine.Input] = inputs
        for index in inputs.indices {
            inputs[index].stored = self.table[Self.key(inputs[index].pool)].flatMap {
                BinaryPacker.decode(ActiveChoice.self, in: $0.content)
            }
        }
        let due: [ActiveReport.Member] = self.withMachine {
            $0.step(inputs, now: $1, unixMilliseconds: WallClock.unixMilliseconds)
        }
        var new: Statuses = self.machine.withLockedValue { $0.pools }
        for member in self.rpc.liveMembers where member.lacksSingleActive {
            for input in inputs { new[input.pool]?.disagreements[member.identity.name] = "older_member" }
        }
        let old: Statuses = self.statuses.withLockedValue { exchange(&$0, with: new) }
        for (pool, status) in new where status != old[pool] {
            if let choice = status.choice, choice != old[pool]?.choice { self.store(choice, pool: pool) }
            self.log(status, after: old[pool], pool: pool)
        }
        self.proxy.setActiveStatuses(new)
        return due
    }

    private func sendReport(to member: ActiveReport.Member) async {
        let report: ActiveReport = self.machine.withLockedValue { $0.report }
        let responses: [String: ActiveReport] = await self.rpc.call(
            Self.topic,
            report,
            on: [member.name],
            expecting: ActiveReport.self
        )
        self.withMachine { $0.requestEnded(to: member, response: responses[member.name], now: $1) }
    }

    private static func key(_ pool: String) -> SharedTableKey {
        SharedTableKey(high: 0, low: HashMixer.hash(pool), kind: 0)
    }

    private func store(_ choice: ActiveChoice, pool: String) {
        var entry: SharedTableEntry = SharedTableEntry(writtenAt: choice.version, validUntil: .max, retainedUntil: .max)
        entry.content = BinaryPacker.encode(choice)
        self.table.merge([SharedTableRecord(Self.key(pool), entry)], now: WallClock.unixMilliseconds)
        self.replicator.requestSave()
    }

    private func log(_ status: ActiveStateMachine.Status, after old: ActiveStateMachine.Status?, pool: String) {
        guard let choice = status.choice else { return }
        var metadata: Logger.Metadata = ["pool": "\(pool)", "backend": "\(choice.backend)"]
        for (member, reason) in status.disagreements where old?.disagreements[member] != reason {
            let detail: Logger.Metadata = ["member": "\(member)", "reason": "\(reason)"]
            self.logger.warning("member may not be using the active backend", metadata: metadata.merging(detail) { $1 })
        }
        guard choice.backend != old?.gate.backend else { return }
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

extension ClusterView.Member {
    /// Whether the member has announced a protocol version without `single_active`.
    fileprivate var lacksSingleActive: Bool {
        self.protocolNumber ?? .max < GossipProtocolVersion.firstWithSingleActive
    }
}
