// Handles duplicate keys and merge keys (`<<: *name`) in YAML mappings.

import ApusConfiguration

extension YAMLReader {
    /// A mapping entry before merge keys are applied.
    private struct RawEntry {
        var key: ConfigurationTree.Entry
        /// Whether the key is a merge key (`<<: *name`).
        var isMergeKey: Bool
    }

    /// The entries of a mapping, keeping the last of any duplicate key.
    mutating func entries(of pairs: [(key: YAMLNode, value: YAMLNode)], path: String, depth: Int) -> [ConfigurationTree
        .Entry]
    {
        var written: [RawEntry] = []
        // Read in source order, since an alias may refer to any earlier anchor.
        for (key, value) in pairs {
            let name = keyString(of: key, path: path, depth: depth)
            let tree = makeTree(
                value,
                path: name.map { DiagnosticFormatter.keyPath(path, appending: $0) } ?? path,
                depth: depth
            )
            guard let name else { continue }
            let entry = ConfigurationTree.Entry(key: name, keyLocation: sourceLocation(of: key), tree: tree)
            written.append(RawEntry(key: entry, isMergeKey: Self.isMergeKey(key, value)))
        }
        let last = Dictionary(written.indices.map { (written[$0].key.key, $0) }, uniquingKeysWith: max)
        var entries: [ConfigurationTree.Entry] = []
        var merged: Set<String> = []
        for (index, rawEntry) in written.enumerated() {
            if let other = last[rawEntry.key.key], other != index {
                reportDuplicateKey(rawEntry, repeatedOnLine: written[other].key.keyLocation.line, path: path)
            } else if rawEntry.isMergeKey {
                // Explicit entries take precedence over merged ones (`<<`), and earlier merges over later ones.
                entries += self.entriesToMerge(rawEntry.key.tree, path: path)
                    .filter { last[$0.key] == nil && merged.insert($0.key).inserted }
            } else {
                entries.append(rawEntry.key)
            }
        }
        return entries
    }

    private func reportDuplicateKey(_ rawEntry: RawEntry, repeatedOnLine line: Int, path: String) {
        let remedy = rawEntry.isMergeKey ? "write one list, such as <<: [*one, *two]" : "keep one"
        let path = DiagnosticFormatter.keyPath(path, appending: rawEntry.key.key)
        report.addError("the key appears again on line \(line); \(remedy)", path: path, at: rawEntry.key.keyLocation)
    }

    /// Whether a key is a merge key.
    ///
    /// Without an alias as its value, `<<` is an ordinary key, such as a query parameter name.
    private static func isMergeKey(_ key: YAMLNode, _ value: YAMLNode) -> Bool {
        guard case .scalar("<<", isPlain: true) = key.content else { return false }
        switch value.content {
        case .alias: return true
        case .sequence(let elements): return elements.contains { if case .alias = $0.content { true } else { false } }
        case .scalar, .mapping, .tooDeep: return false
        }
    }

    /// Returns the entries that a merge key (`<<`) adds from a mapping or a list of mappings.
    private func entriesToMerge(_ tree: ConfigurationTree, path: String) -> [ConfigurationTree.Entry] {
        switch tree.value {
        case .mapping(let entries): return entries
        case .list(let elements):
            return elements.flatMap { element -> [ConfigurationTree.Entry] in
                if case .list = element.value { return reportInvalidMerge(element, path: path) }
                return entriesToMerge(element, path: path)
            }
        case .plain, .quoted, .secret: return reportInvalidMerge(tree, path: path)
        case .invalid: return []
        }
    }

    private func reportInvalidMerge(_ tree: ConfigurationTree, path: String) -> [ConfigurationTree.Entry] {
        let path = DiagnosticFormatter.keyPath(path, appending: "<<")
        report.addError("must refer to a mapping, got \(tree.value.displayText)", path: path, at: tree.location)
        return []
    }

    /// The text of a key; reports an error and returns nil for a non-scalar.
    private mutating func keyString(of key: YAMLNode, path: String, depth: Int) -> String? {
        if case .scalar(let text, _) = key.content, key.anchor == nil, key.tag == nil { return text }
        let key = makeTree(key, path: path, depth: depth)
        switch key.value {
        case .plain(let name), .quoted(let name):
            return name
        case .list, .mapping, .secret:
            report.addError("a key must be text, got \(key.value.displayText)", path: path, at: key.location)
            return nil
        case .invalid:
            return nil
        }
    }
}
