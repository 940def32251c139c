import EventLoops
import Routing

/// A filter's decision about a request that is ready for its pool.
enum DispatchResult {
    case forward
    /// The filter has called ``FilterContext/suspendDispatch()``.
    case suspended
    case supply(SuppliedResponse)
}

/// A request that a filter holds back from its pool, without a timeout or a backend's slot.
final class SuspendedDispatch {
    private let exchange: Exchange

    init(_ exchange: Exchange) {
        self.exchange = exchange
        exchange.ensureExtras().suspendedDispatch = self
        exchange.worker.timers.clearDeadline(exchange.connection)
        if let timer = exchange.extras?.requestTimer { exchange.worker.timers.clearDeadline(timer) }
    }

    /// Asks the filters again, unless the request has ended; to be called from a new event loop task.
    func resume() {
        let (exchange, now): (Exchange, UInt64) = (self.exchange, self.exchange.worker.now)
        guard exchange.extras?.suspendedDispatch === self, let pool = exchange.pool?.current else { return }
        exchange.extras?.suspendedDispatch = nil
        // The wait must not fail a request that the backend would have served in time.
        if let timeout = exchange.routeSettings?.requestTimeout, let timer = exchange.extras?.requestTimer {
            exchange.worker.timers.setDeadline(timer, now: now, after: timeout)
        }
        exchange.changePool(to: pool)
        exchange.dispatch(to: pool, now: now)
    }
}
