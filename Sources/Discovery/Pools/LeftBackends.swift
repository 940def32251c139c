import ApusConfiguration
import Synchronization

extension Discovery {
    /// The given backends (names or addresses) that are no longer in the pool's lists.
    ///
    /// Empty while any list is uncertain.
    package func leftOut(_ backends: Set<String>, of pool: String) -> Set<String> {
        state.withLock { $0.leftOut(backends, of: pool) }
    }

    /// Where a backend of a pool comes from, given by name or address.
    package func origin(of backend: String, in pool: String) -> BackendOrigin {
        state.withLock { $0.origin(of: backend, in: pool) }
    }
}

package enum BackendOrigin: Sendable, Equatable {
    /// The backend is configured, and the pool uses no lists.
    case configuration
    /// The backend is configured or added by an operator, and the pool also uses lists.
    case besideLists
    /// The backend was discovered from a file, a URL or DNS, and may disappear.
    case list
}

extension Discovery.StateMachine {
    func leftOut(_ backends: Set<String>, of name: String) -> Set<String> {
        guard let pool = configuredPool(name), lists.haveAnswered(for: name) else { return [] }
        let present = (ownBackends(of: name) ?? []) + pool.backends
        return backends.subtracting(present.flatMap(\.spellings))
    }

    func origin(of backend: String, in name: String) -> BackendOrigin {
        guard let pool = configuredPool(name), lists.areNeeded(by: name) else { return .configuration }
        let isWritten = pool.backends.contains { $0.spellings.contains(backend) }
        let isListed = ownBackends(of: name)?.contains { $0.spellings.contains(backend) } ?? false
        return isListed && !isWritten ? .list : .besideLists
    }
}

extension DiscoveredLists {
    func areNeeded(by pool: String) -> Bool {
        !(hosts.keys(of: pool).isEmpty && services.keys(of: pool).isEmpty && files.keys(of: pool).isEmpty
            && remote.keys(of: pool).isEmpty)
    }

    /// Whether the pool uses lists and the last lookup of each succeeded.
    func haveAnswered(for pool: String) -> Bool {
        areNeeded(by: pool) && hosts.haveAnswered(for: pool) && services.haveAnswered(for: pool)
            && files.haveAnswered(for: pool) && remote.haveAnswered(for: pool)
    }
}

extension WatchedLists {
    fileprivate func haveAnswered(for pool: String) -> Bool {
        keys(of: pool).allSatisfy { key in
            guard let held = self[key]?.held, held.isKnown else { return false }
            return held.trouble?.isAnswer ?? true
        }
    }
}

extension Pool.Backend {
    /// All names and addresses by which an override can refer to the backend.
    fileprivate var spellings: [String] {
        [name, address.canonical.text] + [entry].compactMap(\.self) + resolved.map(\.canonical.text)
    }
}
