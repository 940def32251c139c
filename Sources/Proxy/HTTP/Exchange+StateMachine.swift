import Routing

/// What an exchange may do next: one request of a downstream connection and its response.
///
/// No I/O: each event is a mutating function, and where there is something to decide it returns a named action. The
/// handlers at both sides perform the actions. The request, the upstream connection and the response advance on their
/// own, since a backend may answer before it has the whole request.
///
/// An exchange that changes the protocol becomes a tunnel and takes both connections with it: none of them ever serves
/// another exchange.
struct ExchangeStateMachine {
    enum Request: Equatable {
        /// No exchange: between two requests. Can transition to ``receivingBody`` and ``complete``.
        case idle
        /// The head is known, the body is not all in. Can transition to ``complete``.
        case receivingBody
        /// The whole request was received. Can transition to ``idle`` when the exchange ends, and to ``tunnel``.
        case complete
        /// The client's bytes are another protocol's and go on as they come. Can transition to ``complete`` when the client
        /// sends no more, and to ``idle``.
        case tunnel
    }

    /// The backend's side of the request.
    enum Upstream: Equatable {
        /// No backend is chosen. Can transition to ``queued``, ``connecting`` and ``attached(reused:)``.
        case none
        /// Every usable backend is at its limit, or none can be reached. Can transition to ``none``, ``connecting`` and ``attached(reused:)``.
        case queued
        /// A connection is being opened. Can transition to ``none`` and ``attached(reused:)``.
        case connecting
        /// A connection is leased and the request's head was written to it. Can transition to ``none``.
        case attached(reused: Bool)
    }

    enum Response: Equatable {
        /// Nothing of a final response was sent to the client. Can transition to ``receivingBody``, ``complete`` and
        /// ``tunnel``.
        case pending
        /// The head was sent. Can transition to ``complete``.
        case receivingBody
        /// All was sent. Can transition to ``pending`` when the next exchange begins.
        case complete
        /// The backend's bytes are another protocol's and go on as they come. Can transition to ``complete`` when the backend
        /// sends no more, while the client may.
        case tunnel
    }

    /// How an attempt with a backend failed before a byte of its answer came.
    enum AttemptFailure: Equatable {
        /// No connection came about, so nothing was sent.
        case connect(AnswerReason)
        /// The connection ended after the request, or a part of it, was sent.
        case closed
        /// The backend ended the exchange and kept the connection, which others share.
        case reset
        /// The backend said that it did not look at the request.
        case refused
    }

    /// What to do about a failed attempt.
    enum FailureAction: Equatable {
        /// Send the request again over a new connection, to any backend: a kept connection was stale, which says nothing
        /// about the backend.
        case retryFresh
        /// Send the request again to a backend that was not tried yet.
        case retryElsewhere
        /// Give up and answer.
        case answer(AnswerReason)
    }

    enum ResponseHeadAction: Equatable {
        /// Forward an interim (1xx) head; another head follows.
        case forwardInterim
        /// Leave out an interim head that the client would not understand.
        case dropInterim
        /// Forward the head; with `close` it says that the connection ends after the response.
        case forward(close: Bool)
        /// Forward the head and open the tunnel, if the backend changes to the protocol that it was asked for.
        case changeProtocol
        /// The backend broke the protocol.
        case invalid
    }

    /// What happens to the two connections when the response is complete.
    struct EndAction: Equatable {
        /// Whether the upstream connection may be kept.
        var keepUpstream: Bool
        /// What becomes of the client's connection.
        var downstream: Downstream

        /// What becomes of the client's connection.
        enum Downstream: Equatable {
            /// It waits for the next request.
            case keep
            /// It is closed when all is written.
            case close
            /// It is closed when all is written and the client has had a chance to read it: bytes of the client may be
            /// on their way, and a reset would destroy the response (RFC 9112 section 9.6).
            case linger
        }
    }

    /// Interim responses at most before the final one; more is a broken backend.
    static let interimMax = 16

