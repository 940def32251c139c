import ApusConfiguration
import Base

/// Tells a backend that is down and silent from one that misses its checks while it works through its queue.
///
/// Resending the requests of a busy backend doubles their cost, which makes the next backend miss its checks.
extension PoolSupervisor {
    /// How long a busy backend may send this node nothing, because it serves the other nodes in between.
    private static let busyGap: Duration = .seconds(5)

    /// The backends that keep their pending requests although they are down.
    var respondingBackends: Set<Int> { Set(self.backends.indices.filter { self.backends[$0].silentAt != nil }) }

    /// Updates when each backend that is down will count as silent, and returns whether one now does.
    @discardableResult
    func updateSilence(now: Duration) -> Bool {
        var hasFallenSilent: Bool = false
        for index in self.backends.indices {
            let deadline: Duration? = self.silenceDeadline(ofBackend: index).flatMap { $0 > now ? $0 : nil }
            if deadline == nil, self.backends[index].silentAt != nil { hasFallenSilent = true }
            self.backends[index].silentAt = deadline
        }
        return hasFallenSilent
    }

    private func silenceDeadline(ofBackend index: Int) -> Duration? {
        guard self.backends[index].isDown, self.backends[index].respondedAt > 0, !self.policy.alwaysLeavesDownBackends,
            let check = self.sharedPool.configuration.healthCheck
        else { return nil }
        // A frozen backend has been silent for all the timeouts that marked it down, so its requests do not wait.
        let timeouts: Duration = check.timeout * check.unhealthyThreshold
        let limit: Duration =
            self.backends[index].didFailCheckQuickly ? check.interval : max(check.interval, Self.busyGap)
        return .nanoseconds(self.backends[index].respondedAt) + min(timeouts, limit)
    }
}
