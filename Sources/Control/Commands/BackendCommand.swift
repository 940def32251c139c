/// An operator's command about one backend, for every node of the cluster.
package struct BackendCommand: Sendable, Equatable {
    package var pool: String
    package var backend: String
    package var change: Change
    /// After how long it ends by itself; nil for never, and for what takes an earlier command back.
    package var expires: Duration?
    /// Whether it holds on when the lists that the pool is made from leave the backend out.
    package var isKept: Bool

    package enum Change: Sendable, Equatable {
        /// Its weight, 0 to 256; nil for the configured one.
        case weight(Int?)
        /// Whether it takes no new work.
        case drain(Bool)

        /// What the reports of decisions call it.
        var reported: DecisionReport.Change { if case .weight = self { .weight } else { .drain } }

        /// Whether it takes an earlier command back, so that there is nothing to expire.
        var isReset: Bool { self == .weight(nil) || self == .drain(false) }
    }

    package init(pool: String, backend: String, change: Change, expires: Duration? = nil, isKept: Bool = false) {
        self.pool = pool
        self.backend = backend
        self.change = change
        self.expires = expires
        self.isKept = isKept
    }
}

package enum CommandOutcome: Sendable, Equatable {
    /// The decision is in force on this node, and is on its way to the others.
    case done
    /// The same, but the decision could not be written to this node's disk, for this reason; the answer says so.
    case notKept(String)
    /// What the command names does not exist (any more); answered 404.
    case missing(String)
    /// The command contradicts what the node is doing; answered 409.
    case conflict(String)
    /// The node cannot do it now; answered 503.
    case unavailable(String)

    /// The outcome of every command at a node that takes none.
    package static let noCommands = CommandOutcome.unavailable("this node takes no commands")
}
