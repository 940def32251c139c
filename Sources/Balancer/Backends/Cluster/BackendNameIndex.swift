import ApusConfiguration
import Base
import Gossip

/// Maps the names by which overrides apply to a pool's backends to their addresses, and back.
struct BackendNameIndex {
    /// A name that stands for several addresses, such as that of SRV records, maps to itself.
    private(set) var addressesByName: [String: String] = [:]
    private var namesByConfiguredAddress: [String: String] = [:]

    init(_ backends: [Pool.Backend]) {
        for backend in backends {
            let resolved: [String] = backend.resolvedAddresses.map(\.text)
            let configured: String = backend.address.canonical.text
            for name in backend.overrideNames {
                let address: String = resolved.contains(name) ? name : configured
                let isShared: Bool = self.addressesByName[name, default: address] != address
                self.addressesByName[name] = isShared ? name : address
            }
        }

        for backend in backends {
            let configured: String = backend.address.canonical.text
            let names: [String?] = [backend.parentEntryName, backend.name]
            self.namesByConfiguredAddress[configured] = names.compactMap(\.self).first {
                self.addressesByName[$0] == configured
            }
        }
    }

    /// Returns the name of the backend that has a target's address, if any.
    func name(atAddressOf target: BackendOverride.Target) -> String? {
        let address: String? = self.addressesByName[target.backend]
        return address == target.address || address == target.backend ? target.backend : self.name(at: target.address)
    }

    /// Returns the name under which a target is found: by its address, or else by its name.
    func name(of target: BackendOverride.Target) -> String? {
        self.name(atAddressOf: target) ?? (self.addressesByName[target.backend] == nil ? nil : target.backend)
    }

    func name(at address: String) -> String? {
        self.namesByConfiguredAddress[address] ?? (self.addressesByName[address] == nil ? nil : address)
    }
}
