/// The keys that a member knows: it seals with the first, and opens packets sealed with any of them.
///
/// So a key is changed without a gap: add the new one behind the old on every node, then put it first everywhere, then
/// remove the old one.
package struct KeyRing: Sendable, Equatable {
    /// Keys at most; a change needs two.
    package static let keysMax = 16

    /// The keys, the sealing one first; never empty, and no two have one identifier.
    package let keys: [ClusterKey]

    /// A ring of these keys; nil when there is none, when there are more than ``keysMax``, or when two have one identifier.
    ///
    /// - Parameter keys: The sealing one first.
    package init?(_ keys: [ClusterKey]) {
        guard (1...Self.keysMax).contains(keys.count), Set(keys.map(\.id)).count == keys.count else { return nil }
        self.keys = keys
    }

    package var sealing: ClusterKey { keys[0] }

    package subscript(_ id: KeyID) -> ClusterKey? {
        keys.first { $0.id == id }
    }
}

/// Whether a cluster's packets are sealed.
package enum ClusterSecurity: Sendable, Equatable {
    /// They are, with these keys.
    case sealed(KeyRing)
    /// They are neither encrypted nor authenticated: anybody who can reach the port can send any message.
    case insecure

    /// The identifier of the key in use; nil without.
    package var keyID: KeyID? {
        switch self {
        case .sealed(let ring): ring.sealing.id
        case .insecure: nil
        }
    }
}
