import EventLoops
import Routing

/// Enforces a route's `timeouts.request` or `timeouts.attempt`, regardless of the progress of the exchange.
final class RequestTimer: TimerWheelEntry {
    /// The exchange being timed.
    ///
    /// It cancels the timer when it ends, so the unowned reference stays valid.
    private unowned(unsafe) let exchange: Exchange

    private init(for exchange: Exchange) {
        self.exchange = exchange
        super.init()
    }

    /// Starts the timer; `timeout` is in nanoseconds from the arrival of the request head.
    static func start(for exchange: Exchange, timeout: UInt64) {
        let timer = exchange.extras?.requestTimer ?? RequestTimer(for: exchange)
        exchange.ensureExtras().requestTimer = timer
        // A delay does not count, or a client could use it to make a healthy backend time out.
        exchange.worker.timers.setDeadline(
            timer,
            now: exchange.stats.startedAt &+ exchange.ensureExtras().delay,
            after: timeout
        )
    }

    /// Starts the timer for the attempt that is about to send the request; `timeout` is in nanoseconds.
    static func startAttemptTimer(for exchange: Exchange, timeout: UInt64, now: UInt64) {
        let timer = exchange.extras?.attemptTimer ?? RequestTimer(for: exchange)
        exchange.ensureExtras().attemptTimer = timer
        exchange.worker.timers.setDeadline(timer, now: now, after: timeout)
    }

    override func deadlineReached(now: UInt64) {
        let (exchange, state) = (self.exchange, self.exchange.stateMachine)
        guard !state.isTunnel, exchange.extras?.isFinishingUpload != true else { return }
        if self === exchange.extras?.attemptTimer {
            // Ignore the per-attempt timeout if no attempt is in flight. The next attempt restarts the timer.
            guard case .attached = state.upstream else { return }
        }
        exchange.recordTimeout(self === exchange.extras?.attemptTimer ? "timeouts.attempt" : "timeouts.request")
        // Count the timeout against the backend only if it has the whole request and has not responded. Otherwise a
        // slow client may be the cause.
        if state.request == .complete, state.response == .pending {
            let step: BackendFailover.Step = BackendFailover.backendFailed(exchange, .responseTimeout)
            if !exchange.finishUploadInBackground(now: now) { exchange.perform(step, now: now) }
        } else {
            exchange.fail(state.response == .pending ? .responseTimeout : .responseStalled, now: now)
        }
    }
}
