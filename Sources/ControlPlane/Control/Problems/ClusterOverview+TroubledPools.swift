package import Statistics

/// The order in which the commands and the dashboard list pools.
extension ClusterOverview {
    /// Names the pools that have a problem, those with an error first.
    func findTroubledPools() -> [String] {
        // The sentence about a node that rejects a pool's requests has no part for the pool.
        let found: [(pool: String?, isError: Bool)] =
            (problems ?? []).map { ($0.pool, $0.level == .error) }
            + report.problems.map { ($0.pool, $0.level == .error) }
        let failing: Set<String> = Set(found.compactMap { $0.isError ? $0.pool : nil })
        let warned: Set<String> = Set(found.compactMap(\.pool)).subtracting(failing)
        let names: [String] = report.pools.map(\.name)
        return names.filter(failing.contains) + names.filter(warned.contains)
    }

    /// Moves the troubled pools to the front, and keeps the order of the others.
    package func troubledFirst(_ pools: [PoolReport]) -> [PoolReport] {
        let names: [String] = troubledPools ?? []
        let ranks: [String: Int] = Dictionary(zip(names, names.indices)) { first, _ in first }
        return pools.sorted { ranks[$0.name, default: .max] < ranks[$1.name, default: .max] }
    }
}
