/// The result of a configuration reload.
package enum ReloadOutcome: Sendable, Equatable {
    case applied
    /// The new configuration was rejected and nothing changed (422).
    ///
    /// Carries one or more reasons, as `apus check` prints them.
    case rejected([String])
    /// The configuration was applied except for the one or more listed failures (422).
    case incomplete([String])
    /// The node cannot reload now, and nothing changed (503).
    case unavailable(String)

    /// The reason for ``unavailable(_:)`` during a shutdown.
    package static let shutdownReason: String = "the node is shutting down"

    /// The phrase that follows a node's name in the list of problems, or nil if the reload succeeded.
    package var problem: String? {
        switch self {
        case .applied: nil
        case .incomplete(let reasons): "applied the last reload only in part: \(reasons.first ?? "")"
        case .rejected(let reasons): "rejected the last reload and keeps its configuration: \(reasons.first ?? "")"
        case .unavailable(let reason): "rejected the last reload: \(reason)"
        }
    }

    /// The phrase that completes "the last reload ..." in the systemd status and the readiness report.
    package var summary: String {
        switch self {
        case .applied: "was applied"
        case .incomplete: "was applied, except for a listener"
        case .rejected, .unavailable: "was rejected"
        }
    }
}
