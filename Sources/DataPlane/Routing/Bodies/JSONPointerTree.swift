/// A trie of JSON pointers (RFC 6901), so that one pass over a document evaluates all of them.
struct JSONPointerTree: Sendable {
    /// A node of the JSON pointer trie, which stands for one path in the document, such as `/user` in `/user/id`.
    struct PointerNode: Sendable {
        /// The index of the parent node; the root's own index for the root.
        let parent: Int
        /// The index of the JSON pointer that ends at this node, or -1 if none does.
        fileprivate(set) var pointerIndex = -1
        /// Child node indices, by object key.
        fileprivate(set) var childrenByKey = ByteStringTable([:])
        /// Child node indices, by array index.
        fileprivate(set) var childrenByIndex: [Int: Int] = [:]
    }

    /// The nodes, with parents before children.
    ///
    /// The first is the document root.
    let nodes: [PointerNode]
    /// The number of JSON pointers in the tree, which are numbered from 0.
    let pointerCount: Int

    /// Builds the tree from each pointer's unescaped tokens and its zero-based index.
    init(_ pointers: [[String]: Int]) {
        var nodes = [PointerNode(parent: 0)]
        var childrenByKey: [[[UInt8]: Int]] = [[:]]
        for (tokens, number) in pointers {
            var nodeIndex = 0
            for token in tokens {
                let name = Array(token.utf8)
                if let known = childrenByKey[nodeIndex][name] {
                    nodeIndex = known
                    continue
                }
                childrenByKey[nodeIndex][name] = nodes.count
                if let index = Self.parseArrayIndex(token) { nodes[nodeIndex].childrenByIndex[index] = nodes.count }
                nodes.append(PointerNode(parent: nodeIndex))
                childrenByKey.append([:])
                nodeIndex = nodes.count - 1
            }
            nodes[nodeIndex].pointerIndex = number
        }
        for (nodeIndex, names) in childrenByKey.enumerated() { nodes[nodeIndex].childrenByKey = ByteStringTable(names) }
        self.nodes = nodes
        self.pointerCount = pointers.count
    }

    /// Parses a token as an array index, if it is one.
    static func parseArrayIndex(_ token: String) -> Int? {
        let isIndex = token == "0" || (token.first != "0" && token.utf8.allSatisfy { (0x30...0x39).contains($0) })
        return isIndex ? Int(token) : nil
    }
}
