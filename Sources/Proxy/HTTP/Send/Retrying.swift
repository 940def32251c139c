import Backends
import Balancing
import HTTPWire
import NIOCore
import Routing

/// Retries for the reasons that a pool or a route names: an answer's status, or a long wait for it.
enum Retrying {
    /// The retry settings of the route, or else of the pool; nil where there are none.
    static func plan(for exchange: Exchange, _ pool: LoopPool) -> RetryPlan? {
        exchange.route?.retries ?? pool.settings.retries
    }

    /// How long a backend has for the head of its answer in all, in nanoseconds.
    static func responseTimeout(for exchange: Exchange, _ pool: LoopPool) -> UInt64 {
        exchange.route?.responseTimeout ?? pool.settings.responseTimeout
    }

    /// How long a backend has before the request is retried or fails, in nanoseconds.
    static func answerTimeout(for exchange: Exchange, _ pool: LoopPool) -> UInt64 {
        let whole = self.responseTimeout(for: exchange, pool)
        guard exchange.machine.rules.looksAtAnswers, exchange.machine.canLeave else { return whole }
        return min(whole, self.plan(for: exchange, pool)?.tryTimeout ?? whole)
    }

    /// Acquires a retry from the pool's budget and limit, for a request that a backend may have worked on already; false when
    /// either is used up.
    static func acquire(for exchange: Exchange, pool: LoopPool, now: UInt64) -> Bool {
        guard self.plan(for: exchange, pool) != nil else { return true }
        let extras = exchange.useExtras()
        let slots = pool.shared.retries
        // One slot in the limit lasts for all retries of a request.
        let isHeld = extras.slots.include(slots)
        guard isHeld || slots.hasRoom, pool.retryBudget.take(now: now), isHeld || extras.slots.acquire(from: slots)
        else {
            pool.metrics.retriesRefused &+= 1
            return false
        }
        return true
    }

    /// Releases the slot for retries, since the answer has begun: how long its body takes does not matter there.
    static func release(_ extras: ExchangeExtras, pool: LoopPool) {
        extras.slots.release(pool.shared.retries)
    }

    // MARK: Answers

    /// A slot at another backend for a request whose answer has just been parsed, if its status is a reason to retry; nil when the
    /// client gets this answer.
    static func backend(insteadOfAnswerTo exchange: Exchange, pool: LoopPool, now: UInt64) -> Lease? {
        guard self.plan(for: exchange, pool)?.isReason(status: exchange.parser.response.status) == true else {
            return nil
        }
        return self.otherBackend(for: exchange, pool: pool, now: now)
    }

    /// Leaves the answer whose head was just parsed, since another backend is asked; `rest` is what has arrived of its body.
    static func leaveAnswer(_ rest: ByteBuffer, of exchange: Exchange, pool: LoopPool, now: UInt64) {
        let head = exchange.parser.response
        if let backend = exchange.backend {
            pool.recordOutcome(status: head.status, backend: backend, of: exchange)
            Failover.noteRetry(of: exchange, after: .status(head.status), backend: backend)
        }
        if let attempt = exchange.attempt.take() { attempt.leave(head, rest: rest, now: now) }
        exchange.machine.detached()
    }

    // MARK: Time

    /// An attempt has exceeded its timeout: another backend gets the request, or this one gets the rest of the response timeout.
    ///
    /// Returns nil when the response timeout is over as well.
    static func attemptIsLate(_ exchange: Exchange, now: UInt64) -> Failover.Step? {
        guard exchange.machine.rules.looksAtAnswers, exchange.machine.canLeave, let pool = exchange.pool else {
            return nil
        }
        let whole = self.responseTimeout(for: exchange, pool)
        let waited = now &- exchange.record.sent
        guard waited < whole else { return nil }
        let hedges = self.plan(for: exchange, pool)?.hedges == true
        // Another backend would know neither the session nor the login, and might answer first.
        let hasSession = exchange.session.map { $0.home != nil && $0.home === exchange.backend } ?? false
        let isAtHome = hedges && (hasSession || exchange.upstream?.login != nil)
        if !exchange.hasAnswerBegun, exchange.extras?.isHedged != true, !isAtHome,
            let other = self.otherBackend(for: exchange, pool: pool, now: now)
        {
            if hedges { Hedge.begin(exchange) } else { Failover.leaveBackend(exchange, pool, after: .late) }
            exchange.machine.detached()
            return .send(other, pool)
        }
        exchange.connection.arm(.exchange, now: now, after: whole - waited)
        return .wait
    }

    /// A slot at a backend that was not tried, if the request may be retried and the pool's budget allows it.
    private static func otherBackend(for exchange: Exchange, pool: LoopPool, now: UInt64) -> Lease? {
        let before = exchange.tried
        guard exchange.machine.canLeave, let backend = exchange.backend, exchange.tried.insert(backend) else {
            return nil
        }
        if pool.present.table.hasOther(than: exchange.tried.indices), self.acquire(for: exchange, pool: pool, now: now),
            case .backend(let other) = exchange.acquire(from: pool, now: now)
        {
            return other
        }
        exchange.tried = before
        return nil
    }
}
