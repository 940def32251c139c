import ApusConfiguration
import Base
import Synchronization

extension Discovery {
    /// The given backends (names or addresses) that the pool's discovery sources no longer list.
    ///
    /// Empty unless the latest lookup of every source succeeded.
    package func backendsMissingFromDiscovery(_ backends: Set<String>, of pool: String) -> Set<String> {
        state.withLock { $0.backendsMissingFromDiscovery(backends, ofPool: pool) }
    }

    package func hasPool(_ name: String) -> Bool { state.withLock { $0.configuredPool(name) != nil } }

    /// Whether a backend, identified by name or address, is statically configured or comes from service discovery.
    package func origin(ofBackend backend: String, inPool pool: String) -> BackendOrigin {
        state.withLock { $0.origin(of: backend, inPool: pool) }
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
    func backendsMissingFromDiscovery(_ backends: Set<String>, ofPool name: String) -> Set<String> {
        guard let pool = configuredPool(name), discoveryCache.lookupsSucceeded(for: name) else { return [] }
        let present = (backendsWithoutOverrides(ofPool: name) ?? []) + pool.backends
        return backends.subtracting(present.flatMap(\.namesAndAddresses))
    }

    func origin(of backend: String, inPool name: String) -> BackendOrigin {
        guard let pool = configuredPool(name), discoveryCache.hasDiscoverySources(forPool: name) else {
            return .configuration
        }
        let isConfigured = pool.backends.contains { $0.namesAndAddresses.contains(backend) }
        let isListed =
            backendsWithoutOverrides(ofPool: name)?.contains { $0.namesAndAddresses.contains(backend) } ?? false
        return isListed && !isConfigured ? .list : .alongsideLists
    }
}

extension DiscoveryCache {
    func hasDiscoverySources(forPool pool: String) -> Bool {
        !(hostAddresses.sources(ofPool: pool).isEmpty && srvRecords.sources(ofPool: pool).isEmpty
            && backendListsFromFiles.sources(ofPool: pool).isEmpty
            && backendListsFromURLs.sources(ofPool: pool).isEmpty)
    }

    /// Whether the pool uses service discovery and the last lookup of each of its sources succeeded.
    func lookupsSucceeded(for pool: String) -> Bool {
        hasDiscoverySources(forPool: pool) && hostAddresses.lookupsSucceeded(for: pool)
            && srvRecords.lookupsSucceeded(for: pool)
            && backendListsFromFiles.lookupsSucceeded(for: pool) && backendListsFromURLs.lookupsSucceeded(for: pool)
    }
}

extension DiscoverySourceCache {
    fileprivate func lookupsSucceeded(for pool: String) -> Bool {
        sources(ofPool: pool).allSatisfy { key in
            guard let held = self[key]?.cached, held.hasCompletedLookup else { return false }
            return held.lastLookupFailure?.isEmptyResult ?? true
        }
    }
}

extension Pool.Backend {
    /// All names and addresses by which an operator's override can refer to this backend.
    fileprivate var namesAndAddresses: [String] {
        [name, address.canonical.text] + [parentEntryName].compactMap(\.self) + resolvedAddresses.map(\.canonical.text)
    }
}
