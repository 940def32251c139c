import Backends
import Routing
import Statistics

extension RequestDryRunReport {
    /// Records timeouts that are given in nanoseconds, and omits those that are not set.
    mutating func setTimeouts(_ nanoseconds: [String: UInt64?]) {
        self.timeouts = nanoseconds.compactMapValues { $0.map { Double($0) / 1e9 } }
    }

    /// Records the timeouts that result from a request's listener, route and pool.
    mutating func setTimeouts(of exchange: Exchange, in pool: PerLoopPoolState) {
        let route: RouteSettings? = exchange.routeSettings
        self.setTimeouts([
            "queue.timeout": pool.settings.queueTimeout,
            "retries.per_try_timeout": RetryHandler.policy(for: exchange, pool)?.perTryTimeout,
            "timeouts.head": exchange.snapshot.settings.limitsAndTimeouts.requestHeadTimeout,
            "timeouts.body": exchange.bodyReadTimeout,
            "timeouts.connect": pool.settings.connectTimeout,
            "timeouts.response": RetryHandler.responseTimeout(for: exchange, pool),
            "timeouts.idle": exchange.idleTimeout(in: pool),
            "timeouts.tunnel": exchange.tunnelTimeout(in: pool),
            "timeouts.request": route?.requestTimeout,
            "timeouts.attempt": route?.attemptTimeout,
        ])
    }
}
