package import ApusConfiguration
import Balancing
import Base
import EventLoops
import Gossip
import Health

/// The handling of sticky sessions and TCP streams on a backend that accepts no new traffic.
///
/// `wall` is Unix time in milliseconds, the clock used for override timestamps.
extension SupervisedBackend {
    /// Whether sticky sessions may continue: the backend awaits its first check, or is healthy and has weight 0 or is
    /// draining within the deadline.
    func mayKeepStickySessions(of pool: Pool, policy: PoolPolicy, unixMilliseconds: UInt64) -> Bool {
        if self.isRechecking { return self.keepsStickySessions }
        let isDrained: Bool = self.state == .draining && !self.isUsable
        guard let sticky = pool.stickySessions, isDrained || self.weight == 0 || self.awaitsFirstCheck
        else { return false }
        guard policy.keepsDrainingSessions else { return false }
        return self.isUsableUnlessDrained
            && self.drainEndUnixMilliseconds(timeout: sticky.drainDeadline).map { unixMilliseconds < $0 } ?? true
    }

    private var isUsableUnlessDrained: Bool {
        var condition = self.healthInputs
        condition.isDraining = false
        if self.awaitsFirstCheck { condition.healthCheckState = .up }
        return condition.isUsable
    }

    var awaitsFirstCheck: Bool { self.healthState?.state == .unchecked && self.healthState?.isRechecking == false }

    /// Whether TCP streams must close, because the backend is replaced, is down and the pool closes them, or is past
    /// its drain deadline.
    ///
    /// A down backend that is used in panic mode keeps its streams and gets new ones.
    func mustCloseTCPStreams(of pool: Pool, unixMilliseconds: UInt64) -> Bool {
        guard !self.isUsable else { return false }
        if self.isReplaced || self.isDown && pool.onBackendDown == .close { return true }
        // Clients with a remembered key would reconnect to the same backend.
        if self.keepsStickySessions, pool.stickySessions?.table != nil { return false }
        return self.streamDeadline(of: pool).map { $0 <= unixMilliseconds } ?? false
    }

    /// The drain deadline, at which remaining sticky sessions and TCP streams are closed; nil if there is none.
    func sessionDrainDeadline(of pool: Pool) -> UInt64? {
        self.keepsStickySessions
            ? self.drainEndUnixMilliseconds(timeout: pool.stickySessions?.drainDeadline) : self.streamDeadline(of: pool)
    }

    /// The time by which the drain closes TCP streams, or nil if it does not.
    func streamDeadline(of pool: Pool) -> UInt64? {
        self.closeDeadline(
            of: pool,
            after: pool.stickySessions?.table == nil ? nil : pool.stickySessions?.drainDeadline
        )
    }

    /// The time by which the drain closes tunnels, or nil if it does not.
    package func tunnelDeadline(of pool: Pool) -> UInt64? {
        pool.drainsTunnels ? self.closeDeadline(of: pool, after: pool.stickySessions?.drainDeadline) : nil
    }

    /// Returns the drain deadline, postponed until the gradual close can begin after the sticky sessions' deadline.
    ///
    /// Their clients would otherwise reconnect to the same backend.
    private func closeDeadline(of pool: Pool, after stickyTime: Duration?) -> UInt64? {
        guard let drainTime = pool.drainDeadline else { return nil }
        guard let stickyTime, pool.singleActive == nil, self.isUsableUnlessDrained else {
            return self.drainEndUnixMilliseconds(timeout: drainTime)
        }
        let period: GradualClose = GradualClose(deadline: drainTime, drainTime: drainTime)
        return self.drainEndUnixMilliseconds(timeout: max(period.start, stickyTime) + period.length)
    }

    /// Returns the start of the operator's or the backend's own drain, whichever is earlier, plus `deadline`.
    ///
    /// The result is in Unix milliseconds, or nil without a drain or deadline.
    fileprivate func drainEndUnixMilliseconds(timeout deadline: Duration?) -> UInt64? {
        guard let deadline, let start = self.drainStartMilliseconds ?? self.selfDrainStartMilliseconds else {
            return nil
        }
        return min(start, self.selfDrainStartMilliseconds ?? start) &+ deadline.nanoseconds / 1_000_000
    }
}

extension PoolSupervisor {
    /// How often tunnels are closed again after the deadline, since an upgrade may have been in progress.
    static let tunnelSweepInterval: Duration = .milliseconds(500)

    /// The drained and removed backends that are past the deadline for tunnels, and still have something in flight.
    var backendsPastTunnelDeadline: [SharedBackendState] {
        guard self.sharedPool.configuration.drainsTunnels else { return [] }
        let (pool, wall): (Pool, UInt64) = (self.sharedPool.configuration, WallClock.unixMilliseconds)
        let drained: [SharedBackendState] = self.backends.filter { $0.tunnelDeadline(of: pool) ?? .max <= wall }.map(
            \.sharedState
        )
        let removed: [SharedBackendState] = self.removedBackends.filter { $0.areStreamsClosed && !$0.isRenamed }.map(
            \.sharedState
        )
        return (drained + removed).filter { $0.load.inFlight > 0 }
    }

    /// Returns the monotonic time of the next backend drain deadline, or nil if there is none.
    func nextDrainDeadline(now: Duration) -> Duration? {
        let pool: Pool = self.sharedPool.configuration
        guard pool.stickySessions != nil || pool.drainDeadline != nil else { return nil }
        let wall = WallClock.unixMilliseconds
        var ends: [UInt64] = []
        for index in self.backends.indices where self.backends[index].drainEndUnixMilliseconds(timeout: .zero) != nil {
            let backend: SupervisedBackend = self.backends[index]
            let sticky: UInt64? = backend.drainEndUnixMilliseconds(timeout: pool.stickySessions?.drainDeadline)
            ends += [sticky, backend.streamDeadline(of: pool), backend.tunnelDeadline(of: pool)].compactMap(\.self)
        }
        return ends.filter { $0 > wall }.min().map { now + .milliseconds(Int64(clamping: $0 - wall)) }
    }

    /// Whether a drain deadline has passed since the current snapshot.
    var hasDrainDeadlinePassed: Bool {
        let (pool, wall) = (self.sharedPool.configuration, WallClock.unixMilliseconds)
        guard pool.stickySessions != nil || pool.drainDeadline != nil else { return false }
        return self.backends.contains { backend in
            backend.keepsStickySessions
                != backend.mayKeepStickySessions(of: pool, policy: self.policy, unixMilliseconds: wall)
                || backend.shouldCloseTCPStreams != backend.mustCloseTCPStreams(of: pool, unixMilliseconds: wall)
        }
    }
}
