import Backends
import NIOCore

/// Delivers pools' snapshots to the event loops.
///
/// Confined to the control event loop.
final class SnapshotPublisher: @unchecked Sendable {
    private let workers: [Worker]
    /// The snapshots collected during a batch.
    private var pending: [(snapshot: PoolSnapshot, pool: SharedPool)] = []
    private var isBatching = false

    init(to workers: [Worker]) {
        self.workers = workers
    }

    /// Hands a snapshot to all event loops.
    func publish(_ snapshot: PoolSnapshot, for pool: SharedPool) {
        self.pending.append((snapshot, pool))
        if !self.isBatching { self.send() }
    }

    /// Delivers everything that `body` publishes in one batch, since waking the event loops is much of the cost.
    func batch(_ body: () -> Void) {
        self.isBatching = true
        body()
        self.isBatching = false
        self.send()
    }

    private func send() {
        guard !self.pending.isEmpty else { return }
        let snapshots = self.pending
        self.pending = []
        for worker in self.workers {
            worker.eventLoop.execute { for (snapshot, pool) in snapshots { worker.publish(snapshot, for: pool) } }
        }
    }
}

extension [PoolSupervisor] {
    /// The current snapshots, keyed by ``SharedPool`` identity.
    ///
    /// Read this only on the control loop.
    var snapshots: [ObjectIdentifier: PoolSnapshot] {
        Dictionary(uniqueKeysWithValues: self.lazy.map { (ObjectIdentifier($0.shared), $0.snapshot) })
    }
}
