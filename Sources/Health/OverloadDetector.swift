/// Distinguishes an overloaded backend from a dead one when its health checks time out.
///
/// An overloaded backend still completes requests. If no backend of the pool is up, using it is better than responding 503.
package struct OverloadDetector: Sendable {
    /// The phase in which a health check timed out.
    package enum Timeout: Sendable {
        case connect
        case response
    }

    /// The number of consecutive failed requests after which a backend no longer counts as overloaded.
    package static let failureLimit = 5

    private var hasEverSucceeded = false
    private var hasSucceededSinceCheck = false
    private var consecutiveFailures: UInt8 = 0

    /// Whether the last health check timed out although the backend completes requests.
    package private(set) var isOverloaded = false

    package init() {}

    package mutating func requestSucceeded() {
        self.hasEverSucceeded = true
        self.hasSucceededSinceCheck = true
    }

    /// Updates ``isOverloaded`` after a health check.
    ///
    /// - Parameters:
    ///   - timeout: Nil if the check passed or failed for another reason.
    ///   - failedRequests: The number of requests since the previous check that got no complete response.
    package mutating func checkEnded(timeout: Timeout?, failedRequests: Int) {
        self.consecutiveFailures =
            self.hasSucceededSinceCheck ? 0 : UInt8(clamping: Int(self.consecutiveFailures) + failedRequests)
        self.isOverloaded =
            switch timeout {
            // A connect timeout may mean a powered-off host or a full accept queue, so only a recent successful request
            // indicates overload.
            case .connect: self.hasSucceededSinceCheck
            // Requests may take longer than the check interval, so the absence of a new success proves nothing.
            case .response: self.hasEverSucceeded && self.consecutiveFailures < Self.failureLimit
            case nil: false
            }
        self.hasSucceededSinceCheck = false
    }
}
