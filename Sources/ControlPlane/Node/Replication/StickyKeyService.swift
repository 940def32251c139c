import Proxy
import ServiceLifecycle
import SharedTables

/// Replicates and saves the keys of `sticky.table`.
struct StickyKeyService: Service {
    let replicator: SharedTableReplicator

    init(_ store: StickyKeyStore, _ context: Node.ClusterContext) {
        self.replicator = SharedTableReplicator(store.table, kind: .stickyKeys, context)
    }

    func run() async throws {
        await cancelWhenGracefulShutdown { await self.replicator.run() }
        await self.replicator.replica.pushLocalChanges()
    }
}
