import ApusConfiguration
import Backends
import Health
import NIOConcurrencyHelpers

/// A reload that changes only a pool's backend list.
struct BackendListOnlyReload: Sendable {
    let supervisor: PoolSupervisor
    let backends: [Pool.Backend]
    let awaitsBackendList: Bool
    /// The pool's old backends plus the added ones at weight 0, so that those are health-checked before they get traffic.
    let backendsUntilFirstHealthCheck: [Pool.Backend]

    init(_ supervisor: PoolSupervisor, from old: Pool, to new: Pool) {
        self.supervisor = supervisor
        self.backends = new.backends
        self.awaitsBackendList = new.awaitsBackendList
        let known = Set(old.backends.map(\.name))
        let added = new.backends.filter { !known.contains($0.name) }.map { backend in
            var backend = backend
            backend.weight = 0
            return backend
        }
        self.backendsUntilFirstHealthCheck = old.backends + added
    }

    var hasHealthCheck: Bool { self.supervisor.sharedPool.configuration.healthCheck != nil }

    /// Whether the reloaded backend list can take traffic: one of its backends is up, or all have been health-checked once.
    var isReadyToApply: Bool {
        let names = Set(self.backends.map(\.name))
        let all = zip(
            self.supervisor.sharedPool.backendList.backends,
            self.supervisor.sharedPool.backendStates.withLockedValue { $0 }
        )
        let states = all.filter { names.contains($0.0.name) }.map(\.1)
        return states.contains(.up) || !states.contains(.unchecked)
    }
}
