/// The type of an encrypted gossip message.
///
/// It is authenticated, so one type cannot be passed off as another.
package enum SealedMessageKind: UInt8, Sendable, Hashable, CaseIterable {
    case packet = 0
    /// A request frame sent over TCP.
    case request = 1
    /// A response frame sent over TCP.
    ///
    /// Its authentication covers the request's ID, so an earlier response cannot be replayed.
    case response = 2
}

/// Identifies an encrypted gossip message by its sender and counter.
///
/// A response is cryptographically bound to its request's ID.
package struct SealedMessageID: Sendable, Hashable {
    package var sender: MemberIdentity
    package var counter: UInt64

    package init(sender: MemberIdentity, counter: UInt64) {
        self.sender = sender
        self.counter = counter
    }
}

/// Why a received packet or frame was dropped.
package enum PacketDropReason: UInt8, Error, Sendable, Hashable, CaseIterable {
    /// The Apus magic number is missing.
    case badMagic
    /// The format version is unsupported.
    case unsupportedVersion
    /// The packet is unencrypted, although the cluster requires encryption.
    case unsealed
    /// The packet's key ID matches none of this node's cluster keys or, in insecure mode, the sender belongs to another
    /// cluster.
    case unknownKey
    /// Authentication failed: the packet was modified, forged or encrypted for another cluster.
    case badSeal
    /// The packet was already received.
    case replayed
    /// The packet comes from this node, or claims to.
    case fromSelf
    /// The packet is authentic, but comes from an earlier process of a member that has since restarted.
    case superseded
    /// The packet exceeds the size limit.
    case oversized
    /// The header is invalid.
    case malformed

    /// The drop reason's name in metrics and logs.
    package var name: String {
        switch self {
        case .badMagic: "foreign"
        case .unsupportedVersion: "other_version"
        case .unsealed: "unsealed"
        case .unknownKey: "unknown_key"
        case .badSeal: "bad_seal"
        case .replayed: "replayed"
        case .fromSelf: "own"
        case .superseded: "superseded"
        case .oversized: "oversized"
        case .malformed: "malformed"
        }
    }
}
