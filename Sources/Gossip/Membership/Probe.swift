/// A probe of one member that waits for a response.
struct Probe: Sendable {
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
    /// The probed member's epoch, which identifies its process across restarts.
    var epoch: UInt64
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
    var exchangeID: UInt64?
}

/// An indirect ping that this node sends on behalf of another member.
struct RelayedProbe: Sendable {
    /// The sequence number of this node's ping to the target.
    var sequence: UInt64
    var memberSlot: Int
    /// The requester's sequence number, echoed in the response to it.
    var originalSequence: UInt64
    var requester: PeerAddress
    /// Whether the requesting member is known at that address, so that the response may be longer than the request.
    var isAddressKnown: Bool
    /// When to send a nack.
    var nackAt: Duration
    /// Whether the nack was sent.
    var isNacked = false
    /// When the probe is discarded.
    var deadline: Duration
}
