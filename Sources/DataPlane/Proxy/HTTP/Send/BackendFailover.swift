import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing
import TLS

/// Handles backend failures: retries on another backend if that is safe, and otherwise fails the request.
enum BackendFailover {
    /// The action an exchange takes after a failure or timeout.
    enum Step: ~Copyable {
        /// Do nothing: a backend is still processing the request, or the response is being written.
        case wait
        /// Send the request to the selected backend.
        case send(BackendLease, PerLoopPoolState)
        /// Continue the attempt over HTTP/1.1, because the backend cannot tunnel over HTTP/2.
        case reconnect(PerLoopBackendState, PerLoopPoolState)
        /// Pick a backend again, and fail with this reason if none is left.
        case pick(PerLoopPoolState, orFailWith: LocalResponseReason)
        /// No backend is left.
        ///
        /// Wait for one to recover, or fail with this reason.
        case noBackend(PerLoopPoolState, LocalResponseReason)
        /// End the exchange.
        ///
        /// The reason is nil if the response is complete.
        case finish(LocalResponseReason?)
        /// Send this error, or abort the client connection if the response has started.
        case fail(LocalResponseReason)
    }

    static func connectFailed(_ exchange: Exchange, _ reason: LocalResponseReason, now: UInt64) -> Step {
        guard let pool = exchange.pool else { return .wait }
        exchange.backend?.counts.connectFailures &+= 1
        return self.attemptFailed(exchange, .connect(reason), pool: pool, now: now)
    }

    /// Handles the close of the backend connection.
    static func backendConnectionClosed(
        _ exchange: Exchange,
        _ upstream: UpstreamConnection,
        error: (any Error)?,
        now: UInt64
    ) -> Step {
        guard let pool = exchange.pool else { return .wait }
        if exchange.stateMachine.isTunnel { return .finish(Tunnel.backendClosed(of: exchange, error: error)) }
        if exchange.stateMachine.response == .receivingBody {
            return self.closedDuringResponse(exchange, upstream, error: error)
        }
        if Tunnel.isHTTP1Fallback(exchange, pool: pool) { return .fail(.notImplemented) }
        if exchange.hasPartialResponse {
            if RequestHedging.fallBackToEarlierAttempt(exchange, after: .connection(.responseIncomplete), now: now) {
                return .wait
            }
            return self.backendFailed(exchange, .responseIncomplete)
        }
        if error is ConnectionRetiredError { return self.attemptFailed(exchange, .retired, pool: pool, now: now) }
        if let refused = error as? StreamRefusedError {
            return self.attemptFailed(exchange, .refused, refused: refused, pool: pool, now: now)
        }
        if let cause = error as? InvalidResponseError {
            return self.streamFailed(exchange, .malformed(cause), pool: pool, now: now)
        }
        if let failure = error as? HTTP2BackendError {
            return self.streamFailed(exchange, failure, pool: pool, now: now)
        }
        // The close may have crossed the request, and requests at a steady interval would never let an idle one be seen.
        if upstream.isReused, let sentAt = exchange.attempt?.lease.acquiredAt, now < sentAt &+ 1_000_000_000 {
            upstream.recordIdleClose(at: sentAt)
        }
        // With TLS 1.3, a backend rejects a missing or invalid client certificate only after the handshake.
        let isRejection = error.flatMap { BackendTLSError($0) }?.kind == .alert
        return self.attemptFailed(
            exchange,
            .closed,
            because: isRejection ? .tlsAlertReceived : nil,
            pool: pool,
            now: now
        )
    }

    /// Handles a backend close after the response head.
    private static func closedDuringResponse(_ exchange: Exchange, _ upstream: UpstreamConnection, error: (any Error)?)
        -> Step
    {
        // Treat the close as an error if the backend had stopped reading the request body.
        let isSending = exchange.stateMachine.request == .receivingBody || upstream.spooledBodyOffset != nil
        let isBroken = error != nil || (isSending && !upstream.isWritable)
        let isWhole =
            exchange.responseBodyReader.isComplete || (exchange.responseBodyReader.isCloseDelimited && !isBroken)
        if isWhole, let bodyFilter = exchange.extras?.bodyFilter {
            bodyFilter.backendClosed()
            return .wait
        }
        guard exchange.responseBodyReader.isCloseDelimited, !isBroken else {
            return self.backendFailed(exchange, .responseIncomplete)
        }
        // The close marks the end of a close-delimited body.
        exchange.endCloseDelimitedBody()
        return .finish(nil)
    }

