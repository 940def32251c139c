import ApusConfiguration
import Base

extension Discovery.StateMachine {
    /// A pool that service discovery watches, with its current backends.
    struct WatchedPool {
        var pool: Pool
        /// The pool's index in the configuration.
        var index: Int
        /// Whether the pool cannot use Unix socket backends.
        var rejectsUnixSockets: Bool
        /// Backends that operators added or removed.
        var backendListOverrides: [PoolMembershipOverride] = []
        var backends: [Pool.Backend] = []
        /// The backends that were last published to the data plane, or nil if none have been.
        var lastPublishedBackends: [Pool.Backend]?
        var omittedBackends: [String] = []
        /// The per-address backends of each hostname that resolves to several addresses.
        var backendsByResolvedHost: [Endpoint: ResolvedHostBackends] = [:]
        /// When the pool began waiting for the hostnames of new backends to resolve, or nil if it is not waiting.
        var hasUnresolvedHostsSince: ContinuousClock.Instant?
        /// Whether all of the pool's discovery sources have been loaded at least once.
        var hasLoadedAllSources = false
        /// Whether a list in the current settings has yet to be loaded; see ``Pool/awaitsBackendList``.
        var awaitsBackendList = false
        /// When a connection to a backend last failed.
        var lastConnectFailureTime: ContinuousClock.Instant?

        /// The pool with its discovered backends, as passed to the data plane.
        var resolvedPool: Pool {
            var concrete = pool
            (concrete.backends, concrete.backendSources) = (backends, [])
            concrete.awaitsBackendList = awaitsBackendList
            return concrete
        }
    }

}
