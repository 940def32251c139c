import ApusConfiguration
import Synchronization

extension Discovery {
    /// The given backends (names or addresses) that the pool's discovery sources no longer list.
    ///
    /// Empty unless the latest lookup of every source succeeded.
    package func unlistedBackends(_ backends: Set<String>, of pool: String) -> Set<String> {
        state.withLock { $0.unlistedBackends(backends, of: pool) }
    }

    /// Where a backend of a pool comes from, given by name or address.
    package func origin(of backend: String, in pool: String) -> BackendOrigin {
        state.withLock { $0.origin(of: backend, in: pool) }
    }
}

package enum BackendOrigin: Sendable, Equatable {
    /// The backend is statically configured, and the pool uses no service discovery.
    case configuration
    /// The backend is statically configured or added by an operator, and the pool also uses service discovery.
    case alongsideLists
    /// The backend was discovered from a file, a URL or DNS, and may disappear.
    case list
}

extension Discovery.StateMachine {
    func unlistedBackends(_ backends: Set<String>, of name: String) -> Set<String> {
        guard let pool = configuredPool(name), lists.lookupsSucceeded(for: name) else { return [] }
        let present = (backendsWithoutOverrides(of: name) ?? []) + pool.backends
        return backends.subtracting(present.flatMap(\.identifiers))
    }

    func origin(of backend: String, in name: String) -> BackendOrigin {
        guard let pool = configuredPool(name), lists.areNeeded(by: name) else { return .configuration }
        let isConfigured = pool.backends.contains { $0.identifiers.contains(backend) }
        let isListed = backendsWithoutOverrides(of: name)?.contains { $0.identifiers.contains(backend) } ?? false
        return isListed && !isConfigured ? .list : .alongsideLists
    }
}

extension DiscoveredLists {
    func areNeeded(by pool: String) -> Bool {
        !(hostAddresses.keys(of: pool).isEmpty && srvRecords.keys(of: pool).isEmpty && fileLists.keys(of: pool).isEmpty
            && urlLists.keys(of: pool).isEmpty)
    }

    /// Whether the pool uses lists and the last lookup of each succeeded.
    func lookupsSucceeded(for pool: String) -> Bool {
        areNeeded(by: pool) && hostAddresses.lookupsSucceeded(for: pool) && srvRecords.lookupsSucceeded(for: pool)
            && fileLists.lookupsSucceeded(for: pool) && urlLists.lookupsSucceeded(for: pool)
    }
}

extension WatchedLists {
    fileprivate func lookupsSucceeded(for pool: String) -> Bool {
        keys(of: pool).allSatisfy { key in
            guard let held = self[key]?.cached, held.hasCompletedLookup else { return false }
            return held.problem?.isEmptyResult ?? true
        }
    }
}

extension Pool.Backend {
    /// All names and addresses by which an override can refer to the backend.
    fileprivate var identifiers: [String] {
        [name, address.canonical.text] + [entry].compactMap(\.self) + resolved.map(\.canonical.text)
    }
}
