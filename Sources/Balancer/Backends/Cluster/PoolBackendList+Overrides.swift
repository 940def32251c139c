import ApusConfiguration
import Gossip

extension PoolBackendList {
    /// Returns the overrides for each backend of a pool, or nil if there are none.
    ///
    /// An override for an individual backend takes precedence over one for the configuration entry that it was expanded
    /// from.
    func overridesByBackend(_ overrides: [BackendOverride]?) -> [BackendOverrides]? {
        var byBackend: [String: BackendOverrides] = [:]
        for backendOverride in overrides ?? [] {
            switch backendOverride.subject.property {
            case .weight:
                byBackend[backendOverride.subject.backend, default: BackendOverrides()].weight = backendOverride
            case .drain: byBackend[backendOverride.subject.backend, default: BackendOverrides()].drain = backendOverride
            // Overrides that add or remove a backend are applied by service discovery, not here.
            case .presence: break
            }
        }
        guard !byBackend.isEmpty else { return nil }
        return self.configuredBackends.map { backend in
            let own = byBackend[backend.name] ?? BackendOverrides()
            let entry = backend.parentEntryName.flatMap { byBackend[$0] }
            return BackendOverrides(weight: own.weight ?? entry?.weight, drain: own.drain ?? entry?.drain)
        }
    }

}
