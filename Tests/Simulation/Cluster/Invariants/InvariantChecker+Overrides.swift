@testable import Gossip

extension InvariantChecker {
    /// Checks that a new override wins over the node's `earlier` one, and starts timing its propagation.
    func decide(
        _ backendOverride: BackendOverride,
        after earlier: BackendOverride?,
        by process: SimulatedProcess,
        of simulation: ClusterSimulation
    ) {
        if let earlier, !backendOverride.supersedes(earlier) {
            fail("\(backendOverride) does not win over \(earlier)")
        }
        guard disturbance == nil, !isHostile, simulation.network.cuts.isEmpty else { return }
        // Wait only for members that have joined, are running and are known to the origin.
        let others = simulation.members.filter { member in
            member !== process && member.isJoined && simulation.hosts[member.host].stop == nil
                && process.view?.liveMembers.contains { $0.identity == member.identity } ?? false
        }
        guard !others.isEmpty, process.isJoined else { return }
        overrides[backendOverride] = Propagation(
            begunAt: now,
            source: process.identity,
            waiting: Set(others.map(\.identity))
        )
    }

    /// Records which propagating overrides a process has stored, even if they are inactive.
    func hearOverrides(_ process: SimulatedProcess) {
        for backendOverride in Array(overrides.keys) {
            guard let held = process.machine.overrides[backendOverride.subject] else { continue }
            if held == backendOverride || held.supersedes(backendOverride) {
                hear(backendOverride, by: process.identity, isMeasured: true)
            }
        }
    }

    /// A process holds an override, or a later one.
    func hear(_ backendOverride: BackendOverride, by observer: MemberIdentity, isMeasured: Bool) {
        guard overrides[backendOverride]?.waiting.remove(observer) != nil, let spreading = overrides[backendOverride]
        else { return }
        if isMeasured { measures.overridesAtEach.append(now - spreading.begunAt) }
        guard spreading.waiting.isEmpty else { return }
        overrides[backendOverride] = nil
        if isMeasured { measures.overridesAtAll.append(now - spreading.begunAt) }
    }

    /// A process writes its overrides to its disk.
    func keep(_ overrides: [BackendOverride], by process: SimulatedProcess) {
        for kind in BackendOverride.Kind.allCases {
            let count = overrides.count { $0.kind == kind }
            if count > settings.maxOverrides { fail("\(process.identity) keeps \(count) \(kind.rawValue)") }
        }
        guard !isHostile, overrides.count <= 64 else { return }
        for backendOverride in overrides {
            if let earlier = process.savedOverrides[backendOverride.subject], earlier.supersedes(backendOverride) {
                fail("\(process.identity) goes back from \(earlier) to \(backendOverride)")
            }
            process.savedOverrides[backendOverride.subject] = backendOverride
        }
    }
}
