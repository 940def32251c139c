/// The message types in a payload.
///
/// A payload is a format version followed by messages, each with a kind, a length and a body. Messages do not nest.
/// Unknown kinds are skipped so that newer releases can add some. An unknown version is rejected, since its layout may
/// differ.
enum MessageKind: UInt8, Sendable {
    /// Filler that enlarges a request to allow a larger response.
    ///
    /// To prevent amplification attacks, a response to an unknown address may not be longer than the request.
    case padding = 0
    /// A liveness probe.
    case ping = 1
    case ack = 2
    /// Asks a member to ping another.
    case pingRequest = 3
    /// Reports that the target of an indirect ping has not responded yet.
    case nack = 4
    case member = 5
    case override = 6
    /// The sender's own load and health reports.
    case load = 7
    /// Another member's load and health reports, forwarded once.
    case relayedLoad = 8
    /// Hashes of the sender's member table and backend overrides, which the receiver compares with its own.
    case digest = 9
    /// Over TCP: pushes the sender's state and requests the receiver's.
    case stateRequest = 10
    /// Over TCP: the requested state follows.
    case stateResponse = 11
    /// Over TCP: a liveness probe.
    case streamPing = 12
    /// Over TCP: acknowledges a TCP liveness probe.
    case streamAck = 13
    /// Over TCP: the health reports of one member.
    case healthReports = 14
    /// Over TCP: requests a member's connectivity to other members.
    case pathRequest = 15
    /// Over TCP: the connectivity results so far.
    case pathResponse = 16
    /// An override that adds a backend to a pool or removes it.
    ///
    /// Sent only to members that support it.
    case addition = 17
    /// Over TCP: asks a member what a backend's host name resolves to.
    case nameRequest = 18
    /// Over TCP: the DNS result for a name request.
    case nameResponse = 19
    /// Hash of the certificates that the sender has; sent only to members that support sharing them.
    case certificateDigest = 20
    /// Over TCP: requests a member's certificates.
    ///
    /// The body is opaque to gossip.
    case certificateRequest = 21
    /// Over TCP: the requested certificates, readable only by the requester.
    case certificateResponse = 22
    /// Over TCP: an application-level request; see ``PeerQuery``.
    case peerQuery = 23
    /// Over TCP: the response to a ``PeerQuery``.
    case peerQueryResponse = 24
    // A member's connection limit usage. This and the following kinds encode the cases of ``DataPlanePeerMessage``.
    case slotClaims = 25
    case slotGrants = 26
    case countUpdate = 27
    case outcomes = 28
    case overload = 29
    /// Over TCP: the ``PeerQuery/ID`` of the query in the same payload.
    case peerQueryID = 30
}

/// Constants of the gossip wire format.
enum GossipWireFormat {
    /// The version, which is a payload's first byte.
    static let version: UInt8 = 1
    /// The maximum length in bytes of a node, host, zone, pool or backend name.
    static let maxNameLength = 255
    /// The maximum length in bytes of a version string.
    static let maxVersionLength = 64
    /// The latest accepted timestamp, in milliseconds since 1970 (about the year 6000).
    static let maxTimestampMilliseconds: UInt64 = 1 << 47
    /// The highest SWIM incarnation number accepted in a suspect or dead message.
    ///
    /// Legitimate values stay far below it, since they only count events since the process started.
    static let maxSuspectOrDeadIncarnation: UInt64 = 1 << 48
    /// The highest valid SWIM incarnation number.
    ///
    /// It exceeds ``maxSuspectOrDeadIncarnation``, so a suspected member can always refute the suspicion with a higher
    /// number.
    static let maxIncarnation: UInt64 = 1 << 49
}
