/// Says from whom a node gets a bundle, so that each node gives it to two others and no link carries it more often.
///
/// The node at which a rollout began is the root of a binary tree, in which the others follow by their names.
package enum BundleTree {
    /// The nodes above one, the nearest first.
    ///
    /// - Parameters:
    ///   - name: The node that asks.
    ///   - origin: Where the rollout began; nil where that node is not there any more.
    ///   - takers: The living nodes that need the bundle.
    /// - Returns: Empty for the root.
    package static func sources(for name: String, origin: String?, takers: [String]) -> [String] {
        let root = [origin].compactMap(\.self)
        let nodes = root + Set(takers + [name]).subtracting(root).sorted()
        var (place, sources) = (nodes.firstIndex(of: name) ?? 0, [String]())
        while place > 0 {
            place = (place - 1) / 2
            sources.append(nodes[place])
        }
        return sources
    }
}
