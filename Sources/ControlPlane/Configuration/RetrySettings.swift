/// The `retries` of a pool or route: when and how often a request is retried on another backend.
///
/// If the section is absent, ``defaults`` apply with no cap on the percentage of retried requests.
package struct RetrySettings: Sendable, Equatable {
    /// `connect_failure`: the connection failed, so no backend saw the request.
    package var retriesOnConnectFailure: Bool
    /// `reset`: whether to retry if the backend connection closes before the first response byte.
    package var retriesOnReset: Bool
    /// The response statuses to retry, 400 to 599, in ascending order.
    package var retriableStatuses: [Int]
    /// The maximum number of attempts per request, including the first, 1 to 5.
    ///
    /// Default 4.
    package var maxAttempts: Int
    /// How long to wait for a backend's response to start before retrying, if another attempt is possible; no limit by
    /// default.
    package var perTryTimeout: Duration?
    /// `hedge`: whether an attempt that exceeds ``perTryTimeout`` keeps running in parallel with its retry.
    ///
    /// At most two attempts are in flight. Default false, since it wastes backend work.
    package var hedgesOnPerTryTimeout = false
    /// How long an unsent request waits for a backend to recover if none is reachable; 0 does not wait.
    ///
    /// Default 3 s, enough for most programs to restart.
    package var backendRecoveryTimeout = Duration.seconds(3)
    /// Whether `wait` is set explicitly, which makes requests wait for drained backends too.
    package var waitsForUndrain: Bool = false
    /// Whether requests whose method is not idempotent, such as POST, may reach a second backend.
    ///
    /// Default false: an order must not be placed twice.
    package var retriesNonIdempotent: Bool
    /// The percentage of the pool's requests that may be retried, 0 to 100; nil (`off`) for no budget.
    ///
    /// Default 20, as in Envoy, Finagle and Linkerd, so that retries do not multiply a failing pool's load. A few
    /// retries per second are always allowed. Routes use their pool's budget.
    package var budgetPercent: Int?
    /// The maximum number of retried requests in flight; unlimited by default.
    ///
    /// Routes use their pool's limit.
    package var maxConcurrentRetries: Int?
}
