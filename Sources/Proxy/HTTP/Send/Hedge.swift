import Backends
import Balancing
import HTTPWire
import NIOCore
import Routing

/// Hedged requests: when a backend is slow, the request is also sent to a second one.
///
/// The first response with a non-retriable status wins, and the other attempt is canceled.
enum Hedge {
    /// The classification of an attempt's response head.
    private enum Verdict {
        case undecided
        case serves
        /// The status is retriable, so the other attempt takes over.
        case unwanted(length: Int)
        case broken
    }

    /// Keeps the current attempt running alongside the next one.
    static func begin(_ exchange: Exchange) {
        guard let attempt = exchange.attempt.take() else { return }
        let backend = attempt.backend
        exchange.useExtras().earlier = consume attempt
        Failover.noteRetry(of: exchange, after: .late, backend: backend, isHedge: true)
    }

    // MARK: Responses

    /// Handles response bytes from either attempt, and returns whether that attempt wins.
    ///
    /// If it wins, the other attempt is canceled and `arrived` holds all bytes received from the winner.
    static func decide(_ exchange: Exchange, by arrived: inout ByteBuffer, from upstream: UpstreamHandler) -> Bool {
        guard let extras = exchange.extras, extras.earlier != nil, let pool = exchange.pool else { return true }
        let now = exchange.worker.now
        let isEarlier = extras.earlier?.connection === upstream
        guard isEarlier || self.isInTime(extras, of: exchange, pool: pool, now: now) else { return true }
        let verdict =
            isEarlier
            ? self.judge(&arrived, of: &extras.earlier, exchange, pool)
            : self.judge(&arrived, of: &exchange.attempt, exchange, pool)
        switch verdict {
        case .undecided:
            return false
        case .serves:
            if isEarlier { self.goBack(exchange) } else { self.end(of: exchange) }
            // There is no deadline yet if the other attempt was still connecting.
            exchange.arm(pool, now: now)
            return true
        case .unwanted(let length):
            arrived.moveReaderIndex(forwardBy: length)
            let head = exchange.parser.response
            pool.recordOutcome(status: head.status, backend: upstream.backend, of: exchange)
            let attempt = isEarlier ? extras.earlier.take() : exchange.attempt.take()
            if isEarlier { self.waitAlone(exchange, pool, now: now) } else { _ = self.fallBack(exchange, now: now) }
            if let attempt { attempt.leave(head, rest: arrived, now: now) }
        case .broken:
            if !self.lose(upstream, of: exchange, after: .invalid, now: now) {
                _ = self.fallBack(exchange, after: .invalid, now: now)
            }
        }
        return false
    }

    /// Classifies a response head, buffering the bytes in the attempt until it is complete.
    private static func judge(
        _ arrived: inout ByteBuffer,
        of attempt: inout Attempt?,
        _ exchange: Exchange,
        _ pool: LoopPool
    ) -> Verdict {
        if var bytes = attempt?.tail.take() {
            bytes.writeBuffer(&arrived)
            arrived = bytes
        }
        var progress = attempt?.progress ?? HeadScanProgress()
        let limits = ResponseReader.limits
        let verdict = arrived.withUnsafeReadableBytes { raw -> Verdict in
            guard progress.mayBeComplete(raw, limits: limits) else { return .undecided }
            switch exchange.parser.parseAnswer(raw, limits: limits, requestMethod: exchange.method) {
            case .incomplete: return .undecided
            // A head that is too large for the client's HTTP/2 stream is not a backend failure.
            case .failed(let error): return exchange.connection.stream != nil && error.status == 431 ? .serves : .broken
            case .complete(let length):
                let isReason =
                    RetryHandler.plan(for: exchange, pool)?.isReason(status: exchange.parser.response.status) == true
                return isReason ? .unwanted(length: length) : .serves
            }
        }
        if case .undecided = verdict { attempt?.tail = arrived } else { progress.reset() }
        attempt?.progress = progress
        return verdict
    }

    // MARK: Back to one attempt

    /// Drops the current attempt and waits for the earlier one.
    ///
    /// Returns false if there is none.
    ///
    /// `failure` is recorded against the current backend unless it is nil.
    static func fallBack(
        _ exchange: Exchange,
        after failure: BackendFailure? = nil,
        mayBeAskedAgain: Bool = false,
        now: UInt64
    ) -> Bool {
        guard let extras = exchange.extras, extras.earlier != nil, let pool = exchange.pool,
            self.isInTime(extras, of: exchange, pool: pool, now: now)
        else { return false }
        if let backend = exchange.backend {
            if let failure { pool.recordFailure(failure, backend: backend, of: exchange.requestMark) }
            if !mayBeAskedAgain { exchange.tried.insert(backend) }
        }
        self.goBack(exchange)
        self.waitAlone(exchange, pool, now: now)
        return true
    }

    /// Records a failure and drops the earlier attempt if `upstream` belongs to it.
    ///
    /// Returns whether it did.
    static func lose(
        _ upstream: UpstreamHandler,
        of exchange: Exchange,
        after failure: BackendFailure,
        now: UInt64
    ) -> Bool {
        guard let extras = exchange.extras, extras.earlier?.connection === upstream, let pool = exchange.pool else {
            return false
        }
        pool.recordFailure(failure, backend: upstream.backend, of: exchange.requestMark)
        self.end(of: exchange)
        self.waitAlone(exchange, pool, now: now)
        return true
    }

    /// Cancels the earlier attempt, if any, and closes its connection.
    static func end(of exchange: Exchange) {
        guard let extras = exchange.extras, let earlier = extras.earlier.take() else { return }
        earlier.abandon()
    }

    /// Returns whether the earlier attempt is within the response timeout, and cancels it if not.
    private static func isInTime(_ extras: ExchangeExtras, of exchange: Exchange, pool: LoopPool, now: UInt64) -> Bool {
        guard let sent = extras.earlier?.sent, let backend = extras.earlier?.backend,
            now &- sent >= RetryHandler.responseTimeout(for: exchange, pool)
        else { return true }
        self.end(of: exchange)
        pool.recordFailure(.late, backend: backend, of: exchange.requestMark)
        return false
    }

    /// Makes the earlier attempt the only one.
    private static func goBack(_ exchange: Exchange) {
        guard let extras = exchange.extras, let earlier = extras.earlier.take() else { return }
        exchange.leaveBackends()
        exchange.backend = earlier.backend
        exchange.record.sent = earlier.sent
        exchange.attempt = consume earlier
        exchange.machine.returned()
    }

    /// Sets the deadline of the remaining attempt, which gets no more time than without hedging.
    private static func waitAlone(_ exchange: Exchange, _ pool: LoopPool, now: UInt64) {
        // An attempt that is still connecting has its own deadline.
        guard case .attached = exchange.machine.upstream else { return }
        let whole = RetryHandler.responseTimeout(for: exchange, pool)
        let limit = RetryHandler.answerTimeout(for: exchange, pool)
        let waited = min(now &- exchange.record.sent, whole)
        let time = waited < limit ? limit - waited : min(limit, whole - waited)
        exchange.connection.arm(.exchange, now: now, after: time)
    }
}
