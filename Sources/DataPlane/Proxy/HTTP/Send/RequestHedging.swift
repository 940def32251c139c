import Backends
import Balancing
import HTTPWire
import NIOCore
import Routing

/// Hedged requests: when a backend is slow, the request is also sent to a second one.
///
/// The first response with a non-retriable status wins, and the other attempt is canceled.
enum RequestHedging {
    /// Whether an attempt's response head wins the race between the two attempts of a hedged request.
    private enum RaceOutcome {
        case undecided
        case wins
        /// The response has a retriable status, so the hedged request continues with its other attempt.
        case retriable(length: Int)
        case malformed
    }

    /// Whether a backend in service is left for a hedge; an ejected one would win the race with a quick error.
    static func hasBackend(for exchange: Exchange, in pool: PerLoopPoolState) -> Bool {
        let tried: TriedBackendIndices = exchange.pickContext.triedBackends.indices(in: pool)
        return pool.snapshot.acceptsNewTrafficByBackend.enumerated().contains { index, accepts in
            accepts && !tried.contains(index) && pool.backends[index].load !== exchange.backend?.load
        }
    }

    /// Starts hedging: keeps the current attempt running while the request is also sent to another backend.
    static func begin(_ exchange: Exchange) {
        guard let attempt = exchange.attempt.take() else { return }
        let backend = attempt.backend
        exchange.ensureExtras().hedgedFirstAttempt = consume attempt
        BackendFailover.recordRetry(of: exchange, after: .timeout, backend: backend, isHedge: true)
    }

    // MARK: Responses

    /// Handles response bytes from either attempt, and returns whether that attempt wins.
    ///
    /// If it wins, the other attempt is canceled and `receivedBytes` holds all bytes received from the winner.
    static func decideWhetherAttemptWins(
        _ exchange: Exchange,
        receiving receivedBytes: inout ByteBuffer,
        from upstream: UpstreamConnection
    ) -> Bool {
        guard let extras = exchange.extras, extras.hedgedFirstAttempt != nil, let pool = exchange.pool else {
            return true
        }
        let now = exchange.worker.now
        let isEarlier = extras.hedgedFirstAttempt?.connection === upstream
        guard isEarlier || self.keepEarlierAttemptUnlessTimedOut(extras, of: exchange, pool: pool, now: now) else {
            return true
        }
        let verdict =
            isEarlier
            ? self.classifyResponse(&receivedBytes, of: &extras.hedgedFirstAttempt, exchange, pool)
            : self.classifyResponse(&receivedBytes, of: &exchange.attempt, exchange, pool)
        switch verdict {
        case .undecided:
            return false
        case .wins:
            if isEarlier { self.restoreEarlierAttempt(exchange) } else { self.hedgeWon(exchange, pool, now: now) }
            // Restart the response timeout for the winning attempt. It is suspended while the other attempt of a hedged
            // request is connecting.
            exchange.setDeadline(usingTimeoutsOf: pool, now: now)
            return true
        case .retriable(let length):
            receivedBytes.moveReaderIndex(forwardBy: length)
            let head = exchange.parser.response
            let sentAt: UInt64? = isEarlier ? extras.hedgedFirstAttempt?.requestSentAt : nil
            pool.recordOutcome(status: head.status, backend: upstream.backend, of: exchange, sentAt: sentAt, now: now)
            let attempt = isEarlier ? extras.hedgedFirstAttempt.take() : exchange.attempt.take()
            if isEarlier {
                self.resetDeadline(exchange, pool, now: now)
            } else {
                _ = self.fallBackToEarlierAttempt(exchange, now: now)
            }
            if let attempt { attempt.discardResponse(head, rest: receivedBytes, now: now) }
        case .malformed:
            if !self.failEarlierAttempt(ifUsing: upstream, of: exchange, after: .invalid, now: now) {
                _ = self.fallBackToEarlierAttempt(exchange, after: .invalid, now: now)
            }
        }
        return false
    }

    /// Decides whether a hedged attempt's response wins the race, buffering its bytes until the head is complete.
    private static func classifyResponse(
        _ receivedBytes: inout ByteBuffer,
        of attempt: inout UpstreamAttempt?,
        _ exchange: Exchange,
        _ pool: PerLoopPoolState
    ) -> RaceOutcome {
        if var bytes = attempt?.unparsedBytes.take() {
            bytes.writeBuffer(&receivedBytes)
            receivedBytes = bytes
        }
        var progress = attempt?.headScanProgress ?? HeadScanProgress()
        let limits = ResponseReader.headLimits
        // A sick backend's quick error must not cancel the attempt that is likely to succeed.
        let backend: PerLoopBackendState? = attempt?.backend
        let isDemoted: Bool =
            backend.flatMap(pool.index(of:)).map(pool.snapshot.selectionTable.isDemoted) == true
        let verdict = receivedBytes.withUnsafeReadableBytes { raw -> RaceOutcome in
            guard progress.mayBeComplete(raw, limits: limits) else { return .undecided }
            switch exchange.parser.parseResponseWithFallback(raw, limits: limits, requestMethod: exchange.method) {
            case .incomplete: return .undecided
            // For an HTTP/2 or HTTP/3 client, an oversized response head is not a backend failure, so that attempt
            // still wins the hedging race.
            case .failed(let error):
                return exchange.connection.stream != nil && error.status == 431 ? .wins : .malformed
            case .complete(let length):
                let status: Int = exchange.parser.response.status
                let isRetriable: Bool =
                    isDemoted && status >= 500
                    || RetryHandler.policy(for: exchange, pool)?.isRetriable(status: status) == true
                return isRetriable ? .retriable(length: length) : .wins
            }
        }
        if case .undecided = verdict { attempt?.unparsedBytes = receivedBytes } else { progress.reset() }
        attempt?.headScanProgress = progress
        return verdict
    }

