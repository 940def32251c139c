/// A member's cluster keys.
///
/// The first seals outgoing packets, and any of them can open incoming ones.
///
/// To rotate without downtime, append the new key on every node, then move it first everywhere, then remove the old
/// one.
package struct KeyRing: Sendable, Equatable {
    /// The maximum number of keys.
    ///
    /// A rotation needs two.
    package static let maxKeys = 16

    /// The cluster keys, of which the first encrypts outgoing packets.
    ///
    /// Never empty, and all IDs are distinct.
    package let keys: [ClusterKey]

    /// Creates a ring, or returns nil if `keys` is empty, exceeds ``maxKeys`` or has duplicate IDs.
    package init?(_ keys: [ClusterKey]) {
        guard (1...Self.maxKeys).contains(keys.count), Set(keys.map(\.id)).count == keys.count else { return nil }
        self.keys = keys
    }

    package var sealingKey: ClusterKey { keys[0] }

    package subscript(_ id: ClusterKeyID) -> ClusterKey? {
        keys.first { $0.id == id }
    }
}

/// Whether a cluster's gossip traffic is encrypted and authenticated.
package enum GossipEncryptionMode: Sendable, Equatable {
    /// Packets are encrypted and authenticated with these keys.
    case sealed(KeyRing)
    /// Packets are neither encrypted nor authenticated, so anyone who can reach the port can send any message.
    case insecure

    /// The ID of the key that encrypts outgoing packets, or nil in insecure mode.
    package var keyID: ClusterKeyID? {
        switch self {
        case .sealed(let ring): ring.sealingKey.id
        case .insecure: nil
        }
    }
}
