/// Splits a pool into active backends and standby backups.
///
/// The active ones are the available backends with the lowest ``BackendSelectionTable/Backend/backupTier``. A standby backend gets
/// a request only after all active ones were tried, but keeps serving its existing sessions. Ejected backends may form a last tier.
package struct BackupTiers {
    /// All backends in configured order, with the standby ones marked unusable.
    package let activeBackends: [BackendSelectionTable.Backend]
    /// A copy of the backend list in which only the standby backups are marked usable, or nil if none is on standby.
    package let standbyBackends: [BackendSelectionTable.Backend]?

    /// Splits a pool's backends, given in configured order.
    package init(_ backends: [BackendSelectionTable.Backend]) {
        let tier = backends.lazy.filter(\.acceptsWork).map(\.backupTier).min()
        guard let tier, backends.contains(where: { $0.takesLastRetries || $0.acceptsWork && $0.backupTier > tier })
        else {
            activeBackends = backends
            standbyBackends = nil
            return
        }
        activeBackends = backends.map { backend in
            var backend = backend
            if backend.acceptsWork, backend.backupTier > tier {
                backend.isUsable = false
                backend.servesStickySessions = true
            }
            return backend
        }
        standbyBackends = backends.map { backend in
            var backend = backend
            if backend.takesLastRetries {
                (backend.takesLastRetries, backend.isUsable, backend.backupTier) = (false, true, .max)
            } else if backend.backupTier <= tier {
                backend.isUsable = false
                backend.servesStickySessions = false
            }
            return backend
        }
    }
}
