/// Decides from the members' votes whether a `single_active` pool needs another backend.
struct ActiveRule {
    /// The weight that a host's instances share, which every count up to 16 divides.
    private static let hostWeight: Int = 720_720

    private let voters: [(entry: ActiveReport.Entry, weight: Int)]
    private let total: Int

    /// Creates the rule for the members that have the pool; the order of the first one breaks ties.
    init(_ members: [(entry: ActiveReport.Entry, host: String)]) {
        let instances: [String: Int] = Dictionary(members.map { ($0.host, 1) }, uniquingKeysWith: +)
        voters = members.map { ($0.entry, Self.hostWeight / instances[$0.host, default: 1]) }
        total = voters.reduce(0) { $0 + $1.weight }
    }

    /// Returns the backend to switch to, or nil to keep the choice.
    func change(from current: ActiveTarget?) -> (target: ActiveTarget, reason: ActiveChoice.Reason)? {
        guard let current else { return ifChecked(candidates.first).map { ($0, .initial) } }
        if isLost(current) {
            return ifChecked(candidates.min { reach($0) > reach($1) }).map { ($0, lossReason(current)) }
        }
        guard weight(where: \.failsBack) * 2 >= total else { return nil }
        // A working backend is left only for one that every member can reach.
        return candidates.first { rank($0) < rank(current) && weight(.up, $0) == total }.map { ($0, .failback) }
    }

    /// The backends of all members that are not lost, in order of preference.
    private var candidates: [ActiveTarget] {
        var seen: Set<ActiveTarget> = []
        return voters.flatMap(\.entry.votes).map(\.target).filter { seen.insert($0).inserted && !isLost($0) }
            .map { (target: $0, rank: rank($0)) }.sorted { $0.rank < $1.rank }.map(\.target)
    }

    /// Returns a backend's mean position in the configurations that have it.
    private func rank(_ target: ActiveTarget) -> Double {
        let sum: Int = voters.reduce(0) { $0 + $1.weight * ($1.entry.index(of: target) ?? 0) }
        return Double(sum) / Double(max(1, weight { $0.index(of: target) != nil }))
    }

    /// Returns the backend unless it still awaits its checks.
    private func ifChecked(_ target: ActiveTarget?) -> ActiveTarget? {
        target.flatMap { weight(.up, $0) * 2 >= total ? $0 : nil }
    }

    private func reach(_ target: ActiveTarget) -> Int { weight(.up, target) + weight(.unchecked, target) }

    private func isLost(_ target: ActiveTarget) -> Bool { reach(target) * 2 < total }

    private func lossReason(_ target: ActiveTarget) -> ActiveChoice.Reason {
        if weight(.down, target) * 2 > total { return .failed }
        if weight(.draining, target) > 0 { return .drained }
        return .removed
    }

    private func weight(_ state: BackendState, _ target: ActiveTarget) -> Int {
        weight { $0.state(of: target) == state }
    }

    private func weight(where holds: (ActiveReport.Entry) -> Bool) -> Int {
        voters.reduce(0) { holds($1.entry) ? $0 + $1.weight : $0 }
    }
}
