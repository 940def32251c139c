/// A cluster-wide command that adds a backend to a pool or removes one.
package struct AddRemoveBackendCommand: Sendable, Equatable {
    package var pool: String
    /// The backend's address.
    ///
    /// A removal also accepts its name.
    package var backend: String
    package var change: Change
    /// The time until the backend's addition or removal expires, or nil for never.
    package var expiresAfter: Duration?

    package enum Change: Sendable, Equatable {
        /// Adds the backend with a weight of 0 to 256.
        ///
        /// Nil uses the configured weight, or 1.
        case add(weight: Int?)
        case remove
    }

    package init(pool: String, backend: String, change: Change, expiresAfter: Duration? = nil) {
        self.pool = pool
        self.backend = backend
        self.change = change
        self.expiresAfter = expiresAfter
    }
}

/// The result of adding or removing a backend.
package enum AddRemoveBackendOutcome: Sendable, Equatable {
    /// The change is applied on this node and is propagating to the others.
    case done(AddRemoveBackendResponse)
    /// The address is invalid (400).
    case invalid(String)
    /// The pool or the backend does not exist (404).
    case notFound(String)
    /// The command conflicts with the pool's state (409).
    case conflict(String)
    /// The node cannot execute the command now (503).
    case unavailable(String)
}

/// The response to a request that adds or removes a backend.
package struct AddRemoveBackendResponse: Codable, Sendable, Equatable {
    package var pool: String
    package var address: String
    /// The operator's addition or removal now in effect for the backend, or nil if the pool's configuration applies.
    package var backendOverride: BackendListOverrideReport?
    /// The reason the change could not be saved to disk, in which case a restart may undo it.
    package var persistenceError: String?
    /// Why other members have not stored the change, by member.
    package var unconfirmedMembers: [String: String]?
    /// Always empty, but API clients require the key.
    private var outdatedMembers: [String] = []
    /// The names under which the pool lists the address.
    package var backendNames: [String]?
    /// The drains and weights of the backend, which outlast its removal.
    package var overrides: [BackendOverrideReport]?
    /// The number of backends that are serving on this node after a removal; otherwise nil.
    package var upCount: Int?

    package init(
        pool: String,
        address: String,
        backendOverride: BackendListOverrideReport?,
        persistenceError: String? = nil
    ) {
        self.pool = pool
        self.address = address
        self.backendOverride = backendOverride
        self.persistenceError = persistenceError
    }

    private enum CodingKeys: String, CodingKey {
        case pool, address, backendOverride = "addition"
        case persistenceError = "not_kept"
        case unconfirmedMembers = "not_confirmed"
        case outdatedMembers = "earlier_releases"
        case backendNames = "names", overrides, upCount = "backends_up"
    }
}
