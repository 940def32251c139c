import Base

/// Assigns relays for load reports in a cluster that is too large for a full mesh.
///
/// The live members, ordered by a hash, are split into about sqrt(N) segments. In each gossip interval a member sends
/// its report to one member of each segment, a different one each time, which forwards the reports it received to its
/// whole segment. A report takes one more hop, but a member sends about sqrt(N) packets per interval instead of N, and
/// each forwarded packet holds the reports of many members.
struct RelayPlan: Sendable {
    private var version: UInt64?
    private var segments: [[Int]] = []
    /// The members of this node's own segment, without the node.
    private(set) var segmentPeers: [Int] = []
    private var rotationOffset = 0

    /// Recomputes the segments if the set of live members has changed.
    mutating func update(_ table: MemberTable) {
        guard version != table.liveVersion else { return }
        version = table.liveVersion
        let order = ([0] + table.live).sorted { one, other in
            let (first, second) = (
                HashMixer.mix(table.entries[one].nameHash), HashMixer.mix(table.entries[other].nameHash)
            )
            return first == second ? table.entries[one].identity < table.entries[other].identity : first < second
        }
        var count = 1
        while count * count < order.count { count += 1 }
        segments = Array(repeating: [], count: count)
        for (index, slot) in order.enumerated() { segments[index * count / order.count].append(slot) }
        segmentPeers = segments.first { $0.contains(0) }?.filter { $0 != 0 } ?? []
        rotationOffset = Int(truncatingIfNeeded: table.entries[0].nameHash &>> 33)
    }

    /// Returns the member table index of each segment's relay for a tick.
    ///
    /// Index 0 is this node.
    func relays(tick: UInt64) -> [Int] {
        let turn = rotationOffset + Int(truncatingIfNeeded: tick & 0x7FFF_FFFF)
        return segments.filter { !$0.isEmpty }.map { $0[turn % $0.count] }
    }
}
