import Routing

/// The state machine of one request and its response.
///
/// It does no I/O: each event is a mutating function that may return an action for the caller to perform. The request,
/// upstream and response states advance independently, since a backend may respond before it has the whole request.
///
/// An upgraded exchange becomes a tunnel, and neither connection is reused.
struct ExchangeStateMachine {
    enum RequestState: Equatable {
        /// No exchange: between two requests. Can transition to ``receivingBody`` and ``complete``.
        case idle
        /// The head is parsed and the body is incomplete.
        ///
        /// Can transition to ``complete``.
        case receivingBody
        /// The whole request was received. Can transition to ``idle`` when the exchange ends, and to ``tunnel``.
        case complete
        /// Client bytes are relayed as they are.
        ///
        /// Can transition to ``complete`` on half-close, and to ``idle``.
        case tunnel
    }

    /// The state of the request's backend connection.
    enum UpstreamState: Equatable {
        /// No backend is chosen. Can transition to ``queued``, ``connecting`` and ``attached(reused:)``.
        case none
        /// The request waits in the pool's queue, because every usable backend is at its limit or none can be reached.
        ///
        /// Can transition to ``none``, ``connecting`` and ``attached(reused:)``.
        case queued
        /// A connection is being opened. Can transition to ``none`` and ``attached(reused:)``.
        case connecting
        /// The request has a backend connection, and its head has been written to it.
        ///
        /// Can transition to ``none``.
        case attached(reused: Bool)
    }

    enum ResponseState: Equatable {
        /// No final response head has been sent to the client.
        ///
        /// Can transition to ``receivingBody``, ``complete`` and ``tunnel``.
        case pending
        /// The response head was sent to the client, and the body is incomplete.
        ///
        /// Can transition to ``complete``.
        case receivingBody
        /// The whole response was sent.
        ///
        /// Can transition to ``pending`` when the next exchange begins.
        case complete
        /// Backend bytes are relayed as they are.
        ///
        /// Can transition to ``complete`` when the backend half-closes.
        case tunnel
    }

    /// How an attempt failed before any response bytes arrived.
    enum AttemptFailure: Equatable {
        /// Connecting failed, so nothing was sent.
        case connect(LocalResponseReason)
        /// The backend connection closed after some or all of the request was sent.
        case closed
        /// The backend reset the stream but kept the multiplexed connection open.
        case reset
        /// The backend signaled that it did not process the request.
        case refused
        /// The backend accepted earlier requests on the connection, and ended it without processing this one.
        case retired
    }

    /// What to do about a failed attempt.
    enum FailureAction: Equatable {
        /// Retry on a new connection to any backend; after a refused stream, preferably to another one.
        ///
        /// A stale keep-alive connection is not a backend failure.
        case retryOnNewConnection
        /// Send the request again to a backend that was not tried yet.
        case retryOnOtherBackend
        /// Send an error response.
        case respond(LocalResponseReason)
    }

    enum ResponseHeadAction: Equatable {
        /// Forward an interim (1xx) head; another head follows.
        case forwardInterim
        /// Drop a 1xx response head that the client would not understand.
        case dropInterim
        /// Forward the final head, with `Connection: close` if `close` is true.
        case forward(close: Bool)
        /// Forward the head and open the tunnel, if the backend switched to the requested protocol.
        case upgrade
        /// The backend's response violates the HTTP protocol.
        case invalid
    }

    /// What happens to the two connections when the response is complete.
    struct EndAction: Equatable {
        /// Whether the upstream connection may be reused.
        var keepUpstream: Bool
        var downstream: Downstream

        /// The action for the client connection.
        enum Downstream: Equatable {
            /// Keep the client connection open for the next request.
            case keep
            /// Close the client connection after pending writes.
            case close
            /// Use a lingering close, because unread client data would cause a reset that destroys the response (RFC
            /// 9112 section 9.6).
            case linger
        }
    }

    /// The maximum number of interim responses before the final one.
    static let maxInterimResponses = 16
    /// The number of retired connections that do not count toward a request's attempts.
    ///
    /// A new HTTP/2 connection starts with up to 100 requests, of which the backend may accept only one.
    static let maxRetiredConnections: UInt8 = 100

    private(set) var request = RequestState.idle
    private(set) var upstream = UpstreamState.none
    private(set) var response = ResponseState.pending
    /// Whether all request bytes sent to the backend so far are still buffered for any retry.
    private(set) var isReplayable = true
    /// Whether those bytes are buffered at least for a retry after the backend has refused the request unprocessed.
    private(set) var isReplayableIfRefused: Bool = true
    /// Whether the client connection is closed after this response.
    private(set) var closeAfterResponse = false
    /// The retry rules of the request's pool or route.
    private(set) var retryRules = RetryRules()
    /// Whether those rules are configured, in which case retries come from the pool's budget.
    private(set) var hasRetryPolicy: Bool = false
    /// Whether the request is idempotent, or the retry rules treat it as such.
    private(set) var isTreatedAsIdempotent = false
    /// Whether the exchange was upgraded to a tunnel.
    ///
    /// It stays true after the tunnel ends.
    private(set) var isTunnel = false
    private var requestsUpgrade = false
    private var isHTTP10 = false
    private var attemptCount = 0
    /// Whether a backend may have received any part of the request.
    private var mayHaveReachedBackend = false
    /// Whether this request has already hit a stale keep-alive connection.
    private var hitStaleConnection = false
    private var retiredConnectionCount: UInt8 = 0
    private var interimResponseCount = 0
    private(set) var upstreamKeepAlive = false

