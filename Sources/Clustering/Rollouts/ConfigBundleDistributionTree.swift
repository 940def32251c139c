/// The tree along which a configuration bundle is distributed, so that each node uploads it to at most two others.
///
/// The node that started the rollout is the root of a binary tree, and the others follow in name order.
package enum ConfigBundleDistributionTree {
    /// Returns a node's ancestors, nearest first.
    ///
    /// - Parameters:
    ///   - name: The node that needs the bundle.
    ///   - originNode: The node that started the rollout, or nil if it is gone.
    ///   - participants: The live nodes that need the bundle.
    /// - Returns: The ancestors, which are empty for the root.
    package static func ancestors(ofNode name: String, originNode: String?, participants: [String]) -> [String] {
        let root = [originNode].compactMap(\.self)
        let nodes = root + Set(participants + [name]).subtracting(root).sorted()
        var (index, sources) = (nodes.firstIndex(of: name) ?? 0, [String]())
        while index > 0 {
            index = (index - 1) / 2
            sources.append(nodes[index])
        }
        return sources
    }
}
