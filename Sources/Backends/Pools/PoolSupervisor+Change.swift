package import ApusConfiguration
import Balancing
import Health

/// A backend that was removed from its pool but still has requests or TCP streams.
package struct RemovedBackend: Sendable {
    /// The backend's last configuration.
    package let configured: Pool.Backend
    package let shared: SharedBackend
    let removedAt: Duration
    /// When the remaining TCP streams are closed, or nil to let them finish.
    let drainDeadline: Duration?
    var areStreamsClosed = false
}

/// Changes to the backends of a running pool.
///
/// Remaining backends keep their state, check schedule and connections. A removed backend finishes its requests and
/// gets no new ones. It is no longer checked, since a stopping server fails health checks long before it finishes its
/// requests.
extension PoolSupervisor {
    /// How long an event loop may still send traffic to a backend after its removal.
    private static let propagationDelay = Duration.seconds(1)

    /// Replaces the pool's backends.
    ///
    /// `overrides` returns the operator overrides for the new list, or nil if there are none.
    func replaceBackends(to backends: [Pool.Backend], overrides: (PoolBackendList) -> [BackendOverrides]?) {
        let before = self.backendList
        let now = self.now()
        let backendList = self.shared.replaceBackends(to: backends, leaving: self.removedBackends.map(\.shared))
        let gone = backendList.removedIndices(from: before)
        self.trackRemovedBackends(gone, of: before, present: backendList, now: now)
        // Backends discovered before startup do not count as newly added.
        self.setBackendList(backendList, gone: gone, joinedAt: self.isRunning ? now : nil)
        _ = self.storeOverrides(overrides(backendList))
        for (index, former) in backendList.previousIndices.enumerated() {
            if let former, before.configured[former].resolved == backends[index].resolved { continue }
            let backend = backendList.backends[index]
            if backend.setAddresses(of: backends[index]) { self.loopCallbacks.addressesChanged(backend) }
        }
        let new = backendList.previousIndices.indices.filter { backendList.previousIndices[$0] == nil }
        self.assignHealthChecks(of: new)
        self.update()
        self.updateConnectionLimitShare()
        // With no backend up, check at once instead of spreading the first checks over a second.
        if !self.isAnyBackendUp {
            for index in new { self.backends[index].checker?.checkNow() }
        }
    }

    // MARK: Removed backends

    /// Tracks newly removed backends, and forgets those that are idle or were added again.
    private func trackRemovedBackends(
        _ gone: [Int],
        of before: PoolBackendList,
        present: PoolBackendList,
        now: Duration
    ) {
        self.removedBackends.removeAll { leaving in
            present.index(of: leaving.shared) != nil
                || leaving.shared.load.inFlight == 0 && now - leaving.removedAt >= Self.propagationDelay
        }
        let drainDeadline = self.shared.pool.drainDeadline.map { now + $0 }
        for index in gone {
            let (configured, shared) = (before.configured[index], before.backends[index])
            self.removedBackends.append(
                RemovedBackend(configured: configured, shared: shared, removedAt: now, drainDeadline: drainDeadline)
            )
        }
    }

    /// The earliest pending drain deadline of a removed backend, if any.
    var nextRemovalDeadline: Duration? {
        self.removedBackends.lazy.filter { !$0.areStreamsClosed }.compactMap(\.drainDeadline).min()
    }

    /// Closes the TCP streams of removed backends whose drain deadline has passed.
    func closeExpiredStreams(now: Duration) {
        for index in self.removedBackends.indices {
            guard !self.removedBackends[index].areStreamsClosed,
                let drainDeadline = self.removedBackends[index].drainDeadline, drainDeadline <= now
            else { continue }
            self.removedBackends[index].areStreamsClosed = true
            self.loopCallbacks.endStreams(self.removedBackends[index].shared)
        }
    }
}