    // MARK: Ending a hedged request

    /// Drops a hedged request's current attempt and waits for its earlier one.
    ///
    /// Returns false if there is none.
    ///
    /// A non-nil `failure` is recorded against the current backend.
    static func fallBackToEarlierAttempt(
        _ exchange: Exchange,
        after failure: BackendFailure? = nil,
        mayRetrySameBackend: Bool = false,
        now: UInt64
    ) -> Bool {
        guard let extras = exchange.extras, extras.hedgedFirstAttempt != nil, let pool = exchange.pool,
            self.keepEarlierAttemptUnlessTimedOut(extras, of: exchange, pool: pool, now: now)
        else { return false }
        if let backend = exchange.backend {
            if let failure {
                pool.recordFailure(failure, backend: backend, of: exchange)
            }
            if !mayRetrySameBackend { exchange.pickContext.triedBackends.insert(backend) }
        }
        self.restoreEarlierAttempt(exchange)
        self.resetDeadline(exchange, pool, now: now)
        return true
    }

    /// If `upstream` belongs to a hedged request's earlier attempt, records its failure, drops it and returns true.
    static func failEarlierAttempt(
        ifUsing upstream: UpstreamConnection,
        of exchange: Exchange,
        after failure: BackendFailure,
        now: UInt64
    ) -> Bool {
        guard let extras = exchange.extras, extras.hedgedFirstAttempt?.connection === upstream,
            let pool = exchange.pool
        else {
            return false
        }
        pool.recordFailure(failure, backend: upstream.backend, of: exchange)
        self.cancelEarlierAttempt(of: exchange)
        self.resetDeadline(exchange, pool, now: now)
        return true
    }

    /// Cancels the earlier attempt, and holds that against its backend unless the hedge was merely faster to fail.
    private static func hedgeWon(_ exchange: Exchange, _ pool: PerLoopPoolState, now: UInt64) {
        guard let extras = exchange.extras, let earlier = extras.hedgedFirstAttempt.take() else { return }
        if exchange.parser.response.status < 400 {
            pool.recordOvertaken(earlier.backend, after: now &- earlier.requestSentAt, of: exchange)
        }
        earlier.abandon()
    }

    /// Cancels a hedged request's earlier attempt, if any, and closes its connection.
    static func cancelEarlierAttempt(of exchange: Exchange) {
        guard let extras = exchange.extras, let earlier = extras.hedgedFirstAttempt.take() else { return }
        earlier.abandon()
    }

    /// Returns whether a hedged request's earlier attempt is still within the response timeout, and cancels it if not.
    private static func keepEarlierAttemptUnlessTimedOut(
        _ exchangeState: ExchangeExtras,
        of exchange: Exchange,
        pool: PerLoopPoolState,
        now: UInt64
    )
        -> Bool
    {
        guard let sent = exchangeState.hedgedFirstAttempt?.requestSentAt,
            let backend = exchangeState.hedgedFirstAttempt?.backend,
            now &- sent >= RetryHandler.responseTimeout(for: exchange, pool)
        else { return true }
        self.cancelEarlierAttempt(of: exchange)
        pool.recordFailure(.timeout, backend: backend, of: exchange)
        return false
    }

    /// Ends hedging and makes the first attempt the exchange's current attempt again.
    private static func restoreEarlierAttempt(_ exchange: Exchange) {
        guard let extras = exchange.extras, let earlier = extras.hedgedFirstAttempt.take() else { return }
        exchange.releaseBackends()
        exchange.changePool(to: earlier.lease.pool)
        exchange.backend = earlier.backend
        exchange.stats.requestSentAt = earlier.requestSentAt
        exchange.attempt = consume earlier
        exchange.stateMachine.fellBackToEarlierAttempt()
    }

    /// Sets the deadline of a hedged request's remaining attempt, which gets no more time than it would without
    /// hedging.
    private static func resetDeadline(_ exchange: Exchange, _ pool: PerLoopPoolState, now: UInt64) {
        // An attempt that is still connecting has its own deadline.
        guard case .attached = exchange.stateMachine.upstream else { return }
        let whole = RetryHandler.responseTimeout(for: exchange, pool)
        let limit = RetryHandler.attemptTimeout(for: exchange, pool)
        let waited = min(now &- exchange.stats.requestSentAt, whole)
        let time = waited < limit ? limit - waited : min(limit, whole - waited)
        exchange.connection.setDeadline(.exchange, now: now, after: time)
    }
}
