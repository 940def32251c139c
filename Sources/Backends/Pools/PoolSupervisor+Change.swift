package import ApusConfiguration
import Balancing
import Health

/// A backend that has left its pool, and still has requests or streams.
package struct LeavingBackend: Sendable {
    /// As the pool had it last.
    package let configured: Pool.Backend
    /// What event loops share of it.
    package let shared: BackendShared
    let since: Duration
    /// When the streams that it still has are ended; nil when they end by themselves.
    let end: Duration?
    var isEnded = false
}

/// Other backends for a pool that is in use.
///
/// All that is known of backends that stay is kept, their checks go on in their rhythm, and event loops keep their connections.
/// One that leaves gets nothing new and finishes what it has; nobody checks it any more, since a server that is being stopped
/// fails its checks long before it has finished its work.
extension PoolSupervisor {
    /// How long an event loop may take to learn that a backend has left: until then it may send work there.
    private static let publishingTime = Duration.seconds(1)

    /// The pool has these backends from now on.
    ///
    /// `decisions`: What operators decided about the backends of a list; nil for nothing.
    func change(to backends: [Pool.Backend], decisions: (PoolRoster) -> [BackendOverrides]?) {
        let before = self.roster
        let now = self.now()
        let roster = self.shared.change(to: backends, leaving: self.leaving.map(\.shared))
        let gone = roster.gone(from: before)
        self.keepLeaving(gone, of: before, present: roster, now: now)
        // Backends that are found before the node starts count as having been there all the time.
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
        // Otherwise first checks are spread over a second.
        if !self.isAnyUp {
            for index in new { self.backends[index].checker?.checkNow() }
        }
    }

    // MARK: Those that leave

    /// Remembers backends that leave, and forgets those that have no work any more or have come back.
    private func keepLeaving(_ gone: [Int], of before: PoolRoster, present: PoolRoster, now: Duration) {
        self.leaving.removeAll { leaving in
            present.index(of: leaving.shared) != nil
                || leaving.shared.load.inFlight == 0 && now - leaving.since >= Self.publishingTime
        }
        let end = self.shared.pool.drainDeadline.map { now + $0 }
        for index in gone {
            let (configured, shared) = (before.configured[index], before.backends[index])
            self.leaving.append(LeavingBackend(configured: configured, shared: shared, since: now, end: end))
        }
    }

    /// When streams are next to be ended at a backend that has left; nil for never.
    var nextLeavingEnd: Duration? { self.leaving.lazy.filter { !$0.isEnded }.compactMap(\.end).min() }

    /// Ends the streams of backends that left as long ago as the pool lets a drain last.
    func endLeavingStreams(now: Duration) {
        for index in self.leaving.indices {
            guard !self.leaving[index].isEnded, let end = self.leaving[index].end, end <= now else { continue }
            self.leaving[index].isEnded = true
            self.loops.endStreams(self.leaving[index].shared)
        }
    }
}
