package import ApusConfiguration
import Balancing
import Health

/// A backend that was removed from its pool but still has requests or TCP streams.
package struct RemovedBackend: Sendable {
    /// The backend's last configuration.
    package let configuration: Pool.Backend
    package let sharedState: SharedBackendState
    let removedAt: Duration
    /// When the remaining TCP streams are closed, or nil to let them finish.
    let drainDeadline: Duration?
    var areStreamsClosed = false
    /// Whether another backend has taken over the server and its in-flight count.
    package var isRenamed: Bool = false
}

/// Changes to the backends of a running pool.
///
/// Remaining backends keep their state, check schedule and connections. A removed backend finishes its requests and
/// gets no new ones. It is no longer checked, since a stopping server fails health checks long before it finishes its
/// requests.
extension PoolSupervisor {
    /// The time allowed for a backend's removal to reach all event loops, which may send it traffic until then.
    private static let removalPropagationDelay = Duration.seconds(1)

    /// Replaces the pool's backends.
    ///
    /// `overrides` returns the operator overrides for the new list, or nil if there are none.
    func replaceBackends(with backends: [Pool.Backend], overrides: (PoolBackendList) -> [BackendOverrides]?) {
        let before = self.backendList
        let now = self.now()
        let backendList = self.sharedPool.replaceBackends(
            with: backends,
            removedBackends: self.removedBackends
        )
        let gone = backendList.removedIndices(from: before)
        self.trackRemovedBackends(at: gone, in: before, newList: backendList, now: now)
        // Backends discovered before startup do not count as newly added.
        self.setBackendList(backendList, removedIndices: gone, joinedAt: self.isRunning ? now : nil)
        _ = self.storeOverrides(overrides(backendList))
        for (index, former) in backendList.indicesInPreviousList.enumerated() {
            if let former, before.configuredBackends[former].resolvedAddresses == backends[index].resolvedAddresses {
                continue
            }
            let backend = backendList.backends[index]
            if backend.setAddresses(of: backends[index]) { self.loopCallbacks.onAddressesChanged(backend) }
        }
        let new = backendList.indicesInPreviousList.indices.filter { backendList.indicesInPreviousList[$0] == nil }
        self.assignHealthChecks(ofBackends: new)
        self.restartRetargetedChecks()
        self.publishSnapshot()
        self.updateConnectionLimitShare()
        // With no backend up, check at once instead of spreading the first checks over a second.
        if !self.isAnyBackendUp {
            for index in new { self.backends[index].checker?.checkNow() }
        }
    }

    // MARK: Removed backends

    /// Tracks newly removed backends, and forgets those that are idle or were added again.
    private func trackRemovedBackends(
        at removedIndices: [Int],
        in oldList: PoolBackendList,
        newList: PoolBackendList,
        now: Duration
    ) {
        self.removedBackends.removeAll { leaving in
            newList.index(of: leaving.sharedState) != nil
                || leaving.isRenamed && (leaving.drainDeadline == nil || leaving.areStreamsClosed)
                || leaving.sharedState.load.inFlight == 0 && now - leaving.removedAt >= Self.removalPropagationDelay
        }
        let drainDeadline = self.sharedPool.configuration.drainDeadline.map { now + $0 }
        for index in removedIndices {
            let (configured, shared) = (oldList.configuredBackends[index], oldList.backends[index])
            self.removedBackends.append(
                RemovedBackend(
                    configuration: configured,
                    sharedState: shared,
                    removedAt: now,
                    drainDeadline: drainDeadline
                )
            )
        }
        let added: Set<ObjectIdentifier> = Set(
            zip(newList.backends, newList.indicesInPreviousList).compactMap {
                $1 == nil ? ObjectIdentifier($0.load) : nil
            }
        )
        for index in self.removedBackends.indices
        where added.contains(ObjectIdentifier(self.removedBackends[index].sharedState.load)) {
            self.removedBackends[index].isRenamed = true
        }
    }

    /// The earliest pending drain deadline of a removed backend, if any.
    var nextRemovalDeadline: Duration? {
        self.removedBackends.lazy.filter { !$0.areStreamsClosed }.compactMap(\.drainDeadline).min()
    }

    /// Closes the TCP streams of removed backends whose drain deadline has passed.
    func closeStreamsPastDrainDeadline(now: Duration) {
        for index in self.removedBackends.indices {
            guard !self.removedBackends[index].areStreamsClosed,
                let drainDeadline = self.removedBackends[index].drainDeadline, drainDeadline <= now
            else { continue }
            self.removedBackends[index].areStreamsClosed = true
            // Sessions follow the active server through a rename, and the next switch closes them.
            if self.removedBackends[index].isRenamed, self.activeGate != nil { continue }
            self.loopCallbacks.closeTCPStreams(self.removedBackends[index].sharedState)
        }
    }
}
