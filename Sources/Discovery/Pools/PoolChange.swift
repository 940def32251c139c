import ApusConfiguration

/// A pool whose backends have changed.
struct PoolChange: Sendable {
    /// The pool with its current backends.
    var pool: Pool
    /// The names of new backends.
    var came: [String]
    /// The names of removed backends.
    var left: [String]
    /// The names of backends that have changed otherwise, such as in the address of their host.
    var altered: [String]

    /// Compares a pool's current backends with its former ones.
    init(_ pool: Pool, before: [Pool.Backend]) {
        self.pool = pool
        (came, altered) = ([], [])
        var hasLeft = before.map { _ in true }
        for (index, place) in pool.backends.indices(in: before).enumerated() {
            guard let place else {
                came.append(pool.backends[index].name)
                continue
            }
            hasLeft[place] = false
            if before[place] != pool.backends[index] { altered.append(pool.backends[index].name) }
        }
        left = before.indices.filter { hasLeft[$0] }.map { before[$0].name }
    }
}
