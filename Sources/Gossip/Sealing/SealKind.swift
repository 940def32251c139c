/// What sealed bytes are for; authenticated with them, so that one kind cannot be taken for another.
package enum SealKind: UInt8, Sendable, Hashable, CaseIterable {
    case packet = 0
    /// The frame that begins an exchange over TCP.
    case request = 1
    /// The frame that ends it; bound to its request, so that an earlier answer is not accepted.
    case answer = 2
}

/// Identifies sealed bytes by their sender and counter; an answer is bound to the mark of its request.
package struct SealMark: Sendable, Hashable {
    package var sender: MemberIdentity
    package var counter: UInt64

    package init(sender: MemberIdentity, counter: UInt64) {
        self.sender = sender
        self.counter = counter
    }
}

/// Why received bytes were dropped.
package enum PacketFault: UInt8, Error, Sendable, Hashable, CaseIterable {
    /// They do not begin with Apus's magic number.
    case foreign
    /// Their form is of another version.
    case otherVersion
    /// They are not sealed, although the cluster has keys.
    case unsealed
    /// They are sealed with a key that is not in the ring, or by an insecure member of another cluster.
    case unknownKey
    /// They were changed in transit, or sealed without the key or for another cluster.
    case badSeal
    /// They were seen before.
    case replayed
    /// They are a packet of this node itself, or claim to be.
    case own
    /// They are authentic, but a packet with a later epoch of their sender was received before.
    case superseded
    /// They are larger than anything that is sent.
    case oversized
    /// Their header is invalid.
    case malformed

    /// The fault's name in metrics and logs.
    package var name: String {
        switch self {
        case .foreign: "foreign"
        case .otherVersion: "other_version"
        case .unsealed: "unsealed"
        case .unknownKey: "unknown_key"
        case .badSeal: "bad_seal"
        case .replayed: "replayed"
        case .own: "own"
        case .superseded: "superseded"
        case .oversized: "oversized"
        case .malformed: "malformed"
        }
    }
}
