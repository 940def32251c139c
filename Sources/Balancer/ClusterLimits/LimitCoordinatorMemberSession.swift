import Gossip

/// The connection limit coordinator's session state for one member.
final class LimitCoordinatorMemberSession {
    let identity: MemberIdentity
    var link: CoordinatorLink<ConnectionSlotGrant>
    var memberSessionID: Int = 0
    var coordinatorSessionID: Int = 0
    var membershipHash: Int = 0
    /// Whether the coordinator can reach the member, so that its connection slots count towards `max_connections`.
    var isReachable: Bool = true

    init(_ identity: MemberIdentity, now: Microseconds) {
        self.identity = identity
        link = CoordinatorLink(packetInterval: 0, now: now)
    }

    /// Whether the member would be slow to return slots that are reserved for it.
    var isSlowToRespond: Bool {
        max(link.peerClock.roundTrip, Int(link.lateness)) > LimitTiming.fastRoundTrip
    }

    /// How far this member's requests may jump the cluster-wide queue to reuse a connection slot that the member has freed.
    ///
    /// A local request gets the slot if it arrived at most this long after the oldest request on another node. Strict
    /// FIFO order would leave the slot idle for a round trip while it moves between nodes.
    var queueJumpTolerance: Microseconds { link.patience }
}
