/// The input to hash balancing tables: all backends with a nonzero weight, sorted by name.
///
/// It is independent of health and configuration order, so every node builds the same table and health changes need no
/// rebuild. Tables identify a backend by its index in this list.
struct ConsistentHashBackendList: Sendable, Equatable {
    struct Entry: Sendable, Equatable {
        var name: String
        var weight: Int
    }

    /// The backends, sorted by the UTF-8 bytes of their names.
    ///
    /// Weights are at least 1.
    let entries: [Entry]

    /// Returns the backends with a nonzero weight sorted by name, and the index of each in `backends`.
    static func make(_ backends: [BackendSelectionTable.Backend]) -> (
        backendList: ConsistentHashBackendList, indices: [UInt32]
    ) {
        let indices = backends.indices
            .filter { backends[$0].weight > 0 }
            .sorted { backends[$0].name.utf8.lexicographicallyPrecedes(backends[$1].name.utf8) }
        let entries = indices.map { Entry(name: backends[$0].name, weight: backends[$0].weight) }
        return (ConsistentHashBackendList(entries: entries), indices.map { UInt32($0) })
    }

    var weights: [Int] { entries.map(\.weight) }
}
