/// Keeps a node from mistaking the loss or return of its own network for a failure of the active backend.
///
/// Checks notice either event one by one. So once the active backend is down, another one counts as up only after it
/// has passed a new check. On an isolated node, the active backend must then also fail a check that began later.
struct SuccessorCheck: Sendable {
    private enum Stage {
        /// The backend must pass a check after this many.
        case awaitingPass(UInt64)
        /// The backend has passed, when the active backend had failed this many checks.
        case passed(UInt64)
    }

    private var stages: [String: Stage] = [:]
    private var active: String?
    private var wasIsolated: Bool = false

    /// Marks the backends that do not count yet as unchecked, and returns the names of those to check at once.
    mutating func apply(
        to entry: inout ActiveReport.Entry,
        checks: [String: ActiveStateMachine.CheckCounts],
        isIsolated: Bool
    ) -> Set<String> {
        guard let target = entry.choice?.target, entry.state(of: target) == .down else {
            stages = [:]
            return []
        }
        let name: String = entry.resolve(target).name
        let earlier: [String: Stage] = name == active && isIsolated == wasIsolated ? stages : [:]
        (stages, active, wasIsolated) = ([:], name, isIsolated)
        let failures: UInt64 = checks[name]?.failures ?? 0
        var due: Set<String> = []
        for (index, vote) in entry.votes.enumerated() where vote.state == .up {
            let passes: UInt64 = checks[vote.target.name]?.passes ?? 0
            var stage: Stage = earlier[vote.target.name] ?? .awaitingPass(passes)
            if case .awaitingPass(let before) = stage, passes != before { stage = .passed(failures) }
            stages[vote.target.name] = stage
            switch stage {
            case .awaitingPass: due.insert(vote.target.name)
            // The next check to fail may have begun earlier.
            case .passed(let before) where isIsolated && failures &- before < 2: due.insert(name)
            case .passed: continue
            }
            entry.votes[index].state = .unchecked
        }
        return due
    }
}