    private(set) var request = Request.idle
    private(set) var upstream = Upstream.none
    private(set) var response = Response.pending
    /// Whether all that was sent of the request is still at hand and can be sent again.
    private(set) var isReplayable = true
    /// Whether the connection ends after this response.
    private(set) var closeAfterResponse = false
    /// What makes the request go to another backend.
    private(set) var rules = RetryRules()
    /// Whether two backends may work on the request.
    private(set) var isRepeatable = false
    /// Whether the exchange is, or was at its end, a tunnel.
    private(set) var isTunnel = false
    private var asksForProtocol = false
    private var isHTTP10 = false
    private var attempts = 0
    /// Whether a backend may have seen something of the request.
    private var isSent = false
    /// Whether a kept connection was stale for this request.
    private var wasStale = false
    private var interims = 0
    private var upstreamKeepAlive = false

    /// Whether an exchange is under way.
    var isActive: Bool { self.request != .idle }

    /// A request's head was accepted.
    mutating func requestBegan(isIdempotent: Bool, hasBody: Bool, keepAlive: Bool, isHTTP10: Bool) {
        precondition(self.request == .idle, "a request began during an exchange")
        self.request = hasBody ? .receivingBody : .complete
        self.upstream = .none
        self.response = .pending
        self.isReplayable = true
        self.closeAfterResponse = !keepAlive
        self.rules = RetryRules()
        self.isRepeatable = isIdempotent
        self.isHTTP10 = isHTTP10
        self.isTunnel = false
        self.asksForProtocol = false
        self.attempts = 0
        self.isSent = false
        self.wasStale = false
        self.interims = 0
        self.upstreamKeepAlive = false
    }

    /// The request's pool or route has rules of its own.
    mutating func follow(_ rules: RetryRules) {
        self.rules = rules
        if rules.includesNonIdempotent { self.isRepeatable = true }
    }

    /// The backend is to be asked for another protocol, since the client wants it.
    mutating func protocolWanted() {
        self.asksForProtocol = true
    }

    /// The request's last byte was received, or the client's last byte in a tunnel.
    mutating func requestEnded() {
        self.request = .complete
    }

    /// The request waits for a backend with room.
    mutating func queued() {
        self.upstream = .queued
    }

    /// A connection to a backend is being opened.
    mutating func connecting() {
        self.upstream = .connecting
        self.attempts += 1
    }

    /// A connection is leased; `reused` when it served an exchange before.
    mutating func attached(reused: Bool) {
        if self.upstream != .connecting { self.attempts += 1 }
        self.upstream = .attached(reused: reused)
        self.isSent = true
    }

    /// Whether any backend may get the request, also one that could not be reached before.
    var mayAwaitBackend: Bool {
        !self.isSent && self.response == .pending && self.rules.onConnectFailure && self.rules.attemptsMax > 1
    }

    /// No backend can be reached, and the request waits for one to come back; what was tried before is of no account then.
    mutating func awaitsBackend() {
        self.upstream = .queued
        self.attempts = 0
    }

    /// The exchange waits again for a connection that already has the whole request.
    mutating func returned() {
        self.upstream = .attached(reused: false)
    }

    /// The exchange has no upstream connection any more.
    mutating func detached() {
        self.upstream = .none
    }

    /// A part of the body was sent that is not kept.
    mutating func bodySentWithoutCopy() {
        self.isReplayable = false
    }

    /// An attempt failed before any byte of the answer.
    ///
    /// RFC 9110 section 9.2.2: only an idempotent request may be sent twice; RFC 9112 section 9.3.1 for kept connections.
    ///
    /// - Parameters:
    ///   - failure: How it failed.
    ///   - isAffordable: Whether the pool bears one more attempt at something that a backend may have worked on; asked last,
    ///     and only where all else allows it.
    /// - Returns: What to do about it.
    mutating func attemptFailed(
        _ failure: AttemptFailure,
        isAffordable: @autoclosure () -> Bool = true
    ) -> FailureAction {
        let previous = self.upstream
        self.upstream = .none
        let mayTryAgain = self.attempts < self.rules.attemptsMax
        switch failure {
        case .connect(let reason):
            return mayTryAgain && self.rules.onConnectFailure ? .retryElsewhere : .answer(reason)
        case .closed, .reset:
            guard self.isRepeatable, self.isReplayable else { return .answer(.connectionTerminated) }
            // A stale connection is no failure of the backend, so it does not count as an attempt. That holds once: where
            // exchanges share connections, the next one may have served others too.
            if failure == .closed, previous == .attached(reused: true), !self.wasStale,
                self.attempts < max(2, self.rules.attemptsMax)
            {
                self.wasStale = true
                self.isSent = false
                return .retryFresh
            }
            let goesOn = mayTryAgain && self.rules.onReset && isAffordable()
            return goesOn ? .retryElsewhere : .answer(.connectionTerminated)
        case .refused:
            guard mayTryAgain, self.isReplayable else { return .answer(.connectionTerminated) }
            self.isSent = false
            return .retryFresh
        }
    }

