package import ApusConfiguration
import Backends
import NIOConcurrencyHelpers
import NIOCore

/// Backend list updates without a full reload.
extension ProxyServer {
    /// Replaces the backend lists of some pools.
    ///
    /// Active requests finish on their backends, and remaining backends keep their connections, health and counters.
    /// The cost depends only on these pools' size. Must not be called during a reload.
    ///
    /// - Parameter pools: The updated pools. Any that differ in more than their backends are ignored.
    package func updateBackends(_ pools: [Pool]) async {
        let changed = self.state.withLockedValue { state in
            state.isShutDown
                ? [] : pools.compactMap { pool in state.updateBackends(pool).map { (supervisor: $0, pool: pool) } }
        }
        guard !changed.isEmpty else { return }
        // This cannot fail, because the control loop runs until the node exits.
        try? await self.controlLoop.submit {
            self.supervisorFactory.publisher.withBatching {
                for (supervisor, pool) in changed {
                    self.clusterBridge.replaceBackends(of: supervisor, with: pool.backends)
                }
            }
        }.get()
        // Wait for every event loop to run a task, so that the backend list updates queued before it have been applied.
        _ = await self.pingWorkers()
        for (supervisor, pool) in changed { supervisor.sharedPool.awaitsBackendList = pool.awaitsBackendList }
    }
}
