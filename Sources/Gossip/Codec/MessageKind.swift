/// The kinds of messages in a payload, which is a format version followed by messages, each a kind, a length and a body.
///
/// A member skips the kinds it does not know, so that a newer version can add some; it refuses a payload whose version
/// it does not know, since its layout may differ. Messages do not nest.
enum MessageKind: UInt8, Sendable {
    /// Bytes without meaning: they let the answer be as long as the request.
    case padding = 0
    /// Asks a member whether it lives.
    case ping = 1
    case ack = 2
    /// Asks a member to ping another.
    case pingRequest = 3
    /// Answers a ping request: the member that was pinged has not answered so far.
    case nack = 4
    case member = 5
    case override = 6
    /// The sender's own load and opinions.
    case load = 7
    /// Another member's load and opinions, forwarded once.
    case relayedLoad = 8
    /// Hashes of the member table and of the decisions.
    case digest = 9
    /// Over TCP: the sender's state follows, and it wants the receiver's.
    case stateRequest = 10
    /// Over TCP: the state that was asked for follows.
    case stateAnswer = 11
    /// Over TCP: asks a member whether it lives.
    case streamPing = 12
    /// Over TCP: answers a stream ping.
    case streamAck = 13
    /// Over TCP: the opinions of one member.
    case opinions = 14
    /// Over TCP: asks a member which others it reaches.
    case pathRequest = 15
    /// Over TCP: answers a path request with what is known so far.
    case pathAnswer = 16
    /// One operator's decision about which backends a pool has; sent only to members that support it.
    case addition = 17
    /// Over TCP: asks a member what a backend's host name resolves to.
    case nameRequest = 18
    /// Over TCP: answers a name request.
    case nameAnswer = 19
    /// Hash of the certificates that the sender has; sent only to members that support sharing them.
    case certificateDigest = 20
    /// Over TCP: asks a member for its certificates, in a form that another part of the node reads.
    case certificateRequest = 21
    /// Over TCP: answers a certificate request, readable by the asker alone.
    case certificateAnswer = 22
    /// Over TCP: a question for a member's program, which gossip does not interpret.
    case inquiry = 23
    /// Over TCP: answers an inquiry.
    case inquiryAnswer = 24
}

/// Numbers that hold for every payload.
enum PayloadFormat {
    /// The version, which is a payload's first byte.
    static let version: UInt8 = 1
    /// Bytes of a name of a node, a host, a zone, a pool or a backend, at most.
    static let nameMax = 255
    /// Bytes of a version's name, at most.
    static let versionMax = 64
    /// The latest moment taken seriously, in milliseconds since 1970: about the year 6000.
    static let millisecondsMax: UInt64 = 1 << 47
    /// The highest refutation counter that is accepted in an accusation; a real counter only counts events since the process's
    /// start.
    static let accusedIncarnationMax: UInt64 = 1 << 48
    /// The highest refutation counter that a member can have; above the one before, so that it can object to anything.
    static let incarnationMax: UInt64 = 1 << 49
}
