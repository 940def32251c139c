/// An unordered dictionary whose copies share all unchanged shards.
///
/// Changing a value of a copy, or finding that change in a diff, costs one shard rather than the whole table.
package struct CopyOnWriteShardedTable<Value: Equatable & Sendable>: Sequence, Equatable, Sendable {
    private static var shardCount: Int { 128 }

    private var shards = [[String: Value]](repeating: [:], count: Self.shardCount)

    package init() {}

    package var count: Int { shards.reduce(0) { $0 + $1.count } }

    package subscript(name: String) -> Value? {
        get { shards[Self.shardIndex(of: name)][name] }
        set {
            // Writing an equal value would copy the shard needlessly.
            if newValue != self[name] { shards[Self.shardIndex(of: name)][name] = newValue }
        }
    }

    private static func shardIndex(of name: String) -> Int { Int(name.hashValue.magnitude % UInt(shardCount)) }

    package func makeIterator() -> IndexingIterator<[Value]> { shards.flatMap(\.values).makeIterator() }

    /// Returns the keys that are in only one of the two tables or have different values in them.
    package func names(differingFrom other: Self) -> [String] {
        var found: [String] = []
        // Skipping unchanged shards is cheap, because dictionaries that share storage compare by pointer.
        for (own, former) in zip(shards, other.shards) where own != former {
            for (name, value) in own where former[name] != value { found.append(name) }
            found += former.keys.filter { own[$0] == nil }
        }
        return found
    }
}
