/// An unordered dictionary whose copies share all unchanged shards.
///
/// Changing a value of a copy, or finding that change in a diff, costs one shard rather than the whole table.
package struct ShardedTable<Value: Equatable & Sendable>: Sequence, Equatable, Sendable {
    private static var shardCount: Int { 128 }

    private var shards = [[String: Value]](repeating: [:], count: Self.shardCount)

    package init() {}

    package var count: Int { shards.reduce(0) { $0 + $1.count } }

    package subscript(name: String) -> Value? {
        get { shards[Self.shard(of: name)][name] }
        set {
            // Writing an equal value would copy the shard needlessly.
            if newValue != self[name] { shards[Self.shard(of: name)][name] = newValue }
        }
    }

    private static func shard(of name: String) -> Int { Int(name.hashValue.magnitude % UInt(shardCount)) }

    package func makeIterator() -> IndexingIterator<[Value]> { shards.flatMap(\.values).makeIterator() }

    /// The names that only one of two tables has, or for which they have different values.
    package func names(differingFrom other: Self) -> [String] {
        var found: [String] = []
        // Dictionaries that share their memory are compared by a pointer.
        for (own, former) in zip(shards, other.shards) where own != former {
            for (name, value) in own where former[name] != value { found.append(name) }
            found += former.keys.filter { own[$0] == nil }
        }
        return found
    }
}
