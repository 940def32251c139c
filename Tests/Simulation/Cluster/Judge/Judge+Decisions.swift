@testable import Gossip

extension InvariantChecker {
    /// Checks that a new override wins over the node's `earlier` one, and starts timing its propagation.
    func decide(
        _ decision: BackendOverride,
        after earlier: BackendOverride?,
        by process: SimulatedProcess,
        of simulation: ClusterSimulation
    ) {
        if let earlier, !decision.wins(over: earlier) { object("\(decision) does not win over \(earlier)") }
        guard disturbance == nil, !isHostile, simulation.network.cuts.isEmpty else { return }
        // Wait only for members that have joined, are running and are known to the origin.
        let others = simulation.members.filter { member in
            member !== process && member.isJoined && simulation.hosts[member.host].stop == nil
                && process.view?.living.contains { $0.identity == member.identity } ?? false
        }
        guard !others.isEmpty, process.isJoined else { return }
        decisions[decision] = Propagation(
            begunAt: now,
            source: process.identity,
            waiting: Set(others.map(\.identity))
        )
    }

    /// Records which propagating overrides a process has stored, even if they are inactive.
    func hearDecisions(_ process: SimulatedProcess) {
        for decision in Array(decisions.keys) {
            guard let held = process.machine.decisions[decision.subject] else { continue }
            if held == decision || held.wins(over: decision) { hear(decision, by: process.identity, isMeasured: true) }
        }
    }

    /// A process holds an override, or a later one.
    func hear(_ decision: BackendOverride, by observer: MemberIdentity, isMeasured: Bool) {
        guard decisions[decision]?.waiting.remove(observer) != nil, let spreading = decisions[decision] else { return }
        if isMeasured { measures.decisionsAtEach.append(now - spreading.begunAt) }
        guard spreading.waiting.isEmpty else { return }
        decisions[decision] = nil
        if isMeasured { measures.decisionsAtAll.append(now - spreading.begunAt) }
    }

    /// A process writes its overrides to its disk.
    func keep(_ decisions: [BackendOverride], by process: SimulatedProcess) {
        for kind in BackendOverride.Kind.allCases {
            let count = decisions.count { $0.kind == kind }
            if count > settings.overridesMax { object("\(process.identity) keeps \(count) \(kind.rawValue)") }
        }
        guard !isHostile, decisions.count <= 64 else { return }
        for decision in decisions {
            if let earlier = process.keptDecisions[decision.subject], earlier.wins(over: decision) {
                object("\(process.identity) goes back from \(earlier) to \(decision)")
            }
            process.keptDecisions[decision.subject] = decision
        }
    }
}
