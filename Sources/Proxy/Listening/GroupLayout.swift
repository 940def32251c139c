import ApusConfiguration

/// Says which index each group of a listener's routes has.
///
/// Compiled routes know the index of their group. So a group keeps its index while others come and go, and some indices may be unused.
struct GroupLayout: Sendable {
    /// By index; the first are those of the file, and an unused index has none.
    let routes: [[Route]]
    /// By index, how many routes come before its group.
    let starts: [Int]
    /// By bucket, the indices of its groups in their order; empty without added routes.
    let buckets: [[Int]]
    /// The added groups in their order.
    private let added: [(group: RouteGroup, index: Int)]

    /// `former`: The layout before a change; nil for none.
    init(_ listener: Listener, former: GroupLayout?) {
        let (before, present) = (former?.added ?? [], Set(listener.added.map(ObjectIdentifier.init)))
        let known = Dictionary(before.map { (ObjectIdentifier($0.group), $0.index) }) { first, _ in first }
        var count = listener.added.isEmpty ? 1 : former?.routes.count ?? 1
        let used = Set(before.map(\.index))
        // Those of replaced groups come first: a group that was made again with the same routes gets its index back.
        let freed = before.filter { !present.contains(ObjectIdentifier($0.group)) }.map(\.index)
        var free = (freed + (1..<count).filter { !used.contains($0) })[...]
        self.added = listener.added.map { group in
            if let index = known[ObjectIdentifier(group)] ?? free.popFirst() { return (group, index) }
            count += 1
            return (group, count - 1)
        }
        var (routes, starts) = ([[Route]](repeating: [], count: count), [Int](repeating: 0, count: count))
        var buckets = [[Int]](repeating: [], count: self.added.isEmpty ? 0 : RouteGroup.widerBucket + 1)
        routes[0] = listener.leadingGroup
        var start = routes[0].count
        for (group, index) in self.added {
            (routes[index], starts[index]) = (group.routes, start)
            buckets[group.bucket].append(index)
            start += group.routes.count
        }
        (self.routes, self.starts, self.buckets) = (routes, starts, buckets)
    }
}
