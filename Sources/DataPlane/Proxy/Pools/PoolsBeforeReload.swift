import ApusConfiguration
import Backends

/// The previous state of the pools that a reload may change or remove.
struct PoolsBeforeReload: Sendable {
    /// The indices, in the new configuration, of the pools that may have changed.
    let possiblyChangedPoolIndices: [Int]
    private var poolsByName: [String: (pool: Pool, supervisor: PoolSupervisor)] = [:]

    init(_ state: ProxyServer.State, replacedBy pools: ChunkedList<Pool>, cause: ReloadCause) {
        let current = state.configuration.pools
        self.possiblyChangedPoolIndices = cause == .file ? Array(pools.indices) : pools.indices(differingFrom: current)
        for index in self.possiblyChangedPoolIndices.filter({ $0 < current.count })
            + current.indices.dropFirst(pools.count)
        {
            self.poolsByName[current[index].name] = (current[index], state.supervisors[index])
        }
    }

    subscript(name: String) -> (pool: Pool, supervisor: PoolSupervisor)? { self.poolsByName[name] }

    /// Returns the pool supervisors that the reload replaces or removes, which are the old ones not in `retained`.
    func supervisors(except retained: [PoolSupervisor]) -> [PoolSupervisor] {
        let kept = Set(retained.map { ObjectIdentifier($0) })
        return self.poolsByName.values.map(\.supervisor).filter { !kept.contains(ObjectIdentifier($0)) }
    }

    /// Returns a supervisor's pool configuration from before the reload, or nil if the supervisor is new.
    func pool(of supervisor: PoolSupervisor) -> Pool? {
        self[supervisor.sharedPool.settings.name].flatMap { $0.supervisor === supervisor ? $0.pool : nil }
    }

    /// Returns the existing supervisor if only the pool's backend list has changed.
    ///
    /// If a backend keeps its name but changes address, the pool needs a new supervisor, since the two addresses cannot
    /// be health-checked side by side.
    func supervisor(for pool: Pool) -> PoolSupervisor? {
        guard let previous = self[pool.name], pool.hasSameSettings(as: previous.pool) else { return nil }
        if pool.backends == previous.pool.backends { return previous.supervisor }
        let addresses = Dictionary(
            previous.pool.backends.map { ($0.name, $0.address) },
            uniquingKeysWith: { first, _ in first }
        )
        let isMoved = pool.backends.contains { backend in
            addresses[backend.name].map { $0 != backend.address } ?? false
        }
        return isMoved ? nil : previous.supervisor
    }
}
