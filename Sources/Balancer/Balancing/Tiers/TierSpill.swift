/// Identifies the backends of a pool that are equally far away and equally healthy.
package struct TierID: Sendable, Hashable, Comparable {
    /// The number of distances that are told apart.
    package static let maxZoneRanks: Int = 7

    package let zoneRank: Int
    package let grade: BackendRating.Grade

    /// Orders tiers by preference: by distance, except that unproven and failing backends come last.
    package static func < (one: TierID, other: TierID) -> Bool { one.order < other.order }

    private var order: Int {
        grade.takesOverflow ? 2 * zoneRank + grade.rawValue : grade.rawValue * Self.maxZoneRanks + zoneRank
    }
}

/// Permission to move requests from one tier to another.
package struct TierSpill: Sendable, Equatable {
    package enum Kind: Sendable {
        /// The source is overloaded and the target is faster or has room, so the target takes requests while it has less load.
        case excess
        /// The source is overloaded, and a few requests measure whether the target is faster.
        case trial
        /// The source fails most requests, and a few requests show whether the target does too.
        case probe
    }

    package let from: TierID
    package let to: TierID
    package let kind: Kind
}
