/// Divides a limit into the shares of distant members, which keep their slots between requests.
///
/// The near members use whatever the shares leave.
enum SlotShares {
    struct Claimant {
        /// The most slots that the member has recently used and waited for.
        let demand: Int
        let isDistant: Bool
        let place: Place
        /// Orders members with equal demand differently for each limit, so that remainders go to all of them.
        let tieBreaker: UInt64
    }

    /// A member's place in line when there are too few slots for each member to keep one.
    enum Place: Comparable {
        /// It has waiters for a slot that it has only just received.
        case newHolder
        case waiting(since: Microseconds)
        case busyHolder
        /// It has its part of the pool already, and so gets only a slot that nobody else is waiting for.
        case wantsMore
        case idleHolder
        case idle
    }

    /// Returns the share of each claimant, which is zero for a near one.
    static func divide(_ limit: Int, among claimants: [Claimant]) -> [Int] {
        var shares: [Int] = Array(repeating: 0, count: claimants.count)
        let distant: [Int] = claimants.indices.filter { claimants[$0].isDistant }
        let busy: [Int] = claimants.indices.filter { claimants[$0].demand > 0 }

        // With too few slots for all, the first in line get one each. The near members stand in line as one.
        guard busy.count <= limit else {
            let line: [Int] = busy.sorted { claimants[$0].place < claimants[$1].place }
            let firstNear: Int? = line.first { !claimants[$0].isDistant }
            let winners: ArraySlice<Int> = line.filter { claimants[$0].isDistant || $0 == firstNear }.prefix(limit)
            for index in winners where index != firstNear { shares[index] = 1 }
            return shares
        }

        // Each member gets its demand or an equal part of what smaller demands leave (max-min fairness).
        var rest: Int = limit
        let ascending: [Int] = busy.sorted {
            (claimants[$0].demand, claimants[$0].tieBreaker) < (claimants[$1].demand, claimants[$1].tieBreaker)
        }
        for (position, index) in ascending.enumerated() {
            let part: Int = min(claimants[index].demand, rest / (busy.count - position))
            if claimants[index].isDistant { shares[index] = part }
            rest -= part
        }

        // Slots that nobody needs are spread evenly, and an idle member keeps its last one.
        let spare: Int = rest / claimants.count
        for index in distant {
            let isLastSlot: Bool = claimants[index].place == .idleHolder && shares[index] == 0 && rest > 0
            let extra: Int = max(spare, isLastSlot ? 1 : 0)
            shares[index] += extra
            rest -= extra
        }
        return shares
    }
}
