/// An operator's command about a pool's list of backends, for every node of the cluster.
package struct AdditionCommand: Sendable, Equatable {
    package var pool: String
    /// The backend's address; for one that is removed, its name will do.
    package var backend: String
    package var change: Change
    /// After how long it ends by itself; nil for never.
    package var expires: Duration?

    package enum Change: Sendable, Equatable {
        /// The pool is to have the backend, with this weight, 0 to 256; nil for 1, or the configured one.
        case add(weight: Int?)
        /// The pool is to have it no more.
        case remove
    }

    package init(pool: String, backend: String, change: Change, expires: Duration? = nil) {
        self.pool = pool
        self.backend = backend
        self.change = change
        self.expires = expires
    }
}

/// What became of a command about a pool's list of backends.
package enum AdditionOutcome: Sendable, Equatable {
    /// The decision is in force on this node, and is on its way to the others.
    case done(CommandedAddition)
    /// The text is no valid address; answered 400.
    case bad(String)
    /// The pool or the backend does not exist; answered 404.
    case missing(String)
    /// The command contradicts what the pool has; answered 409.
    case conflict(String)
    /// The node cannot do it now; answered 503.
    case unavailable(String)
}

/// The answer to a command about a pool's list of backends.
package struct CommandedAddition: Codable, Sendable, Equatable {
    package var pool: String
    package var address: String
    /// What operators have decided about it now; nil when the pool's configuration holds.
    package var addition: AdditionReport?
    /// Why the decision is not on the disk of the node that was asked, so that a restart may undo it; nil when it is.
    package var notKept: String?
    /// Members that run a release which does not know such commands, and go on as before.
    package var earlierReleases: [String]

    package init(
        pool: String,
        address: String,
        addition: AdditionReport?,
        notKept: String? = nil,
        earlierReleases: [String] = []
    ) {
        self.pool = pool
        self.address = address
        self.addition = addition
        self.notKept = notKept
        self.earlierReleases = earlierReleases
    }

    private enum CodingKeys: String, CodingKey {
        case pool, address, addition
        case notKept = "not_kept"
        case earlierReleases = "earlier_releases"
    }
}
