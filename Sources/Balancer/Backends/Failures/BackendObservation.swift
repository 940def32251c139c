package import Balancing

/// What one event loop has seen of a backend since its last report to the control plane.
package struct BackendObservation: Sendable {
    /// The outcomes of the requests for which the balancing algorithm chose the backend.
    package var outcomes: BackendOutcomes = BackendOutcomes()
    /// The failed connection attempts of such requests, which may be due to this node's network and so are not shared.
    package var connectFailures: Int = 0
    /// Whether any request succeeded.
    package var hasSuccess: Bool = false
    /// The number of failures since the last success.
    package var failureStreak: Int = 0
    package var lastFailure: BackendFailure?
    /// The round-trip time of a new connection in microseconds, in pools with zones.
    package var roundTrip: Int?

    package init() {}
}

/// One event loop's report to the control plane.
package struct LoopObservations: Sendable {
    package var backends: [(SharedBackendState, BackendObservation)] = []
    /// How long abandoned and timed-out requests were queued, by pool name.
    package var wastedQueueTime: [String: Duration] = [:]

    package init() {}
}
