import NIOCore

extension Duration {
    /// The monotonic time.
    static var uptime: Duration { .nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds)) }
}

/// Wakes the gossip state machine at the time that it last requested.
///
/// Confined to its event loop.
final class GossipTimer: @unchecked Sendable {
    private let eventLoop: any EventLoop
    private let onExpiry: () -> Void
    /// The time at which the gossip state machine requested its next timer event.
    private var wakeAt: Duration?
    private var timer: (at: Duration, task: Scheduled<Void>)?
    private var isClosed = false

    init(eventLoop: any EventLoop, onExpiry: @escaping () -> Void) {
        (self.eventLoop, self.onExpiry) = (eventLoop, onExpiry)
    }

    /// Cancels the requested wake-up.
    func cancel() { self.wakeAt = nil }

    func wake(at time: Duration) {
        self.wakeAt = time
        self.setTimer()
    }

    /// Schedules the timer for ``wakeAt``.
    ///
    /// A timer that is due earlier is kept, and rescheduled when it fires.
    private func setTimer() {
        guard let wakeAt = self.wakeAt, !self.isClosed else { return }
        if let timer = self.timer {
            if timer.at <= wakeAt { return }
            timer.task.cancel()
        }
        let deadline = NIODeadline.uptimeNanoseconds(0) + TimeAmount(wakeAt)
        let task = self.eventLoop.scheduleTask(deadline: deadline) { self.timerFired() }
        self.timer = (wakeAt, task)
    }

    private func timerFired() {
        self.timer = nil
        guard let wakeAt = self.wakeAt else { return }
        if Duration.uptime >= wakeAt {
            self.wakeAt = nil
            self.onExpiry()
        }
        self.setTimer()
    }

    func close() {
        self.isClosed = true
        self.wakeAt = nil
        self.timer?.task.cancel()
        self.timer = nil
    }
}
