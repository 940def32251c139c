/// Decides from the members' votes whether a `single_active` pool needs another backend.
struct ActiveRule {
    /// The deciding member's entry, which sets the order of preference.
    let local: ActiveReport.Entry
    /// The entries of all members that have the pool, including the deciding one.
    let voters: [ActiveReport.Entry]

    /// Returns the backend to switch to, or nil to keep the choice.
    func change(failsBack: Bool) -> (backend: String, reason: ActiveChoice.Reason)? {
        guard let current = local.choice?.backend else { return successor.map { ($0, .initial) } }
        if isLost(current) { return successor.map { ($0, lossReason(current)) } }
        guard failsBack else { return nil }
        // A working backend is left only for one that every member can reach.
        return local.votes.prefix { $0.backend != current }.first { count(.up, $0.backend) == voters.count }
            .map { ($0.backend, .failback) }
    }

    /// The first healthy backend, or nil if there is none or a preferred one awaits its first checks.
    private var successor: String? {
        guard let backend = local.votes.first(where: { !isLost($0.backend) })?.backend else { return nil }
        return count(.up, backend) * 2 >= voters.count ? backend : nil
    }

    private func isLost(_ backend: String) -> Bool {
        guard let state = local.state(of: backend), state != .draining else { return true }
        return (count(.up, backend) + count(.unchecked, backend)) * 2 < voters.count
    }

    private func lossReason(_ backend: String) -> ActiveChoice.Reason {
        if count(.down, backend) * 2 > voters.count { return .failed }
        return count(.draining, backend) > 0 ? .drained : .removed
    }

    private func count(_ state: BackendState, _ backend: String) -> Int {
        voters.count { $0.state(of: backend) == state }
    }
}
