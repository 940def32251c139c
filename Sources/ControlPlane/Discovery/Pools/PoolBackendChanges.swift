import ApusConfiguration

/// A pool whose backends have changed.
struct PoolBackendChanges: Sendable {
    /// The pool with its current backends.
    var pool: Pool
    /// The names of new backends.
    var addedBackendNames: [String]
    /// The names of removed backends.
    var removedBackendNames: [String]
    /// The names of existing backends that changed, for example because their hostname resolves to a new address.
    var updatedBackendNames: [String]

    /// Compares a pool's current backends with its former ones.
    init(_ pool: Pool, before: [Pool.Backend]) {
        self.pool = pool
        (addedBackendNames, updatedBackendNames) = ([], [])
        var hasLeft = before.map { _ in true }
        for (index, oldIndex) in pool.backends.indices(in: before).enumerated() {
            guard let oldIndex else {
                addedBackendNames.append(pool.backends[index].name)
                continue
            }
            hasLeft[oldIndex] = false
            if before[oldIndex] != pool.backends[index] { updatedBackendNames.append(pool.backends[index].name) }
        }
        removedBackendNames = before.indices.filter { hasLeft[$0] }.map { before[$0].name }
    }
}
