/// The `retries` of a pool or route: when and how often a request is retried on another backend.
///
/// Without it, ``defaults`` apply with no budget.
package struct RetrySettings: Sendable, Equatable {
    /// `connect_failure`: the connection failed, so no backend saw the request.
    package var onConnectFailure: Bool
    /// `reset`: the connection closed before the first response byte.
    package var onReset: Bool
    /// The response statuses to retry, 400 to 599, in ascending order.
    package var statuses: [Int]
    /// Attempts for one request, the first included, 1 to 5.
    ///
    /// Default 4.
    package var attempts: Int
    /// The time allowed for a response to begin if another attempt may follow; none by default.
    package var perTryTimeout: Duration?
    /// `hedge`: whether an attempt that exceeds ``perTryTimeout`` races the next one, with at most two in flight.
    ///
    /// Default false, since it wastes backend work.
    package var hedges = false
    /// How long an unsent request waits for a backend to recover if none is reachable; 0 does not wait.
    ///
    /// Default 3 s, enough for most programs to restart.
    package var wait = Duration.seconds(3)
    /// Whether requests whose method is not idempotent, such as POST, may reach a second backend.
    ///
    /// Default false: an order must not be placed twice.
    package var includesNonIdempotent: Bool
    /// The percentage of the pool's requests that may be retried, 0 to 100; nil (`off`) for no budget.
    ///
    /// Default 20, as in Envoy, Finagle and Linkerd, so that retries do not multiply a failing pool's load. A few
    /// retries per second are always allowed. Routes use their pool's budget.
    package var budget: Int?
    /// The maximum number of retried requests in flight; unlimited by default.
    ///
    /// Routes use their pool's limit.
    package var limit: Int?
}
