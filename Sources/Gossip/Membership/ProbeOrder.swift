import Base

/// The order in which members are probed: one after the other, shuffled again for each round (SWIM, 4.3), so that the time to the
/// first probe of a dead member is bounded.
struct ProbeOrder: Sendable {
    private var order: [Int] = []
    private var cursor = 0
    private var version: UInt64?

    /// Returns the slot of the next live member that satisfies `isWanted`, visiting each member at most once.
    mutating func next(
        in table: MemberTable,
        using random: inout SeededGenerator,
        where isWanted: (MemberEntry) -> Bool
    ) -> Int? {
        var looked = 0
        let total = table.live.count
        if version != table.liveVersion { update(table, using: &random) }
        while looked < total {
            if cursor >= order.count {
                order = table.live.shuffled(using: &random)
                cursor = 0
            }
            let slot = order[cursor]
            cursor += 1
            looked += 1
            if isWanted(table.entries[slot]) { return slot }
        }
        return nil
    }

    /// Removes members that are gone, and inserts new ones at random positions in the rest of the round.
    private mutating func update(_ table: MemberTable, using random: inout SeededGenerator) {
        version = table.liveVersion
        var rest = order[min(cursor, order.count)...].filter { table.entries[$0].isLive }
        let known = Set(order)
        for slot in table.live where !known.contains(slot) {
            rest.insert(slot, at: random.below(rest.count + 1))
        }
        order = rest
        cursor = 0
    }
}
