import ApusConfiguration
import Backends
import Health
import NIOConcurrencyHelpers

/// A reload that changes only a pool's backend list.
struct BackendListChange: Sendable {
    let supervisor: PoolSupervisor
    let backends: [Pool.Backend]
    /// The old list plus the new backends at weight 0, so that they are health-checked before they get traffic.
    let transitionalBackends: [Pool.Backend]

    init(_ supervisor: PoolSupervisor, from old: Pool, to new: Pool) {
        self.supervisor = supervisor
        self.backends = new.backends
        let known = Set(old.backends.map(\.name))
        let added = new.backends.filter { !known.contains($0.name) }.map { backend in
            var backend = backend
            backend.weight = 0
            return backend
        }
        self.transitionalBackends = old.backends + added
    }

    var hasHealthCheck: Bool { self.supervisor.shared.pool.healthCheck != nil }

    /// Whether a backend in the new list is up, or all have had their first health check.
    var canServe: Bool {
        let names = Set(self.backends.map(\.name))
        let all = zip(
            self.supervisor.shared.backendList.backends,
            self.supervisor.shared.backendStates.withLockedValue { $0 }
        )
        let states = all.filter { names.contains($0.0.name) }.map(\.1)
        return states.contains(.up) || !states.contains(.unchecked)
    }
}