    /// Whether an exchange is in progress.
    var isActive: Bool { self.request != .idle }

    /// The number of further attempts that the retry rules allow.
    var remainingAttempts: Int { self.retryRules.maxAttempts - self.attemptCount }

    /// Records that a valid request head has arrived, which starts the exchange.
    mutating func requestBegan(isIdempotent: Bool, hasBody: Bool, keepAlive: Bool, isHTTP10: Bool) {
        precondition(self.request == .idle, "a request began during an exchange")
        self.request = hasBody ? .receivingBody : .complete
        self.upstream = .none
        self.response = .pending
        self.isReplayable = true
        self.isReplayableIfRefused = true
        self.closeAfterResponse = !keepAlive
        self.retryRules = RetryRules()
        self.hasRetryPolicy = false
        self.isTreatedAsIdempotent = isIdempotent
        self.isHTTP10 = isHTTP10
        self.isTunnel = false
        self.requestsUpgrade = false
        self.attemptCount = 0
        self.mayHaveReachedBackend = false
        self.hitStaleConnection = false
        self.retiredConnectionCount = 0
        self.interimResponseCount = 0
        self.upstreamKeepAlive = false
    }

    /// Applies the retry rules of the pool or route.
    mutating func apply(_ rules: RetryRules) {
        self.retryRules = rules
        self.hasRetryPolicy = true
        if rules.retriesNonIdempotent { self.isTreatedAsIdempotent = true }
    }

    /// Records that the client requested a protocol upgrade that will be forwarded to the backend.
    mutating func upgradeRequested() {
        self.requestsUpgrade = true
    }

    /// The request's last byte was received, or the client's last byte in a tunnel.
    mutating func requestEnded() {
        self.request = .complete
    }

    /// Records that the request is queued until a backend has capacity.
    mutating func requestQueued() {
        self.upstream = .queued
    }

    /// Records that a connection to a backend is being opened.
    mutating func connectStarted() {
        self.upstream = .connecting
        self.attemptCount += 1
    }

    /// Records that the exchange has a backend connection.
    ///
    /// `reused` is true for a pooled keep-alive connection.
    mutating func upstreamAttached(reused: Bool) {
        if self.upstream != .connecting { self.attemptCount += 1 }
        self.upstream = .attached(reused: reused)
        self.mayHaveReachedBackend = true
    }

    /// Whether the request may wait for an unreachable backend to recover.
    var canWaitForBackendRecovery: Bool {
        !self.mayHaveReachedBackend && self.response == .pending && self.retryRules.retriesOnConnectFailure
            && self.retryRules.maxAttempts > 1
    }

    /// Records that the request waits for a backend to recover.
    ///
    /// Earlier attempts no longer count toward the retry limit.
    mutating func backendRecoveryWaitBegan() {
        self.upstream = .queued
        self.attemptCount = 0
    }

    /// Records that a hedged request has fallen back to its earlier backend connection, on which the whole request was
    /// already sent.
    mutating func fellBackToEarlierAttempt() {
        self.upstream = .attached(reused: false)
    }

    /// Records that the exchange no longer has a backend connection.
    mutating func upstreamDetached() {
        self.upstream = .none
    }

    /// Records that part of the request body was sent without being buffered, so the request cannot be retried.
    mutating func markBodyNotReplayable() {
        self.isReplayable = false
        self.isReplayableIfRefused = false
    }

    /// Records that the body is buffered in memory that the node may take back, so no timeout or hedge can rely on it.
    mutating func limitReplayToRefusals() {
        self.isReplayable = false
    }

