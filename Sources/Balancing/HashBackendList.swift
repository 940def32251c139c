/// The input to hash balancing tables: all backends with a nonzero weight, sorted by name.
///
/// It omits health and configured order, so every node builds the same table and health changes need no rebuild. Tables
/// identify a backend by its rank in this list.
struct HashBackendList: Sendable, Equatable {
    struct Entry: Sendable, Equatable {
        var name: String
        var weight: Int
    }

    /// The backends, sorted by the UTF-8 bytes of their names.
    ///
    /// Weights are at least 1.
    let entries: [Entry]

    /// Returns the list of backends with a nonzero weight, and the configured index of each rank.
    static func make(_ backends: [PickTable.Backend]) -> (roster: HashBackendList, indices: [UInt32]) {
        let indices = backends.indices
            .filter { backends[$0].weight > 0 }
            .sorted { backends[$0].name.utf8.lexicographicallyPrecedes(backends[$1].name.utf8) }
        let entries = indices.map { Entry(name: backends[$0].name, weight: backends[$0].weight) }
        return (HashBackendList(entries: entries), indices.map { UInt32($0) })
    }

    var weights: [Int] { entries.map(\.weight) }
}
