package import Statistics

/// The response to a weight or drain command.
package struct BackendOverrideResponse: Codable, Sendable, Equatable {
    package var pool: String
    /// The backend's current state, or nil if it no longer exists.
    package var backend: BackendReport?
    /// The reason the override could not be saved to disk, in which case a restart may undo it.
    package var persistenceError: String?
    /// Why other members have not stored the change, by member.
    package var unconfirmedMembers: [String: String]?
    /// Whether the override ends when the backend's address leaves the pool.
    package var expiresWhenBackendLeavesPool: Bool?
    /// The number of backends in the pool, and of those that are serving on this node.
    package var backendCount: Int?
    package var upCount: Int?

    private enum CodingKeys: String, CodingKey {
        case pool, backend
        case persistenceError = "not_kept"
        case unconfirmedMembers = "not_confirmed"
        case expiresWhenBackendLeavesPool = "ends_with_address"
        case backendCount = "backends", upCount = "backends_up"
    }
}

extension AdminCommandOutcome {
    /// The reason an applied change could not be saved to disk, if any.
    var persistenceError: String? { if case .notPersisted(let reason) = self { reason } else { nil } }
}
