import Backends
import Balancing
import HTTPWire
import NIOCore
import Routing

/// Retries triggered by a response status or a per-try timeout, as configured on the pool or route.
enum RetryHandler {
    /// Returns the route's retry settings, or else the pool's.
    static func policy(for exchange: Exchange, _ pool: LoopPool) -> RetryPolicy? {
        exchange.route?.retries ?? pool.settings.retryPolicy
    }

    /// Returns the total timeout for the response head, in nanoseconds.
    static func responseTimeout(for exchange: Exchange, _ pool: LoopPool) -> UInt64 {
        exchange.route?.responseTimeout ?? pool.settings.responseTimeout
    }

    /// How long a backend has before the request is retried or fails, in nanoseconds.
    static func attemptTimeout(for exchange: Exchange, _ pool: LoopPool) -> UInt64 {
        let whole = self.responseTimeout(for: exchange, pool)
        guard exchange.stateMachine.retryRules.retriesOnStatusOrTimeout, exchange.stateMachine.canFailOver else {
            return whole
        }
        return min(whole, self.policy(for: exchange, pool)?.perTryTimeout ?? whole)
    }

    /// Takes a retry from the pool's budget and concurrency limit, or returns false if either is exhausted.
    ///
    /// This applies to requests that a backend may already have processed.
    static func acquireRetryPermit(for exchange: Exchange, pool: LoopPool, now: UInt64) -> Bool {
        guard self.policy(for: exchange, pool) != nil else { return true }
        let extras = exchange.ensureExtras()
        let slots = pool.shared.retrySlots
        // A request holds a single slot in the retry concurrency limit for all of its retries.
        let isHeld = extras.concurrencySlots.contains(slots)
        guard isHeld || slots.hasFreeSlot, pool.retryBudget.tryConsumeRetry(now: now),
            isHeld || extras.concurrencySlots.acquire(from: slots)
        else {
            pool.metrics.retriesRefused &+= 1
            return false
        }
        return true
    }

    /// Releases the retry slot once the response starts, since the limit does not cover the body.
    static func releaseRetryPermit(_ extras: ExchangeExtras, pool: LoopPool) {
        extras.concurrencySlots.release(pool.shared.retrySlots)
    }

    // MARK: Response status

    /// Leases another backend if the just-parsed status is retriable.
    ///
    /// Returns nil if the response is to be forwarded.
    static func leaseBackend(forStatusRetryOf exchange: Exchange, pool: LoopPool, now: UInt64) -> Lease? {
        guard self.policy(for: exchange, pool)?.isRetriable(status: exchange.parser.response.status) == true else {
            return nil
        }
        return self.leaseUntriedBackend(for: exchange, pool: pool, now: now)
    }

    /// Discards the just-parsed response before a retry.
    ///
    /// `rest` is the part of its body received so far.
    static func discardResponse(_ rest: ByteBuffer, of exchange: Exchange, pool: LoopPool, now: UInt64) {
        let head = exchange.parser.response
        if let backend = exchange.backend {
            pool.recordOutcome(status: head.status, backend: backend, of: exchange)
            Failover.recordRetry(of: exchange, after: .status(head.status), backend: backend)
        }
        if let attempt = exchange.attempt.take() { attempt.discardResponse(head, rest: rest, now: now) }
        exchange.stateMachine.upstreamDetached()
    }

    // MARK: Time

    /// Handles a per-try timeout by retrying, hedging, or waiting out the response timeout.
    ///
    /// Returns nil if the response timeout has also expired.
    static func attemptTimedOut(_ exchange: Exchange, now: UInt64) -> Failover.Step? {
        guard exchange.stateMachine.retryRules.retriesOnStatusOrTimeout, exchange.stateMachine.canFailOver,
            let pool = exchange.pool
        else {
            return nil
        }
        let whole = self.responseTimeout(for: exchange, pool)
        let waited = now &- exchange.record.requestSentAt
        guard waited < whole else { return nil }
        let hedges = self.policy(for: exchange, pool)?.isHedgingEnabled == true
        // Another backend would lack the session or connection authentication, and might respond first.
        let hasSession =
            exchange.stickySession.map { $0.stickyBackend != nil && $0.stickyBackend === exchange.backend } ?? false
        let isPinned = hedges && (hasSession || exchange.upstream?.pinnedTo != nil)
        if !exchange.hasPartialResponse, exchange.extras?.isHedged != true, !isPinned,
            let other = self.leaseUntriedBackend(for: exchange, pool: pool, now: now)
        {
            if hedges { Hedge.begin(exchange) } else { Failover.abandonBackend(exchange, pool, after: .timeout) }
            exchange.stateMachine.upstreamDetached()
            return .send(other, pool)
        }
        exchange.connection.setDeadline(.exchange, now: now, after: whole - waited)
        return .wait
    }

    /// Leases an untried backend if the request is retriable and the budget allows it.
    private static func leaseUntriedBackend(for exchange: Exchange, pool: LoopPool, now: UInt64) -> Lease? {
        let before = exchange.triedBackends
        guard exchange.stateMachine.canFailOver, let backend = exchange.backend, exchange.triedBackends.insert(backend)
        else {
            return nil
        }
        if pool.currentSnapshot.table.hasUntriedBackend(than: exchange.triedBackends.indices),
            self.acquireRetryPermit(for: exchange, pool: pool, now: now),
            case .backend(let other) = exchange.acquire(from: pool, now: now)
        {
            return other
        }
        exchange.triedBackends = before
        return nil
    }
}
