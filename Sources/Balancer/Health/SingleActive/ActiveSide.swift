import Base

/// The members with which a node has stayed in contact, which decides whose choice wins after a partition.
struct ActiveSide: Sendable {
    /// The side as a member reports it.
    struct Summary: BinaryPackable, Equatable, Sendable {
        /// The names of the other members that have been reachable since they had the same choice.
        var partners: [String] = []
        /// When the first member of the side began to serve, in Unix milliseconds, or nil if none has.
        ///
        /// Partners inherit the earliest time, so it is equal on all sides of a cluster that has split.
        var since: Int?
        /// Whether the member has kept serving its choice.
        var isServing: Bool = false
        /// The number of the side's hosts that have kept serving.
        var hostCount: Int = 0

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packStrings(&partners)
            packer.packInteger(&since)
            packer.packBool(&isServing)
            packer.packInteger(&hostCount)
        }
    }

    private(set) var summary: Summary = Summary()
    private var partners: Set<ActiveReport.Member> = []
    private var hasServed: Bool = false
    /// Whether the node has stopped serving its current backend at some point since it was last in a majority.
    private var hasLapsed: Bool = false

    mutating func updatePartners(choice: ActiveChoice?, in view: ActiveView) {
        partners.formIntersection(view.others.map(\.member))
        for other in view.others where other.isRecent && other.entry.choice == choice {
            partners.insert(other.member)
            summary.since = [summary.since, other.entry.side?.since].compactMap(\.self).min()
        }
        summary.partners = partners.map(\.name).sorted()
    }

    /// Records whether the node serves, given its gate and the local state of its backend.
    mutating func update(phase: ActiveGate.Phase, state: BackendState?, in view: ActiveView) {
        if phase == .fenced || state == .down || state == nil {
            hasLapsed = true
        } else if phase == .open, state == .up {
            (hasLapsed, hasServed) = (hasLapsed && hasServed && !view.hasMajority, true)
            summary.since = summary.since ?? Int(clamping: view.unixMilliseconds)
        }
        summary.isServing = hasServed && !hasLapsed
        summary.hostCount = servingHostCount(in: view, excluding: [])
    }

    mutating func backendChanged() { hasLapsed = false }

    mutating func resumeAfterPause() { (partners, hasLapsed, summary.isServing) = ([], true, false) }

    /// Whether this side keeps its choice although `rival` has a greater one.
    func overrules(_ rival: ActiveView.Other, in view: ActiveView) -> Bool {
        guard let theirs = rival.entry.side, let version = rival.entry.choice?.version, let since = summary.since,
            view.others.allSatisfy({ $0.entry.side != nil })
        else { return false }
        // The rival's partners had a say in its choice. In an ordinary switch, that leaves nobody.
        let hostCount: Int = servingHostCount(in: view, excluding: theirs.partners + [rival.member.name])
        guard hostCount > 0 else { return false }
        guard let theirSince = theirs.since else { return true }
        // A side that started after the other side and after the last change has only a saved or initial choice.
        if since != theirSince, version < max(since, theirSince) { return since < theirSince }
        return hostCount > theirs.hostCount
    }

    private func servingHostCount(in view: ActiveView, excluding names: [String]) -> Int {
        var hosts: Set<String> = summary.isServing && !names.contains(view.local.name) ? [view.host] : []
        for other in view.others where partners.contains(other.member) && !names.contains(other.member.name) {
            if other.entry.side?.isServing == true { hosts.insert(other.host) }
        }
        return hosts.count
    }
}
