import Base

/// Assigns relays for load reports in a cluster that is too large for a full mesh.
///
/// The live members, ordered by a hash, are split into about sqrt(N) segments. In each gossip interval a member sends
/// its report to one member of each segment, a different one each time, which forwards the reports it received to its
/// whole segment. A report takes one more hop, but a member sends about sqrt(N) packets per interval instead of N, and
/// each forwarded packet holds the reports of many members.
struct LoadReportRelayPlan: Sendable {
    private var plannedMembershipVersion: UInt64?
    private var memberSlotsByRelayGroup: [[Int]] = []
    /// The table indices of the members to which this node forwards the load reports that it relays.
    private(set) var recipientMemberSlots: [Int] = []
    private var relayRotationOffset = 0

    /// Regroups the members for relaying load reports if the set of live members has changed.
    mutating func update(_ table: MemberTable) {
        guard plannedMembershipVersion != table.liveMembersVersion else { return }
        plannedMembershipVersion = table.liveMembersVersion
        let order = ([0] + table.liveMemberSlots).sorted { one, other in
            let (first, second) = (
                HashMixer.mix(table.entries[one].nameHash), HashMixer.mix(table.entries[other].nameHash)
            )
            return first == second ? table.entries[one].identity < table.entries[other].identity : first < second
        }
        var count = 1
        while count * count < order.count { count += 1 }
        memberSlotsByRelayGroup = Array(repeating: [], count: count)
        for (index, slot) in order.enumerated() { memberSlotsByRelayGroup[index * count / order.count].append(slot) }
        recipientMemberSlots = memberSlotsByRelayGroup.first { $0.contains(0) }?.filter { $0 != 0 } ?? []
        relayRotationOffset = Int(truncatingIfNeeded: table.entries[0].nameHash &>> 33)
    }

    /// Returns one member from each group to relay this node's load report to that group in gossip interval `tick`.
    ///
    /// The results are member table indices, where 0 is this node.
    func relayMemberSlots(tick: UInt64) -> [Int] {
        let turn = relayRotationOffset + Int(truncatingIfNeeded: tick & 0x7FFF_FFFF)
        return memberSlotsByRelayGroup.filter { !$0.isEmpty }.map { $0[turn % $0.count] }
    }
}
