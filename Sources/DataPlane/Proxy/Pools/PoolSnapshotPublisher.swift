import Backends
import NIOCore

/// Delivers each pool's current backend state to the event loops.
///
/// Confined to the control event loop.
final class PoolSnapshotPublisher: @unchecked Sendable {
    private let workers: [Worker]
    /// The pool state updates that will be sent to the event loops when the current batch ends.
    private var pendingSnapshots: [(snapshot: PoolSnapshot, pool: SharedPoolState)] = []
    private var isBatching = false

    init(to workers: [Worker]) {
        self.workers = workers
    }

    /// Sends a pool's current backend state to all event loops.
    func publish(_ snapshot: PoolSnapshot, for pool: SharedPoolState) {
        self.pendingSnapshots.append((snapshot, pool))
        if !self.isBatching { self.sendPendingSnapshots() }
    }

    /// Sends all pool snapshots that `body` publishes in one batch, so that each event loop is woken only once.
    func withBatching(_ body: () -> Void) {
        self.isBatching = true
        body()
        self.isBatching = false
        self.sendPendingSnapshots()
    }

    private func sendPendingSnapshots() {
        guard !self.pendingSnapshots.isEmpty else { return }
        let snapshotsByPoolID = self.pendingSnapshots
        self.pendingSnapshots = []
        for worker in self.workers {
            worker.eventLoop.execute {
                for (snapshot, pool) in snapshotsByPoolID { worker.publish(snapshot, for: pool) }
            }
        }
    }
}

extension [PoolSupervisor] {
    /// The current backend state of each pool, keyed by ``SharedPoolState`` identity.
    ///
    /// Read this only on the control event loop.
    var snapshotsByPoolID: [ObjectIdentifier: PoolSnapshot] {
        Dictionary(uniqueKeysWithValues: self.lazy.map { (ObjectIdentifier($0.sharedPool), $0.snapshot) })
    }
}
