/// A cluster-wide command that changes a backend's weight or drain state.
package struct BackendOverrideCommand: Sendable, Equatable {
    package var pool: String
    package var backend: String
    package var change: Change
    /// The time until the override expires.
    ///
    /// Nil if it never expires, or if the command clears an override.
    package var expiresAfter: Duration?
    /// Whether the override stays when service discovery no longer lists the backend.
    package var persistsWhenBackendLeavesPool: Bool
    /// The number of backends that a drain must leave up on every member, or nil to drain regardless.
    package var minUp: Int?

    package enum Change: Sendable, Equatable {
        /// Sets the weight, 0 to 256.
        ///
        /// Nil restores the configured weight.
        case weight(Int?)
        /// Drains or undrains the backend.
        case drain(Bool)

        /// Whether this is a weight or a drain change, in the form that `apus overrides` reports.
        package var reportedChange: BackendOverrideReport.Change { if case .weight = self { .weight } else { .drain } }

        /// Whether the command restores the configured weight or undrains the backend; such a command takes no expiry time.
        package var isReset: Bool { self == .weight(nil) || self == .drain(false) }
    }

    /// The command as the log shows it.
    var summary: String {
        switch change {
        case .weight(let weight): "weight \(pool)/\(backend) \(weight.map(String.init) ?? "reset")"
        case .drain(let isDraining): "\(isDraining ? "drain" : "undrain") \(pool)/\(backend)"
        }
    }

    package init(
        pool: String,
        backend: String,
        change: Change,
        expiresAfter: Duration? = nil,
        survivesDiscoveryRemoval: Bool = false
    ) {
        self.pool = pool
        self.backend = backend
        self.change = change
        self.expiresAfter = expiresAfter
        self.persistsWhenBackendLeavesPool = survivesDiscoveryRemoval
    }
}

package enum AdminCommandOutcome: Sendable, Equatable {
    /// The change is applied on this node and is propagating to the others.
    case done
    /// The change is applied but could not be saved to disk.
    ///
    /// The response includes the reason.
    case notPersisted(String)
    /// The command's target does not exist (404).
    case notFound(String)
    /// The command conflicts with the node's state (409).
    case conflict(String)
    /// The node cannot execute the command now (503).
    case unavailable(String)

    /// The outcome on a node that does not accept commands.
    package static let unsupported = AdminCommandOutcome.unavailable("this node does not accept commands")
}