    /// Decides whether to retry an attempt that failed before any response bytes arrived.
    ///
    /// Only idempotent requests may be sent twice (RFC 9110 section 9.2.2; RFC 9112 section 9.3.1 for keep-alive
    /// connections). `hasRetryBudget` is evaluated last, and only for a request that a backend may have processed.
    mutating func attemptFailed(
        _ failure: AttemptFailure,
        hasRetryBudget: @autoclosure () -> Bool = true
    ) -> FailureAction {
        let previous = self.upstream
        self.upstream = .none
        if failure == .retired, self.retiredConnectionCount < Self.maxRetiredConnections {
            self.retiredConnectionCount += 1
            self.attemptCount -= 1
        }
        let mayTryAgain = self.attemptCount < self.retryRules.maxAttempts
        switch failure {
        case .connect(let reason):
            return mayTryAgain && self.retryRules.retriesOnConnectFailure ? .retryOnOtherBackend : .respond(reason)
        case .closed, .reset:
            guard self.isTreatedAsIdempotent, self.isReplayable else { return .respond(.connectionTerminated) }
            // Retry after a stale keep-alive connection without blaming the backend. Allow this only once per request:
            // with HTTP/2 the retry may get another stale connection.
            if failure == .closed, previous == .attached(reused: true), !self.hitStaleConnection,
                self.attemptCount < max(2, self.retryRules.maxAttempts)
            {
                self.hitStaleConnection = true
                self.mayHaveReachedBackend = false
                return .retryOnNewConnection
            }
            let shouldRetry = mayTryAgain && self.retryRules.retriesOnConnectionReset && hasRetryBudget()
            return shouldRetry ? .retryOnOtherBackend : .respond(.connectionTerminated)
        case .refused, .retired:
            guard mayTryAgain, self.isReplayableIfRefused else { return .respond(.connectionTerminated) }
            self.mayHaveReachedBackend = false
            return .retryOnNewConnection
        }
    }

    /// Whether the failure is due to a reused connection that was closing or refusing streams, not to the backend.
    func isStaleConnectionFailure(_ failure: AttemptFailure) -> Bool {
        switch failure {
        case .refused, .retired: true
        case .closed, .reset: self.upstream == .attached(reused: true)
        case .connect: false
        }
    }

    /// Whether the whole request can be resent to another backend, with no response sent to the client yet.
    var canFailOver: Bool {
        guard case .attached = self.upstream, self.request == .complete, self.response == .pending else { return false }
        return self.isTreatedAsIdempotent && self.isReplayable && self.attemptCount < self.retryRules.maxAttempts
    }

    /// Decides whether to retry on another backend when health checks mark the current one down before it responds.
    ///
    /// - Returns: True to fail over, false to keep waiting.
    mutating func tryFailOverFromDownBackend() -> Bool {
        guard self.canFailOver else { return false }
        self.upstream = .none
        return true
    }

    /// A response head arrived from the backend.
    ///
    /// - Parameters:
    ///   - status: The status code, 100 to 599.
    ///   - keepAlive: Whether the backend keeps its connection open.
    ///   - isCloseDelimited: Whether the body sent to the client is close-delimited.
    ///   - draining: Whether the client connection is draining.
    /// - Returns: The action to take.
    mutating func responseHeadReceived(status: Int, keepAlive: Bool, isCloseDelimited: Bool, draining: Bool)
        -> ResponseHeadAction
    {
        if status < 200 {
            if status == 101, self.requestsUpgrade { return .upgrade }
            self.interimResponseCount += 1
            // An unrequested 101 is a protocol error.
            guard status != 101, self.interimResponseCount <= Self.maxInterimResponses else { return .invalid }
            self.markBodyNotReplayable()
            return self.isHTTP10 ? .dropInterim : .forwardInterim
        }
        self.response = .receivingBody
        self.upstreamKeepAlive = keepAlive
        if isCloseDelimited || draining || self.request == .receivingBody { self.closeAfterResponse = true }
        return .forward(close: self.closeAfterResponse)
    }

    /// Records that the protocol upgrade succeeded, so the exchange becomes a tunnel.
    mutating func tunnelOpened() {
        self.request = .tunnel
        self.response = .tunnel
        self.isTunnel = true
        self.closeAfterResponse = true
    }

    /// The backend half-closed the tunnel; the client may continue sending.
    mutating func backendHalfClosed() {
        self.response = .complete
    }

    /// The response turned out to be invalid before any of it was sent, so it can be replaced.
    mutating func unsentResponseDiscarded() {
        self.response = .pending
    }

    /// Starts a local response, and returns whether it needs `Connection: close`.
    mutating func localResponseBegan(forcesClose closing: Bool, isDraining draining: Bool) -> Bool {
        self.response = .receivingBody
        if closing || draining || self.request != .complete { self.closeAfterResponse = true }
        return self.closeAfterResponse
    }

    /// The last response byte was forwarded.
    ///
    /// - Parameter hasUnreadInput: Whether unprocessed client input is buffered.
    /// - Returns: The action for both connections.
    mutating func responseEnded(hasUnreadInput: Bool) -> EndAction {
        let requestComplete = self.request == .complete
        let keepUpstream = self.upstreamKeepAlive && requestComplete
        let linger = !requestComplete || hasUnreadInput
        self.request = .idle
        self.upstream = .none
        self.response = .complete
        let downstream: EndAction.Downstream = !self.closeAfterResponse ? .keep : linger ? .linger : .close
        return EndAction(keepUpstream: keepUpstream, downstream: downstream)
    }

    /// Records that the exchange goes on without its client, so that no request follows it.
    mutating func clientLeft() { self.closeAfterResponse = true }

    /// Records that the exchange ended before its response was complete.
    mutating func aborted() {
        self.request = .idle
        self.upstream = .none
        self.response = .complete
        self.closeAfterResponse = true
    }
}