    // MARK: Attempts

    /// Handles an attempt that failed before any response bytes, retrying if the state machine allows.
    ///
    /// `reason` overrides the failure's reason with a more precise one. A stream `refused` below the limit counts
    /// against the backend even if the request is retried.
    static func attemptFailed(
        _ exchange: Exchange,
        _ failure: ExchangeStateMachine.AttemptFailure,
        because reason: LocalResponseReason? = nil,
        refused: StreamRefusedError? = nil,
        pool: PerLoopPoolState,
        now: UInt64
    ) -> Step {
        let cause: BackendFailure? = refused?.isAtStreamLimit == true ? nil : failure.backendFailure
        let isStale = exchange.stateMachine.isStaleConnectionFailure(failure)
        if RequestHedging.fallBackToEarlierAttempt(exchange, after: cause, mayRetrySameBackend: isStale, now: now) {
            return .wait
        }
        let action = exchange.stateMachine.attemptFailed(
            failure,
            hasRetryBudget: RetryHandler.acquireRetryPermit(for: exchange, pool: pool, now: now)
        )
        guard let failed = exchange.backend else { return .wait }
        if isStale, failure == .closed, case .respond = action {
            pool.worker.unloggedFailures.add(.closedOnReuse(pool: pool.settings.name))
        }
        exchange.cancelAttempt()
        pool.admission.attemptFailed()
        // Do not count connect errors again for a request that is already waiting for a backend to recover.
        let isKnown =
            exchange.extras?.queuedRequest?.recoveryWait != nil
            && exchange.stateMachine.canWaitForBackendRecovery
        if action != .retryOnNewConnection || refused != nil, !isKnown, let cause {
            pool.recordFailure(cause, backend: failed, of: exchange)
        }
        switch action {
        case .retryOnNewConnection:
            if failure == .refused, let tried = self.triedBackends(afterRefusalBy: failed, of: exchange, pool: pool) {
                exchange.pickContext.triedBackends = tried
            } else {
                exchange.needsNewUpstreamConnection = true
            }
        case .retryOnOtherBackend: exchange.pickContext.triedBackends.insert(failed)
        case .respond(let failed): return .noBackend(pool, reason ?? failed)
        }
        if !isKnown { self.recordRetry(of: exchange, after: .connection(reason ?? failure.reason), backend: failed) }
        return .pick(pool, orFailWith: reason ?? failure.reason)
    }

    /// Returns the backends that a refused request must avoid, or nil if it may return to the same one.
    ///
    /// It may if no other backend is left. A sticky session moves only for the last attempt, since the backend may
    /// merely have been closing a connection.
    private static func triedBackends(
        afterRefusalBy backend: PerLoopBackendState,
        of exchange: Exchange,
        pool: PerLoopPoolState
    ) -> TriedBackends? {
        let hasSession: Bool = exchange.pickContext.stickySession?.stickyBackend === backend
        if hasSession, exchange.stateMachine.remainingAttempts > 1 { return nil }
        var tried: TriedBackends = exchange.pickContext.triedBackends
        guard tried.insert(backend), pool.admission.hasUntriedBackend(excluding: tried) else { return nil }
        return tried
    }

    /// Abandons a backend that has not started to respond, before retrying on another.
    static func abandonBackend(_ exchange: Exchange, _ pool: PerLoopPoolState, after failure: BackendFailure) {
        guard let failed = exchange.backend else { return }
        exchange.cancelAttempt()
        pool.recordFailure(failure, backend: failed, of: exchange)
        exchange.pickContext.triedBackends.insert(failed)
        self.recordRetry(of: exchange, after: failure, backend: failed)
    }

    /// Records a retry in metrics, the trace and the access log.
    ///
    /// `isHedge` is true if `backend` keeps working on the request.
    static func recordRetry(
        of exchange: Exchange,
        after failure: BackendFailure,
        backend: PerLoopBackendState,
        isHedge: Bool = false
    ) {
        exchange.stats.retries += 1
        backend.counts.retries &+= 1
        if exchange.span != nil { ExchangeTracing.recordRetry(failure, of: backend, in: exchange, isHedge: isHedge) }
        guard exchange.accessLogLine != nil else { return }
        exchange.ensureExtras().failedAttemptsLogValue.appendFailedAttempt(
            failure,
            backendName: backend.shared.name
        )
    }

