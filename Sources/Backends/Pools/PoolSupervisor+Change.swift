package import ApusConfiguration
import Balancing
import Health

/// A backend that was removed from its pool but still has requests or TCP streams.
package struct RemovedBackend: Sendable {
    /// The backend's last configuration.
    package let configured: Pool.Backend
    package let shared: SharedBackend
    let since: Duration
    /// When the remaining TCP streams are closed, or nil to let them finish.
    let end: Duration?
    var isEnded = false
}

/// Changes to the backends of a running pool.
///
/// Remaining backends keep their state, check schedule and connections. A removed backend finishes its requests and
/// gets no new ones. It is no longer checked, since a stopping server fails health checks long before it finishes its
/// requests.
extension PoolSupervisor {
    /// How long an event loop may still send traffic to a backend after its removal.
    private static let publishingTime = Duration.seconds(1)

    /// Replaces the pool's backends.
    ///
    /// `overrides` returns the operator overrides for the new list, or nil if there are none.
    func change(to backends: [Pool.Backend], decisions: (PoolBackendList) -> [BackendOverrides]?) {
        let before = self.roster
        let now = self.now()
        let roster = self.shared.change(to: backends, leaving: self.leaving.map(\.shared))
        let gone = roster.gone(from: before)
        self.keepLeaving(gone, of: before, present: roster, now: now)
        // Backends discovered before startup do not count as newly added.
        self.setRoster(roster, gone: gone, joinedAt: self.isRunning ? now : nil)
        _ = self.note(decisions(roster))
        for (index, former) in roster.formerIndices.enumerated() {
            if let former, before.configured[former].resolved == backends[index].resolved { continue }
            let backend = roster.backends[index]
            if backend.setAddresses(of: backends[index]) { self.loops.moved(backend) }
        }
        let new = roster.formerIndices.indices.filter { roster.formerIndices[$0] == nil }
        self.assignChecks(of: new)
        self.update()
        self.shareLimit()
        // With no backend up, check at once instead of spreading the first checks over a second.
        if !self.isAnyUp {
            for index in new { self.backends[index].checker?.checkNow() }
        }
    }

    // MARK: Removed backends

    /// Tracks newly removed backends, and forgets those that are idle or were added again.
    private func keepLeaving(_ gone: [Int], of before: PoolBackendList, present: PoolBackendList, now: Duration) {
        self.leaving.removeAll { leaving in
            present.index(of: leaving.shared) != nil
                || leaving.shared.load.inFlight == 0 && now - leaving.since >= Self.publishingTime
        }
        let end = self.shared.pool.drainDeadline.map { now + $0 }
        for index in gone {
            let (configured, shared) = (before.configured[index], before.backends[index])
            self.leaving.append(RemovedBackend(configured: configured, shared: shared, since: now, end: end))
        }
    }

    /// The earliest pending drain deadline of a removed backend, if any.
    var nextLeavingEnd: Duration? { self.leaving.lazy.filter { !$0.isEnded }.compactMap(\.end).min() }

    /// Closes the TCP streams of removed backends whose drain deadline has passed.
    func endLeavingStreams(now: Duration) {
        for index in self.leaving.indices {
            guard !self.leaving[index].isEnded, let end = self.leaving[index].end, end <= now else { continue }
            self.leaving[index].isEnded = true
            self.loops.endStreams(self.leaving[index].shared)
        }
    }
}
