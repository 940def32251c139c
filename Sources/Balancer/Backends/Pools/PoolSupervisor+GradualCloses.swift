import ApusConfiguration
import Base

/// Starts and cancels the gradual closing of the connections to drained and removed backends.
extension PoolSupervisor {
    struct CloserKey: Hashable {
        let backend: ObjectIdentifier
        let kind: LongLivedKind
        /// In Unix time for a drained backend, and in monotonic time for a removed one.
        let period: GradualClose
    }

    /// Runs one closer for each deadline that lies ahead, and cancels the others.
    func updateClosers(now: Duration) {
        let pool: Pool = self.sharedPool.configuration
        // The writers of a `single_active` pool must move together.
        guard let drainTime = pool.drainDeadline, self.activeGate == nil else { return }
        var obsolete: [CloserKey: Task<Void, Never>] = self.closers
        func run(_ kind: LongLivedKind, of backend: SharedBackendState, until deadline: Duration, now: Duration) {
            let key: CloserKey = CloserKey(
                backend: ObjectIdentifier(backend),
                kind: kind,
                period: GradualClose(deadline: deadline, drainTime: drainTime)
            )
            guard deadline > now, obsolete.removeValue(forKey: key) == nil else { return }
            let fromNow: GradualClose = GradualClose(deadline: deadline - now, drainTime: drainTime)
            self.closers[key] = self.loopCallbacks.closeGradually(kind, backend, fromNow)
        }

        let wall: Duration = .milliseconds(WallClock.unixMilliseconds)
        for index in self.backends.indices where !self.backends[index].isUsable {
            let backend: SupervisedBackend = self.backends[index]
            if let deadline = backend.streamDeadline(of: pool) {
                run(.tcpStream, of: backend.sharedState, until: .milliseconds(deadline), now: wall)
            }
            if let deadline = backend.tunnelDeadline(of: pool) {
                run(.webSocket, of: backend.sharedState, until: .milliseconds(deadline), now: wall)
            }
        }
        for removed in self.removedBackends {
            guard let deadline = removed.drainDeadline else { continue }
            run(.tcpStream, of: removed.sharedState, until: deadline, now: now)
            if pool.drainsTunnels, !removed.isRenamed {
                run(.webSocket, of: removed.sharedState, until: deadline, now: now)
            }
        }

        for key in obsolete.keys { self.closers.removeValue(forKey: key)?.cancel() }
    }
}
