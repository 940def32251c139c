import ApusConfiguration
import Base
import EventLoops
import Gossip
import Health

/// The handling of sticky sessions and TCP streams on a backend that accepts no new traffic.
///
/// `wall` is Unix time in milliseconds, the clock used for override timestamps.
extension SupervisedBackend {
    /// Whether sticky sessions may continue: the backend is healthy, and has weight 0 or is draining within the
    /// deadline.
    func mayKeepStickySessions(of pool: Pool, wall: UInt64) -> Bool {
        guard let sticky = pool.sticky, self.overrides.isDraining || self.weight == 0 else { return false }
        var condition = self.condition
        condition.isDraining = false
        return condition.isUsable && self.drainEnd(after: sticky.drainDeadline).map { wall < $0 } ?? true
    }

    /// Whether TCP streams must close, because the backend is down and the pool closes them, or the drain deadline
    /// passed.
    ///
    /// A down backend that is used in panic mode keeps its streams and gets new ones.
    func mustCloseTCPStreams(of pool: Pool, wall: UInt64) -> Bool {
        guard !self.isUsable else { return false }
        if self.isDown, pool.onDown == .close { return true }
        return self.drainEnd(after: pool.drainDeadline).map { $0 <= wall } ?? false
    }

    /// The drain deadline, at which remaining sticky sessions and TCP streams are closed; nil if there is none.
    func sessionDrainDeadline(of pool: Pool) -> UInt64? {
        self.drainEnd(after: pool.sticky?.drainDeadline ?? pool.drainDeadline)
    }

    /// The time at which the drain deadline expires, if any.
    fileprivate func drainEnd(after deadline: Duration?) -> UInt64? {
        guard let deadline, self.overrides.isDraining, let drain = self.overrides.drain else { return nil }
        return drain.time.milliseconds &+ deadline.nanoseconds / 1_000_000
    }
}

extension PoolSupervisor {
    /// When the next deadline of a drain passes, by the monotonic clock; nil for never.
    func nextDrainDeadline(now: Duration) -> Duration? {
        let deadlines = [self.shared.pool.sticky?.drainDeadline, self.shared.pool.drainDeadline].compactMap { $0 }
        guard !deadlines.isEmpty else { return nil }
        let wall = WallClock.milliseconds
        let ends = deadlines.flatMap { deadline in self.backends.compactMap { $0.drainEnd(after: deadline) } }
        return ends.filter { $0 > wall }.min().map { now + .milliseconds(Int64(clamping: $0 - wall)) }
    }

    /// Whether a drain deadline has passed since the current snapshot.
    var hasDrainDeadlinePassed: Bool {
        let (pool, wall) = (self.shared.pool, WallClock.milliseconds)
        guard pool.sticky != nil || pool.drainDeadline != nil else { return false }
        return self.backends.contains { backend in
            backend.keepsStickySessions != backend.mayKeepStickySessions(of: pool, wall: wall)
                || backend.shouldCloseTCPStreams != backend.mustCloseTCPStreams(of: pool, wall: wall)
        }
    }
}
