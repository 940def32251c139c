import ApusConfiguration
import Balancing
import Base
import EventLoops
import Health
import NIOCore

/// The timer for ejections, slow start, drain deadlines and health evaluations.
extension PoolSupervisor {
    /// Schedules the pool's next timer, or first publishes a new snapshot if a backend's slow start has changed.
    func scheduleNextEvent() {
        guard self.isRunning else { return }
        guard !self.hasSlowStartChanged else { return self.publishSnapshot() }
        let (now, slowStart) = (self.now(), self.slowStart)
        self.updateClosers(now: now)
        var next: Duration? = .earlier(self.nextDrainDeadline(now: now), self.nextRemovalDeadline)
        next = .earlier(next, self.queueOverload.endsAt)
        if !self.backendsPastTunnelDeadline.isEmpty { next = .earlier(next, now + Self.tunnelSweepInterval) }
        // Loop by index, since an iterator would copy each large record.
        for index in self.backends.indices {
            next = .earlier(next, self.backends[index].nextTimerDeadline(slowStart, now: now))
        }
        guard let due = next else { return }
        if let timerDeadline = self.timerDeadline, timerDeadline <= due { return }
        self.timer?.cancel()
        self.timerDeadline = due
        let delay = TimeAmount.nanoseconds(Int64(clamping: max(.zero, due - now).nanoseconds))
        let supervisor = NIOLoopBound(self, eventLoop: self.eventLoop)
        self.timer = self.eventLoop.scheduleTask(in: delay) { supervisor.value.timerFired() }
    }

    /// Updates the timer for one backend's next event.
    ///
    /// Scanning all backends after each check would take quadratic time.
    func scheduleNextEvent(forBackend backend: Int) {
        guard self.slowStart == nil, let timerDeadline = self.timerDeadline else { return self.scheduleNextEvent() }
        if let due = self.backends[backend].healthState?.nextEvaluationAt, due < timerDeadline {
            self.scheduleNextEvent()
        }
    }

    private func timerFired() {
        self.timerDeadline = nil
        self.timer = nil
        let now = self.now()
        var isChanged = self.endExpiredEjections(now: now)
        self.closeStreamsPastDrainDeadline(now: now)
        if self.fireHealthStateTimers(now: now) { isChanged = true }
        if self.endQueueOverload(now: now) { isChanged = true }
        if self.updateSilence(now: now) { self.scheduleSnapshotUpdate(isUrgent: false) }
        let isRamping = self.slowStart != nil && self.backends.contains { $0.slowStartBeganAt != nil }
        if isChanged || isRamping || self.hasDrainDeadlinePassed {
            self.publishSnapshot()
        } else {
            self.scheduleNextEvent()
        }
        // This follows the snapshot, so that a sticky client that reconnects gets another backend.
        for backend in self.backendsPastTunnelDeadline { self.loopCallbacks.closeTunnels(backend) }
    }
}
