import Backends
import Synchronization

/// Keeps requests off connections that the backend is about to close for an idle timeout that it does not announce.
extension PerLoopPoolState {
    /// Returns true if a connection that was taken from the idle list must not be used, and then disposes of it.
    @inline(__always)
    func setAsideIfExpiring(_ upstream: UpstreamConnection, now: UInt64) -> Bool {
        now >= upstream.lastExchangeEndedAt &+ LearnedIdleTimeouts.minIdleTime && self.setAside(upstream, now: now)
    }

    @inline(never)
    private func setAside(_ upstream: UpstreamConnection, now: UInt64) -> Bool {
        guard let time = upstream.idleTime(at: now),
            let end = upstream.backend.shared.connections.idleTimeouts.withLock({
                $0.recordOpen(after: time)
                return $0.expectedClose(after: time)
            })
        else { return false }
        if self.hasConnectionLimits, self.spareConnections(at: upstream.backend) <= 0 {
            upstream.close()
        } else {
            // The connection stays open to show whether the timeout still applies.
            self.keepIdleConnection(upstream, now: upstream.lastExchangeEndedAt, atMost: end)
        }
        return true
    }
}

extension UpstreamConnection {
    /// The nanoseconds since the last response; nil before the first, when servers apply another timeout.
    fileprivate func idleTime(at now: UInt64) -> UInt64? {
        self.announcedTimeout != nil && now > self.lastExchangeEndedAt ? now - self.lastExchangeEndedAt : nil
    }

    /// Records that the backend closed the connection, which was idle until `time`.
    func recordIdleClose(at time: UInt64) {
        guard let idle = self.idleTime(at: time) else { return }
        self.backend.shared.connections.idleTimeouts.withLock { $0.recordClose(after: idle) }
    }

    /// Records that the backend has left the idle connection open until `time`.
    func recordIdleExpiry(at time: UInt64) {
        guard let idle = self.idleTime(at: time) else { return }
        self.backend.shared.connections.idleTimeouts.withLock { $0.recordOpen(after: idle) }
    }
}
