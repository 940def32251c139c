/// The facts behind the share of a backend that fails more than the others, for operators.
package struct FailureEvidence: Sendable, Equatable {
    /// Why the backend still gets traffic.
    package enum TrafficReason: String, Sendable, CaseIterable {
        /// It gets only the few requests that would show its recovery.
        case probing
        /// Its share follows from the requests that it still serves.
        case partlyServing = "partly_serving"
        /// The added delay at the other backends costs more than its failures.
        case othersSlow = "others_slow"
        /// The other backends lose requests to timeouts and departing clients.
        case othersLosing = "others_losing"
        /// The other backends reject more requests than usual, and it serves most of its own.
        case othersShedding = "others_shedding"
        /// No backend of the pool is healthy.
        case noHealthyBackend = "no_healthy_backend"
        /// Hash keys stay with their backend unless it is ejected.
        case hashing
    }

    /// The fraction of the backend's latest requests that failed.
    package var failureRate: Double
    /// Nil if the backend gets no new traffic, as during an ejection.
    package var trafficReason: TrafficReason?

    package init(failureRate: Double, trafficReason: TrafficReason?) {
        (self.failureRate, self.trafficReason) = (failureRate, trafficReason)
    }
}
