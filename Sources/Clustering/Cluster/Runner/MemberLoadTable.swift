import Gossip

/// The load of all members, as reported to operators.
struct MemberLoadTable {
    var localLoad = LoadReport()
    /// Each known member's latest load report and the time of its last message, by member name.
    private var loadsByMemberName: [String: MemberLoad] = [:]

    /// Retains the load entries of the members in the cluster view, and resets the entries of members that have
    /// restarted.
    mutating func update(to view: ClusterView) {
        var loads: [String: MemberLoad] = [:]
        for member in view.members {
            let known = self.loadsByMemberName[member.identity.name]
            loads[member.identity.name] = known?.identity == member.identity ? known : MemberLoad(member.identity)
        }
        self.loadsByMemberName = loads
    }

    mutating func receive(_ report: LoadReport, from member: MemberIdentity) {
        if let index = self.index(of: member) { self.loadsByMemberName.values[index].receive(report) }
    }

    /// Clears the load of a member that is gone.
    mutating func clearLoad(of member: MemberIdentity) {
        if let index = self.index(of: member) { self.loadsByMemberName.values[index].clear() }
    }

    /// Records that an authentic message came from a member.
    mutating func markSeen(_ sender: MemberIdentity) {
        if let index = self.index(of: sender) { self.loadsByMemberName.values[index].lastSeenAt = Duration.uptime }
    }

    private func index(of member: MemberIdentity) -> [String: MemberLoad].Index? {
        guard let index = self.loadsByMemberName.index(forKey: member.name) else { return nil }
        return self.loadsByMemberName.values[index].identity.epoch == member.epoch ? index : nil
    }

    func memberReports(for members: [ClusterView.Member], local: MemberIdentity) -> [ClusterReport.Member] {
        let now = Duration.uptime
        return members.map { member in
            let isLocal = member.identity == local
            let loads = self.loadsByMemberName[member.identity.name]
            let load = isLocal ? self.localLoad : loads?.load ?? LoadReport()
            let localRate = self.localLoad.poolRates.reduce(0) { $0 + Double($1.milliPicksPerSecond) } / 1_000
            return ClusterReport.Member(
                identity: member.identity,
                state: member.state,
                address: member.address.displayString,
                metadata: member.metadata,
                isTCPOnly: member.isTCPOnly,
                protocolNumber: member.protocolNumber,
                timeSinceLastSeen: isLocal ? .zero : loads?.lastSeenAt.map { max(.zero, now - $0) },
                timeSinceGone: member.goneSince.map { max(.zero, now - $0) },
                inFlight: Int(load.inFlight),
                connections: Int(load.sharedSocketConnections),
                acceptCounter: Int(load.acceptCounter),
                requestsPerSecond: isLocal ? localRate : loads?.requestsPerSecond ?? 0,
                isLocal: isLocal
            )
        }
    }
}
