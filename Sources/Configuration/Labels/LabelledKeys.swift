/// Keys of a route or a pool, each with the label that it comes from.
struct LabelledKeys {
    private(set) var settings = Settings()
    /// The labels in their order, each with the path of a key.
    private var labels: [(path: [String], name: String)] = []

    /// Sets a key; an empty label stands for none.
    mutating func set(_ path: [String], _ value: Setting, by label: String = "") {
        settings[path] = value
        labels.append((path, label))
    }

    /// Adds an element to a list.
    mutating func append(_ value: Setting, to path: [String], by label: String) {
        settings.append([value], to: path)
        labels.append((path, label))
    }

    /// Gives a key another value, which is still its label's.
    mutating func replace(_ path: [String], _ value: Setting?) { settings[path] = value }

    /// Takes away what a label has set, and gives the paths.
    mutating func removeAll(of label: String) -> [[String]] {
        let paths = labels.filter { $0.name == label }.map(\.path)
        // Its place stays, since trees name labels by their numbers.
        for path in paths { settings[path] = nil }
        return paths
    }

    /// The keys as they would be read from a file, in which each label stands in the line of its number.
    var tree: Tree { Tree(.mapping(settings), locating: location) }

    /// The first label; nil without any.
    var firstLabel: String? { labels.first { !$0.name.isEmpty }?.name }

    /// The label at a place in ``tree``; nil where none has said that.
    func label(at location: SourceLocation) -> String? {
        guard labels.indices.contains(location.line - 1) else { return nil }
        let name = labels[location.line - 1].name
        return name.isEmpty ? nil : name
    }

    /// A key's place is that of the label that has set it, or else of the first one below it.
    private func location(of path: [String]) -> SourceLocation {
        guard !path.isEmpty else { return SourceLocation(line: 0, column: 1) }
        let index =
            labels.lastIndex { path.starts(with: $0.path) } ?? labels.firstIndex { $0.path.starts(with: path) } ?? -1
        return SourceLocation(line: index + 1, column: 1)
    }
}
