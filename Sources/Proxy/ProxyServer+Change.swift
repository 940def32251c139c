package import ApusConfiguration
import Backends
import NIOConcurrencyHelpers
import NIOCore

/// Pools whose lists of backends change while all else about them stays.
extension ProxyServer {
    /// Gives pools other backends.
    ///
    /// What is under way ends at the backend where it is; connections, checks and counts of backends that stay go on. It costs
    /// as much as these pools are large, whatever others there are. Not to be called during ``reload(_:)``.
    ///
    /// - Parameter pools: Pools that differ from the present ones of their names in nothing but the backends; others are left
    ///   out.
    package func change(_ pools: [Pool]) async {
        let changed = self.state.withLockedValue { state in
            state.isShutDown ? [] : pools.compactMap { pool in state.change(pool).map { (supervisor: $0, pool: pool) } }
        }
        guard !changed.isEmpty else { return }
        // The control loop runs until the node has ended.
        try? await self.controlLoop.submit {
            self.maker.post.together {
                for (supervisor, pool) in changed { self.cluster.change(supervisor, to: pool.backends) }
            }
        }.get()
        // The lists were sent to each event loop before this, so all have them when this returns.
        _ = await self.heartbeat()
    }
}
