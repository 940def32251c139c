import ApusConfiguration
import Backends
import Health
import NIOConcurrencyHelpers

/// A reload that changes nothing about a pool but its list of backends.
struct ListChange: Sendable {
    let supervisor: PoolSupervisor
    let backends: [Pool.Backend]
    /// The old list with the new backends, which are checked meanwhile and get no work yet.
    let between: [Pool.Backend]

    init(_ supervisor: PoolSupervisor, from old: Pool, to new: Pool) {
        self.supervisor = supervisor
        self.backends = new.backends
        let known = Set(old.backends.map(\.name))
        let coming = new.backends.filter { !known.contains($0.name) }.map { backend in
            var backend = backend
            backend.weight = 0
            return backend
        }
        self.between = old.backends + coming
    }

    /// Whether backends are checked before they get work.
    var isChecked: Bool { self.supervisor.shared.pool.healthCheck != nil }

    /// Whether a backend of the new list is usable, or the first results of all of them are there.
    var canServe: Bool {
        let names = Set(self.backends.map(\.name))
        let all = zip(self.supervisor.shared.roster.backends, self.supervisor.shared.states.withLockedValue { $0 })
        let states = all.filter { names.contains($0.0.name) }.map(\.1)
        return states.contains(.up) || !states.contains(.unchecked)
    }
}
