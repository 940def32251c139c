/// A probe of one member that waits for an answer.
struct Probe: Sendable {
    /// The stages of a probe, each tried when the one before has timed out.
    enum Stage: Sendable, Equatable {
        /// The answer to a ping. Can become indirect or stream.
        case direct
        /// The answers of the members that were asked to ping on this node's behalf. Can become stream.
        case indirect
        /// The answer to a stream probe over TCP; the last attempt.
        case stream
    }

    /// The slot of the member that is probed.
    var slot: Int
    /// The epoch of that member.
    var epoch: UInt64
    /// The number of the ping, which answers repeat.
    var sequence: UInt64
    var sentAt: Duration
    var deadline: Duration
    var stage = Stage.direct
    /// The number of members that were asked to ping.
    var helpers = 0
    /// How many of them reported that they had no answer.
    var nacks = 0
    /// The TCP exchange of the stream probe.
    var exchange: UInt64?
}

/// A ping sent for another member.
struct RelayedProbe: Sendable {
    /// The number of this node's ping, which the probed member's answer repeats.
    var sequence: UInt64
    var slot: Int
    /// The number of the requesting member's probe, for the answer to it.
    var originalSequence: UInt64
    var requester: PeerAddress
    /// Whether the requesting member is known at that address, so that the answer may be longer than the request.
    var isPlaceKnown: Bool
    /// When to report that there was no answer.
    var nackAt: Duration
    /// Whether that was reported.
    var isNacked = false
    /// When to forget it.
    var deadline: Duration
}
