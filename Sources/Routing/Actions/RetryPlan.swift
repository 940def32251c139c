package import ApusConfiguration

/// The retry settings of a pool or a route, in the form that exchanges read.
package final class RetryPlan: Sendable {
    /// The rules for the state machine.
    package let rules: RetryRules
    /// Nanoseconds that an attempt has to begin its answer where another one may follow; nil for no such limit.
    package let tryTimeout: UInt64?
    /// Whether a backend that exceeds that time goes on with the request beside the next one (hedging).
    package let hedges: Bool
    /// Nanoseconds that a request waits for a backend to come back when none can be reached.
    package let wait: UInt64
    /// The same where nothing is configured.
    package static let usualWait = Retries.defaults.wait.nanoseconds
    private let statuses: [Int]

    package init(_ retries: Retries) {
        var rules = RetryRules()
        rules.attemptsMax = retries.attempts
        rules.onConnectFailure = retries.onConnectFailure
        rules.onReset = retries.onReset
        rules.includesNonIdempotent = retries.includesNonIdempotent
        rules.looksAtAnswers = !retries.statuses.isEmpty || retries.perTryTimeout != nil
        self.rules = rules
        self.tryTimeout = retries.perTryTimeout?.nanoseconds
        self.hedges = retries.hedges
        self.wait = retries.wait.nanoseconds
        self.statuses = retries.statuses
    }

    /// Whether an answer of this status is a reason to ask another backend.
    package func isReason(status: Int) -> Bool { status >= 400 && self.statuses.contains(status) }
}

/// When a request is retried at another backend; unless configured, in all cases that do no harm.
package struct RetryRules: Equatable, BitwiseCopyable {
    /// Attempts for one request, the first included.
    package var attemptsMax: Int
    /// Whether a connection that cannot be opened is a reason.
    package var onConnectFailure: Bool
    /// Whether a connection that ends before the answer is one.
    package var onReset: Bool
    /// Whether a request may reach two backends whose method is not idempotent.
    package var includesNonIdempotent: Bool
    /// Whether an answer's status, or a long wait for it, may be a reason.
    package var looksAtAnswers: Bool

    /// The rules of a request whose pool and route have none.
    package init() {
        self.attemptsMax = Self.usualAttempts
        self.onConnectFailure = true
        self.onReset = true
        self.includesNonIdempotent = false
        self.looksAtAnswers = false
    }

    /// The usual number of attempts: the first and three more.
    package static var usualAttempts: Int { 4 }
}
