/// Whether a command needs a member's confirmation.
///
/// Quorums and majorities must never use this: both sides of a long partition would count the other as gone.
package enum MemberPresence: Sendable, Equatable {
    /// The member is alive or suspect, and commands wait for it.
    case live
    /// The member is dead, but may be serving behind a partition. Commands fail without it.
    case lost
    /// The member has been dead for so long that it has most likely stopped. Commands warn about it.
    case gone
    /// The member announced its departure, and commands ignore it.
    case left

    /// How long a dead member counts as lost.
    ///
    /// Gossip lists dead members for a day, and commands must not keep failing for that long.
    package static let lostPeriod: Duration = .seconds(600)

    /// Classifies a member; `absence` is how long it has been unreachable.
    package init(_ state: MemberState, absence: Duration) {
        self =
            switch state {
            case .alive, .suspect: .live
            case .dead: absence < Self.lostPeriod ? .lost : .gone
            case .left: .left
            }
    }
}