    /// Whether a failure says nothing about the backend: a kept connection was just ending, or took no more streams.
    func isStale(_ failure: AttemptFailure) -> Bool {
        switch failure {
        case .refused: true
        case .closed, .reset: self.upstream == .attached(reused: true)
        case .connect: false
        }
    }

    /// Whether the request could leave its backend for another one, which would have all of it, while the client has seen
    /// nothing of an answer.
    var canLeave: Bool {
        guard case .attached = self.upstream, self.request == .complete, self.response == .pending else { return false }
        return self.isRepeatable && self.isReplayable && self.attempts < self.rules.attemptsMax
    }

    /// Checks found the backend down while nothing of its answer had come.
    ///
    /// - Returns: Whether the request goes to another backend; else it waits on for this one.
    mutating func backendWentDown() -> Bool {
        guard self.canLeave else { return false }
        self.upstream = .none
        return true
    }

    /// A head came from the backend.
    ///
    /// - Parameters:
    ///   - status: The status code, 100 to 599.
    ///   - keepAlive: Whether the backend keeps its connection.
    ///   - endsByClosing: Whether the client can only know the body's end by the connection's.
    ///   - draining: Whether the node wants connections to end.
    /// - Returns: What to do with it.
    mutating func responseHead(status: Int, keepAlive: Bool, endsByClosing: Bool, draining: Bool) -> ResponseHeadAction
    {
        if status < 200 {
            if status == 101, self.asksForProtocol { return .changeProtocol }
            self.interims += 1
            // A backend that was not asked may not change the protocol.
            guard status != 101, self.interims <= Self.interimMax else { return .invalid }
            self.isReplayable = false
            return self.isHTTP10 ? .dropInterim : .forwardInterim
        }
        self.response = .receivingBody
        self.upstreamKeepAlive = keepAlive
        if endsByClosing || draining || self.request == .receivingBody { self.closeAfterResponse = true }
        return .forward(close: self.closeAfterResponse)
    }

    /// Both sides speak another protocol from now on.
    mutating func tunnelOpened() {
        self.request = .tunnel
        self.response = .tunnel
        self.isTunnel = true
        self.closeAfterResponse = true
    }

    /// The backend sends no more through the tunnel; the client may go on.
    mutating func backendFinished() {
        self.response = .complete
    }

    /// The response turned out to be broken before any of it went out: it is as if nothing had come.
    mutating func responseRetracted() {
        self.response = .pending
    }

    /// The node answers by itself; returns whether the answer must say that the connection ends.
    mutating func ownAnswer(closing: Bool, draining: Bool) -> Bool {
        self.response = .receivingBody
        if closing || draining || self.request != .complete { self.closeAfterResponse = true }
        return self.closeAfterResponse
    }

    /// The response's last byte was forwarded; the exchange is over.
    ///
    /// - Parameter unreadBytes: Whether bytes of the client were received and not used.
    /// - Returns: What becomes of the connections.
    mutating func responseEnded(unreadBytes: Bool) -> EndAction {
        let requestComplete = self.request == .complete
        let keepUpstream = self.upstreamKeepAlive && requestComplete
        let linger = !requestComplete || unreadBytes
        self.request = .idle
        self.upstream = .none
        self.response = .complete
        let downstream: EndAction.Downstream = !self.closeAfterResponse ? .keep : linger ? .linger : .close
        return EndAction(keepUpstream: keepUpstream, downstream: downstream)
    }

    /// The exchange ends without (the rest of) a response.
    mutating func aborted() {
        self.request = .idle
        self.upstream = .none
        self.response = .complete
        self.closeAfterResponse = true
    }
}
