/// Identifies a member by its name and its epoch, the moment at which its process began.
///
/// A member that restarts keeps its name and gets a later epoch, so its new records win over all records of the earlier process.
package struct MemberIdentity: Hashable, Sendable, Comparable {
    /// The node's name, unique in the cluster; 1 to 255 bytes of UTF-8.
    package var name: String
    /// When the process began, in milliseconds since 1970.
    package var epoch: UInt64

    package init(name: String, epoch: UInt64) {
        self.name = name
        self.epoch = epoch
    }

    /// Orders by name, then by epoch.
    package static func < (one: MemberIdentity, other: MemberIdentity) -> Bool {
        one.name == other.name ? one.epoch < other.epoch : one.name < other.name
    }
}

/// Resolves a name conflict between two live nodes in favour of the older one.
///
/// Members prefer the latest epoch of a name, so the older node reclaims it with an epoch just after the newcomer's.
/// Only reclaiming epochs are multiples of 8. Otherwise the older node could mistake a newcomer that started soon after
/// it for an incumbent. Release `a74541a` may start with any epoch, so with such a newcomer this mistake still happens
/// one time in eight.
extension MemberIdentity {
    private static let reclaimEpochMultiple: UInt64 = 8
    /// The number of epochs to pick from at random when reclaiming a name, so that two nodes doing so at once are
    /// likely to differ.
    private static let reclaimEpochCount: UInt64 = 64
    /// How far a reclaiming epoch may be ahead of the newcomer's, in milliseconds.
    ///
    /// The older node may have reclaimed the name from other newcomers in the meantime.
    private static let maxReclaimEpochGap: UInt64 = 10_000

    /// Returns the epoch for a process that starts at the given Unix time in milliseconds.
    package static func epoch(beginningAt milliseconds: UInt64) -> UInt64 {
        milliseconds.isMultiple(of: reclaimEpochMultiple) ? milliseconds + 1 : milliseconds
    }

    /// Returns the identity with which an older node reclaims its name from this newer one.
    ///
    /// `random` selects the epoch.
    package func reclaimingIdentity(random: UInt64) -> MemberIdentity {
        MemberIdentity(
            name: name,
            epoch: (epoch / Self.reclaimEpochMultiple + 1 + random % Self.reclaimEpochCount) * Self.reclaimEpochMultiple
        )
    }

    /// Whether this identity is an older node that reclaimed its name from `newcomer`, or from a node started soon
    /// after it.
    package func hasReclaimedName(from newcomer: MemberIdentity) -> Bool {
        epoch.isMultiple(of: Self.reclaimEpochMultiple) && epoch > newcomer.epoch
            && epoch - newcomer.epoch <= Self.maxReclaimEpochGap
    }
}
