/// A probe of one member that waits for a response.
struct LivenessProbe: Sendable {
    /// The stages of a probe, each tried when the one before has timed out.
    enum Stage: Sendable, Equatable {
        /// Waiting for the ack to a direct ping.
        ///
        /// Followed by `indirect` or `tcp`.
        case direct
        /// Waiting for the members that ping on this node's behalf.
        ///
        /// Followed by `tcp`.
        case indirect
        /// Waiting for the TCP probe, the last attempt.
        case tcp
    }

    /// The member table index of the probed member.
    var memberSlot: Int
    /// The start time of the probed member's process, which distinguishes it from a restarted one.
    var memberEpoch: UInt64
    /// The sequence number, echoed in acks.
    var sequence: UInt64
    var sentAt: Duration
    var deadline: Duration
    var stage = Stage.direct
    /// The number of members that were asked to ping.
    var indirectProberCount = 0
    /// The number of indirect probers that got no ack.
    var nackCount = 0
    /// The ID of the TCP request, once the probe has fallen back to TCP.
    var tcpProbeID: UInt64?
}

/// An indirect ping that this node sends on behalf of another member.
struct RelayedProbe: Sendable {
    /// The sequence number of this node's ping to the target.
    var sequence: UInt64
    var memberSlot: Int
    /// The requester's sequence number, echoed in the response to it.
    var requesterSequence: UInt64
    var requester: PeerAddress
    /// Whether `requester` is a known address of the requesting member; only then may the response be larger than the
    /// request.
    var isRequesterAddressKnown: Bool
    /// When to tell the requester, with a nack, that the target has not responded.
    var nackAt: Duration
    /// Whether the member that requested the indirect ping has been told that the target did not respond.
    var isNacked = false
    /// When this node stops waiting for the ack to a ping that it sent on another member's behalf.
    var deadline: Duration
}