    /// Fails over a request whose backend was marked down before it responded, if that is safe.
    ///
    /// A tunnel is closed so that its client reconnects; otherwise a tunnel to a dead host would hang until its
    /// timeout.
    static func backendWentDown(_ exchange: Exchange, now: UInt64) -> Step {
        if exchange.stateMachine.isTunnel { return .finish(.backendDown) }
        guard let pool = exchange.pool, exchange.attempt != nil, !exchange.hasPartialResponse,
            !RequestHedging.fallBackToEarlierAttempt(exchange, after: .connection(.backendDown), now: now),
            exchange.stateMachine.tryFailOverFromDownBackend()
        else { return .wait }
        self.abandonBackend(exchange, pool, after: .connection(.backendDown))
        return .pick(pool, orFailWith: .connectionTerminated)
    }

    // MARK: Final failures

    static func backendFailed(_ exchange: Exchange, _ reason: LocalResponseReason) -> Step {
        if exchange.attempt != nil, let backend = exchange.backend {
            exchange.pool?.recordFailure(
                BackendFailure(reason),
                backend: backend,
                of: exchange
            )
        }
        return .fail(reason)
    }

    /// Fails the exchange because the backend's response is malformed beyond repair.
    static func rejectInvalidResponse(_ exchange: Exchange, _ failure: InvalidResponseError) -> Step {
        if let pool = exchange.pool, Tunnel.isHTTP1Fallback(exchange, pool: pool) { return .fail(.notImplemented) }
        exchange.ensureExtras().errorDetail = failure
        return self.backendFailed(exchange, .invalidResponse)
    }

    /// Handles an HTTP/2 stream or FastCGI request that failed before any response bytes.
    private static func streamFailed(
        _ exchange: Exchange,
        _ failure: HTTP2BackendError,
        pool: PerLoopPoolState,
        now: UInt64
    ) -> Step {
        switch failure {
        case .refused: return self.attemptFailed(exchange, .refused, pool: pool, now: now)
        case .reset: return self.attemptFailed(exchange, .reset, pool: pool, now: now)
        case .malformed where RequestHedging.fallBackToEarlierAttempt(exchange, after: .invalid, now: now): return .wait
        case .tunnelingUnsupported where RequestHedging.fallBackToEarlierAttempt(exchange, now: now): return .wait
        case .malformed(let cause): return self.rejectInvalidResponse(exchange, cause)
        case .notNegotiated:
            return self.rejectInvalidResponse(exchange, InvalidResponseError("backend did not negotiate HTTP/2"))
        case .tunnelingUnsupported:
            // The backend does not support extended CONNECT, so retry on a new HTTP/1.1 connection.
            guard let backend = exchange.backend else { return .wait }
            backend.lacksExtendedConnect = true
            return .reconnect(backend, pool)
        }
    }
}

extension ExchangeStateMachine.AttemptFailure {
    /// The error to report if no other backend is left.
    var reason: LocalResponseReason {
        switch self {
        case .connect(let reason): reason
        case .closed, .reset, .refused, .retired: .connectionTerminated
        }
    }

    /// The failure to count against the backend, or nil if the backend is not to blame.
    var backendFailure: BackendFailure? {
        switch self {
        case .connect, .closed: self.reason.isBackendFailure ? .connection(self.reason) : nil
        // A reset or refused HTTP/2 stream leaves its connection intact, so count it as an invalid response instead
        // of a connection failure.
        case .reset, .refused: .invalid
        case .retired: nil
        }
    }
}

extension Exchange {
    func perform(_ step: consuming BackendFailover.Step, now: UInt64) {
        switch consume step {
        case .wait: break
        case .send(let lease, let pool): self.sendRequest(using: lease, of: pool, now: now)
        case .reconnect(let backend, let pool): self.connect(to: backend, of: pool, now: now)
        case .pick(let pool, let reason): self.pickBackend(from: pool, orFailWith: reason, now: now)
        case .noBackend(let pool, let reason):
            QueuedRequest.findOrCreate(for: self).wait(for: .recovery, in: pool, after: reason, now: now)
        case .finish(let reason): self.finish(reason, now: now)
        case .fail(let reason): self.fail(reason, now: now)
        }
    }
}
