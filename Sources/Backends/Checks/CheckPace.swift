import ApusConfiguration
import EventLoops
import NIOCore

/// The deadlines of all health checks of a node, and the pace at which checks begin.
///
/// Thousands of checks can be due at once: at a start, after a reload, or when the process stood still. Only some begin in a turn
/// of the event loop, and the others one after the other in the next ones, so that answers are read, and operators and readiness
/// are served, in between.
///
/// Confined to the control event loop.
final class CheckPace: TimedObject, @unchecked Sendable {
    /// Nanoseconds of a turn of the event loop in which checks may begin.
    private static let share: UInt64 = 6_000_000
    /// Nanoseconds by which a deadline may be missed before checks count as held up by this node.
    private static let lateness: UInt64 = 100_000_000
    /// Nanoseconds between two times at which checks are due: a check that begins alone needs more than twice the CPU time of one
    /// among others.
    private static let step: UInt64 = 40_000_000
    /// The shortest delay of a check for which the time until the next step does not matter.
    private static let shortestDelay = Duration.seconds(1)

    let timers: TimerWheel
    let sockets: CheckSockets
    /// How often this node was found to have stood still: what a check that was under way did not bring in time says nothing of its
    /// backend.
    private(set) var pauses = 0
    private var waiting = CircularBuffer<HealthChecker>()
    /// When the first check began in the present turn of the event loop; nil while none has.
    private var turnBegan: UInt64?
    private let eventLoop: any EventLoop
    /// Itself while checks wait: the wheel does not keep its objects alive.
    private var running: CheckPace?

    /// Checks that are due and have not begun.
    var waitingCount: Int { self.waiting.count }

    init(eventLoop: any EventLoop) {
        self.eventLoop = eventLoop
        self.timers = TimerWheel(eventLoop: eventLoop)
        self.sockets = CheckSockets(eventLoop: eventLoop)
    }

    /// How much later than after this delay a check is to begin, so that it begins together with others.
    static func wait(after delay: Duration, now: UInt64) -> Duration {
        guard delay >= self.shortestDelay else { return .zero }
        return .nanoseconds(Int64(self.step - (now &+ delay.nanoseconds) % self.step))
    }

    /// Begins a check now, or when those have begun that wait already.
    func begin(_ checker: HealthChecker) {
        if self.waiting.isEmpty, self.hasTime { return checker.begin() }
        self.waiting.append(checker)
        if self.running == nil { self.goOnSoon() }
    }

    /// Notes when a deadline was served that was due at `due`.
    func served(due: UInt64, now: UInt64) { if now > due &+ Self.lateness { self.pauses += 1 } }

    override func deadlineReached(now: UInt64) {
        // At least one, however long this turn has been.
        repeat { self.waiting.popFirst()?.begin() } while !self.waiting.isEmpty && self.hasTime
        if self.waiting.isEmpty { self.running = nil } else { self.goOnSoon() }
    }

    private func goOnSoon() {
        self.running = self
        self.timers.set(self, now: NIODeadline.now().uptimeNanoseconds, after: 0)
    }

    /// Whether checks may begin in the present turn.
    private var hasTime: Bool {
        let now = NIODeadline.now().uptimeNanoseconds
        if let turnBegan = self.turnBegan { return now &- turnBegan < Self.share }
        self.turnBegan = now
        let pace = NIOLoopBound(self, eventLoop: self.eventLoop)
        self.eventLoop.execute { pace.value.turnBegan = nil }
        return true
    }
}
