/// A member's liveness state (SWIM, Das et al., 2002).
package enum MemberState: UInt8, Sendable, Hashable, CaseIterable {
    /// The member is responding.
    ///
    /// The next state is `suspect` or `left`.
    case alive = 0
    /// A probe failed.
    ///
    /// The member becomes alive if it refutes the suspicion in time, and dead otherwise.
    case suspect = 1
    /// The member was suspected and did not refute that in time.
    ///
    /// Only a packet from the member itself revives it.
    case dead = 2
    /// The member announced its departure.
    ///
    /// Only a packet from the member itself revives it.
    case left = 3

    /// The state's name in the admin API.
    package var name: String {
        switch self {
        case .alive: "alive"
        case .suspect: "suspect"
        case .dead: "dead"
        case .left: "left"
        }
    }
}
