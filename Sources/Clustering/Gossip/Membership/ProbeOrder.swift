import Base

/// The order in which members are probed: one after the other, shuffled again for each round (SWIM, 4.3), so that the time to the
/// first probe of a dead member is bounded.
struct ProbeOrder: Sendable {
    private var memberSlotsInProbeOrder: [Int] = []
    private var cursor = 0
    private var liveMembersVersion: UInt64?

    /// Returns the member table index of the next live member that satisfies `isEligible`, visiting each member at most
    /// once.
    mutating func nextMemberSlot(
        in table: MemberTable,
        using random: inout SeededRandomGenerator,
        where isEligible: (MemberEntry) -> Bool
    ) -> Int? {
        var looked = 0
        let total = table.liveMemberSlots.count
        if liveMembersVersion != table.liveMembersVersion { syncWithLiveMembers(of: table, using: &random) }
        while looked < total {
            if cursor >= memberSlotsInProbeOrder.count {
                memberSlotsInProbeOrder = table.liveMemberSlots.shuffled(using: &random)
                cursor = 0
            }
            let slot = memberSlotsInProbeOrder[cursor]
            cursor += 1
            looked += 1
            if isEligible(table.entries[slot]) { return slot }
        }
        return nil
    }

    /// Removes members that are gone, and inserts new ones at random positions in the rest of the round.
    private mutating func syncWithLiveMembers(of table: MemberTable, using random: inout SeededRandomGenerator) {
        liveMembersVersion = table.liveMembersVersion
        var rest = memberSlotsInProbeOrder[min(cursor, memberSlotsInProbeOrder.count)...].filter {
            table.entries[$0].isLive
        }
        let known = Set(memberSlotsInProbeOrder)
        for slot in table.liveMemberSlots where !known.contains(slot) {
            rest.insert(slot, at: random.nextIntBelow(rest.count + 1))
        }
        memberSlotsInProbeOrder = rest
        cursor = 0
    }
}
