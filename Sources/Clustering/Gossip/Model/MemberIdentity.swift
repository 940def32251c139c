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

/// Resolves a name conflict between two live nodes in favour of the one that started first.
///
/// Members give a name to the node with the latest epoch (start time), so the older node reclaims it by announcing an
/// epoch just after the newer node's. Such epochs are multiples of 8 and ordinary ones are not, so a node can tell
/// whether its rival has reclaimed the name or merely started later.
extension MemberIdentity {
    private static let nameReclaimEpochMultiple: UInt64 = 8
    /// The number of start times (epochs) from which a node picks at random to win its name back from another node.
    ///
    /// The randomness makes it unlikely that two nodes doing so at once pick the same one.
    private static let nameReclaimEpochChoices: UInt64 = 64
    /// The largest lead in milliseconds at which a same-named node's epoch (start time) counts as reclaiming the name.
    ///
    /// The name's original holder picks an epoch just after its rival's, but may have raised it further against other
    /// rivals.
    private static let maxNameReclaimEpochGap: UInt64 = 10_000

    /// Returns a new process's epoch: its Unix start time in milliseconds, plus 1 if that is a multiple of 8.
    ///
    /// Multiples of 8 are reserved for nodes that reclaim their name after a name conflict.
    package static func epoch(forProcessStartedAt unixMilliseconds: UInt64) -> UInt64 {
        unixMilliseconds.isMultiple(of: nameReclaimEpochMultiple) ? unixMilliseconds + 1 : unixMilliseconds
    }

    /// Returns an identity with the same name and a later epoch, which the name's original holder uses to win a name
    /// conflict.
    ///
    /// `random` selects the epoch.
    package func identityForReclaimingName(random: UInt64) -> MemberIdentity {
        MemberIdentity(
            name: name,
            epoch: (epoch / Self.nameReclaimEpochMultiple + 1 + random % Self.nameReclaimEpochChoices)
                * Self.nameReclaimEpochMultiple
        )
    }

    /// Whether this identity belongs to the node name's original holder, which raised its epoch to win it back from `newcomer`.
    package func hasReclaimedName(from newcomer: MemberIdentity) -> Bool {
        epoch.isMultiple(of: Self.nameReclaimEpochMultiple) && epoch > newcomer.epoch
            && epoch - newcomer.epoch <= Self.maxNameReclaimEpochGap
    }
}
