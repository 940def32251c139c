/// The count behind `apus drain --min-up`.
extension PoolReport {
    /// Returns the number of serving backends that can take over from the named ones.
    ///
    /// A backup may serve only a maintenance page, so it counts only for a backend that is alone at its level. The
    /// standbys of a `single_active` pool always count.
    package func upCount(afterDraining names: [String]) -> Int {
        let configured: [BackendReport] = backends.filter { !$0.isRemoved }
        let sharedLevels: [Int] = names.compactMap { name in
            let level: Int? = configured.lazy.filter { $0.isNamed(name) }.map(\.level).min()
            return configured.contains { $0.level == level && !$0.isNamed(name) } ? level : nil
        }
        let maxLevel: Int = active == nil ? sharedLevels.min() ?? .max : .max
        return configured.count { $0.isServing && $0.level <= maxLevel && !names.contains(where: $0.isNamed) }
    }

    /// Returns another member's report with this node's backup levels, which members do not exchange.
    package func withBackupLevels(of local: PoolReport) -> PoolReport {
        var levels: [String: Int] = [:]
        for backend in local.backends {
            levels[backend.name] = backend.level
            if let entry = backend.configuredEntryName { levels[entry] = min(levels[entry] ?? .max, backend.level) }
        }
        var pool: PoolReport = self
        for (index, backend) in backends.enumerated() {
            let level: Int? = levels[backend.name] ?? backend.configuredEntryName.flatMap { levels[$0] }
            pool.backends[index].backupLevel = level == 0 ? nil : level
        }
        return pool
    }
}

extension BackendReport {
    fileprivate var level: Int { backupLevel ?? 0 }
}
