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

    /// The phrase that completes "the last reload ..." in the systemd status and the readiness report.
    package var summary: String {
        switch self {
        case .applied: "was applied"
        case .incomplete: "was applied, except for a listener"
        case .rejected, .unavailable: "was rejected"
        }
    }
}
