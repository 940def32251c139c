import Cluster
import Control
import NIOConcurrencyHelpers
import NIOCore
import Proxy
import Statistics

/// Collects the members' current views of a backend, and keeps concurrent drains from emptying its pool.
///
/// A node marks a drain as pending before it queries the members, and until the drain is applied. Of two concurrent
/// drains, at least one therefore sees the other, and a rejected drain never affects traffic.
final class BackendSurvey: Sendable {
    private static let maxDrainAttempts: Int = 4

    private let proxy: ProxyServer
    private let pendingDrains: NIOLockedValueBox<[BackendOverrideCommand]> = NIOLockedValueBox([])

    init(proxy: ProxyServer) { self.proxy = proxy }

    /// Returns this node's view of a pool.
    ///
    /// It must run on the control loop, so that it sees each drain as either pending or applied.
    func stateOnControlLoop(ofPool name: String) -> PoolReport? {
        guard var pool = self.proxy.stateOnControlLoop(ofPool: name) else { return nil }
        for drain in self.pendingDrains.withLockedValue({ $0 }) where drain.pool == name {
            for index in pool.backends.indices where pool.backends[index].isNamed(drain.backend) {
                pool.backends[index].isDrainPending = true
            }
        }
        return pool
    }

    func state(ofPool name: String) async -> PoolReport? {
        try? await self.proxy.controlLoop.submit { self.stateOnControlLoop(ofPool: name) }.get()
    }

    /// Returns each member's view of a backend, or nil if this node does not have the pool.
    func status(ofBackend backend: String, inPool pool: String, at node: StatisticsSampler.LocalNode) async
        -> BackendStatus?
    {
        guard let local = await self.state(ofPool: pool) else { return nil }
        // Members' reports have no resolved addresses.
        let backend: String = local.backends.named(backend)?.name ?? backend
        var status: BackendStatus = BackendStatus(
            hasHealthCheck: local.hasHealthCheck,
            members: [BackendStatus.Member(name: node.name, backend: backend, in: local)]
        )
        guard let cluster = node.cluster else { return status }
        let result: MemberStatisticsCache.QueryResult = await MemberStatisticsCache.fetch(
            members: nil,
            pool: pool,
            from: cluster
        )
        status.members += result.reports.compactMap { name, report in
            report.pools.first { $0.name == pool }.map {
                BackendStatus.Member(name: name, backend: backend, in: $0.withBackupLevels(of: local))
            }
        }
        status.unresponsiveMembers = result.unresponsive
        return status
    }

    /// Calls `apply` unless the command is a drain that would leave fewer backends up than it requires.
    func enforceMinUp(
        of command: BackendOverrideCommand,
        at node: StatisticsSampler.LocalNode,
        apply: () async -> AdminCommandOutcome
    ) async -> AdminCommandOutcome {
        guard let minUp = command.minUp, minUp > 0 else { return await apply() }
        var outcome: AdminCommandOutcome = .unsupported
        for attempt in 1...Self.maxDrainAttempts {
            // Two drains may have rejected each other, and a random delay lets one of them proceed.
            if attempt > 1 { try? await Task.sleep(for: .milliseconds(Int.random(in: 20...400))) }
            self.pendingDrains.withLockedValue { $0.append(command) }
            defer {
                self.pendingDrains.withLockedValue {
                    if let index = $0.firstIndex(of: command) { $0.remove(at: index) }
                }
            }
            let status: BackendStatus? = await self.status(ofBackend: command.backend, inPool: command.pool, at: node)
            let prefix: String = "\(command.pool)/\(command.backend) was not drained"
            if let member = status?.members.first(where: { $0.othersUp < minUp }) {
                outcome = .conflict(
                    "\(prefix): it would leave \(member.othersUp) up at \(member.name), and the minimum is \(minUp)"
                )
            } else if let member = status?.unresponsiveMembers.first {
                outcome = .unavailable("\(prefix): \(member) did not report its backends; see apus members --check")
            } else {
                return await apply()
            }
        }
        return outcome
    }
}
