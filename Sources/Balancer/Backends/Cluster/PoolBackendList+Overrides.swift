package import ApusConfiguration
import Base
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
            let matching: [BackendOverrides] = backend.overrideNames.compactMap { byBackend[$0] }
            return BackendOverrides(
                weight: matching.compactMap { $0.weight }.first,
                drain: matching.compactMap { $0.drain }.first
            )
        }
    }
}

extension Pool.Backend {
    /// The names by which an override applies to this backend, the most specific first.
    ///
    /// A server is named after its hostname while that has one address, and otherwise after its own address. Both names
    /// therefore count, so that an override outlasts a change in the number of addresses.
    package var overrideNames: [String] {
        var names: [String] = self.soleAddresses + [self.name]
        guard let entry = self.parentEntryName else { return names }
        if case .host = self.address { names.append(self.address.text) }
        names.append(entry)
        return names
    }

    /// The address of a backend that is named after its hostname; a dual-stack server has two.
    var soleAddresses: [String] {
        guard self.addressSelection == .all || self.resolvedAddresses.count == 1 else { return [] }
        return self.resolvedAddresses.map(\.text).filter { $0 != self.name }
    }
}
