/// Splits a pool into active backends and standby backups.
///
/// The active ones are the available backends with the lowest ``PickTable/Backend/backup`` tier. A standby backend gets
/// a request only after all active ones were tried, but keeps serving its existing sessions.
package struct BackupTiers {
    /// All backends in configured order, with the standby ones marked unusable.
    package let inUse: [PickTable.Backend]
    /// All backends with only the standby ones usable, or nil if there are none.
    package let spares: [PickTable.Backend]?

    /// Splits a pool's backends, given in configured order.
    package init(_ backends: [PickTable.Backend]) {
        let tier = backends.lazy.filter(\.acceptsWork).map(\.backup).min()
        guard let tier, backends.contains(where: { $0.acceptsWork && $0.backup > tier }) else {
            inUse = backends
            spares = nil
            return
        }
        inUse = backends.map { backend in
            var backend = backend
            if backend.acceptsWork, backend.backup > tier {
                backend.isUsable = false
                backend.keepsSessions = true
            }
            return backend
        }
        spares = backends.map { backend in
            var backend = backend
            if backend.backup <= tier {
                backend.isUsable = false
                backend.keepsSessions = false
            }
            return backend
        }
    }
}
