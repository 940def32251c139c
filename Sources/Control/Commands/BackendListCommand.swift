/// A cluster-wide command that adds a backend to a pool or removes one.
package struct BackendListCommand: Sendable, Equatable {
    package var pool: String
    /// The backend's address.
    ///
    /// A removal also accepts its name.
    package var backend: String
    package var change: Change
    /// The time until the change expires, or nil for never.
    package var expires: Duration?

    package enum Change: Sendable, Equatable {
        /// Adds the backend with a weight of 0 to 256.
        ///
        /// Nil uses the configured weight, or 1.
        case add(weight: Int?)
        case remove
    }

    package init(pool: String, backend: String, change: Change, expires: Duration? = nil) {
        self.pool = pool
        self.backend = backend
        self.change = change
        self.expires = expires
    }
}

/// The result of adding or removing a backend.
package enum BackendListOutcome: Sendable, Equatable {
    /// The change is applied on this node and is propagating to the others.
    case done(BackendListResponse)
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
package struct BackendListResponse: Codable, Sendable, Equatable {
    package var pool: String
    package var address: String
    /// The backend's current override, or nil if the pool's configuration applies.
    package var addition: BackendListOverrideReport?
    /// The reason the change could not be saved to disk, in which case a restart may undo it.
    package var persistenceError: String?
    /// Members whose release is too old to support the command, and which ignore it.
    package var outdatedMembers: [String]

    package init(
        pool: String,
        address: String,
        addition: BackendListOverrideReport?,
        persistenceError: String? = nil,
        outdatedMembers: [String] = []
    ) {
        self.pool = pool
        self.address = address
        self.addition = addition
        self.persistenceError = persistenceError
        self.outdatedMembers = outdatedMembers
    }

    private enum CodingKeys: String, CodingKey {
        case pool, address, addition
        case persistenceError = "not_kept"
        case outdatedMembers = "earlier_releases"
    }
}
