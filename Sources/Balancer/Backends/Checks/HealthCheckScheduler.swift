import ApusConfiguration
import EventLoops
import NIOCore

/// Holds the deadlines of all health checks on a node and limits how many start at once.
///
/// Thousands of checks can be due together: at startup, after a reload or after a process stall. They are spread over
/// several event loop iterations, so that responses, admin requests and readiness probes are handled in between.
///
/// Confined to the control event loop.
final class HealthCheckScheduler: TimerWheelEntry, @unchecked Sendable {
    /// Nanoseconds per event loop iteration that may be spent starting checks.
    private static let iterationBudgetNanoseconds: UInt64 = 6_000_000
    /// A timer that fires more than this many nanoseconds late means that the Apus process was stalled.
    private static let stallThresholdNanoseconds: UInt64 = 100_000_000
    /// Nanoseconds between batches of checks.
    ///
    /// A check started alone needs more than twice the CPU time of a batched one.
    private static let batchIntervalNanoseconds: UInt64 = 40_000_000
    /// Checks with a shorter delay than this are not batched.
    private static let minBatchedDelay = Duration.seconds(1)

    let timers: TimerWheel
    let sockets: HealthCheckSockets
    /// The number of process stalls detected.
    ///
    /// A check that times out during a stall says nothing about its backend.
    private(set) var processStallCount = 0
    private var queuedCheckers = CircularBuffer<HealthChecker>()
    /// When the first check of the current event loop iteration started, if any has.
    private var iterationStartedAt: UInt64?
    private let eventLoop: any EventLoop
    /// Retains the scheduler while checks are queued, because the timer wheel does not.
    private var retainedSelf: HealthCheckScheduler?

    /// The number of health checks that are due but have not started.
    var queuedCheckCount: Int { self.queuedCheckers.count }

    init(eventLoop: any EventLoop) {
        self.eventLoop = eventLoop
        self.timers = TimerWheel(eventLoop: eventLoop)
        self.sockets = HealthCheckSockets(eventLoop: eventLoop)
    }

    /// Returns the time to add to `delay` so that a health check starts together with the next batch of checks.
    static func extraDelayUntilNextBatch(after delay: Duration, now: UInt64) -> Duration {
        guard delay >= self.minBatchedDelay else { return .zero }
        return .nanoseconds(
            Int64(self.batchIntervalNanoseconds - (now &+ delay.nanoseconds) % self.batchIntervalNanoseconds)
        )
    }

    /// Starts a check now, or queues it behind the checks already waiting.
    func startOrQueueCheck(_ checker: HealthChecker) {
        if self.queuedCheckers.isEmpty, self.hasTimeLeftInLoopIteration { return checker.startQueuedCheck() }
        self.queuedCheckers.append(checker)
        if self.retainedSelf == nil { self.scheduleNextBatch() }
    }

    /// Counts a stall if a timer fired much later than `timerDeadline`.
    func detectProcessStall(timerDeadline: UInt64, now: UInt64) {
        if now > timerDeadline &+ Self.stallThresholdNanoseconds { self.processStallCount += 1 }
    }

    override func deadlineReached(now: UInt64) {
        // Start at least one health check, even if this event loop iteration has used up its time budget.
        repeat {
            self.queuedCheckers.popFirst()?.startQueuedCheck()
        } while !self.queuedCheckers.isEmpty && self.hasTimeLeftInLoopIteration
        if self.queuedCheckers.isEmpty { self.retainedSelf = nil } else { self.scheduleNextBatch() }
    }

    private func scheduleNextBatch() {
        self.retainedSelf = self
        self.timers.setDeadline(self, now: NIODeadline.now().uptimeNanoseconds, after: 0)
    }

    /// Whether more checks may start in this event loop iteration.
    private var hasTimeLeftInLoopIteration: Bool {
        let now = NIODeadline.now().uptimeNanoseconds
        if let iterationStartedAt = self.iterationStartedAt {
            return now &- iterationStartedAt < Self.iterationBudgetNanoseconds
        }
        self.iterationStartedAt = now
        let pace = NIOLoopBound(self, eventLoop: self.eventLoop)
        self.eventLoop.execute { pace.value.iterationStartedAt = nil }
        return true
    }
}
