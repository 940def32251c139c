import Base
import Health

@testable import Gossip

extension ClusterSimulation {
    /// The polling interval for due checks and requests.
    private static let backendStep: Int64 = 50_000

    /// A process begins to use the backends.
    func beginHealth(_ process: SimulatedProcess) {
        guard let settings = scenario.health else { return }
        process.health = SimulatedHealth(
            settings,
            own: process.identity.name,
            host: process.host,
            now: .microseconds(now),
            using: &random
        )
        queue.add(.backends(process), at: now + Int64(random.nextIntBelow(Int(Self.backendStep))))
    }

    /// Runs a process's due checks and requests and verifies the invariants.
    func useBackends(_ process: SimulatedProcess) {
        guard let backends, let health = process.health else { return }
        let time = Duration.microseconds(now)
        health.pass(time, backends.world, using: &random)
        if let fault = backends.violation(of: health, now: time) { checker.fail("at \(process.identity) \(fault)") }
        if trace != nil { logChanges(of: health, process.identity) }
        queue.add(.backends(process), at: now + Self.backendStep)
    }

    /// Traces the backends whose state changed since the last step.
    private func logChanges(of health: SimulatedHealth, _ identity: MemberIdentity) {
        let outcomes = health.outcomes
        for (index, backendID) in (backends?.world.backendIDs ?? []).enumerated() {
            let (outcome, before) = (outcomes[index], health.traced.isEmpty ? nil : health.traced[index])
            if outcome != before { log { "\(identity) has \(backendID) \(outcome)" } }
        }
        health.traced = outcomes
    }

    /// Whether every backend is up on all nodes and has at most three checkers per cluster.
    var isStable: Bool {
        let processes = hosts.compactMap(\.running)
        guard let backendIDs = backends?.world.backendIDs else { return true }
        return backendIDs.indices.allSatisfy { index in
            let isUp = processes.allSatisfy { $0.health?.outcomes[index].state == .up }
            // A node that lost its name is not a member, so it gets no reports and checks on its own.
            let checking = processes.filter { $0.isMember && $0.health?.outcomes[index].isChecking ?? false }
            // Nodes that start while all their seeds are down form a separate cluster.
            let most = processes.lazy.filter(\.isMember).map { process in
                let known = Set((process.view?.liveMembers ?? []).map(\.identity))
                return checking.count { known.contains($0.identity) }
            }.max()
            let isStable = isUp && most ?? 0 <= HealthCheckerAssignment.checkersPerBackend
            if !isStable {
                log { "\(backendIDs[index]) is checked by \(checking.map(\.identity)), up everywhere: \(isUp)" }
            }
            return isStable
        }
    }
}
