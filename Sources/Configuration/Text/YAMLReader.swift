/// Makes the ``Tree`` of a file of the configuration, and reports what YAML allows but a configuration may not hold.
///
/// Nothing guesses types: `on`, `010` and `1:30` stay the text that was written.
struct YAMLReader {
    /// Values that references may stand for in one file: without a bound, some lines could stand for billions.
    static let referredLimit = 100_000

    let report: FaultReport
    private let source: Int
    private let insertions: Insertions
    /// Values by the names that stand before them (`&name`).
    private var anchors: [String: Anchored] = [:]
    /// Values that references stood for so far.
    private var referred = 0

    /// A value that references may stand for.
    private struct Anchored {
        var value: Tree.Value
        /// Values in it, itself included.
        var count: Int
        /// Levels of nesting in it, its own included.
        var height: Int
    }

    /// The file's tree; nil when it cannot be parsed, which is then reported.
    ///
    /// `source`: Which of the report's files it is. `insertions`: What `${env:NAME}` and `${file:PATH}` stand for.
    static func tree(
        of yaml: String,
        report: FaultReport,
        source: Int = 0,
        insertions: Insertions = Insertions(surroundings: NoSurroundings(), directory: "")
    ) -> Tree? {
        do throws(YAMLFailure) {
            guard let root = try YAMLComposer.root(of: yaml) else {
                // An included file may have nothing but comments.
                if source > 0 { return Tree(value: .mapping([]), location: SourceLocation(line: 1, column: 1)) }
                report.add("is empty; it needs at least listeners and pools")
                return nil
            }
            var reader = YAMLReader(report: report, source: source, insertions: insertions)
            return reader.tree(root, path: "", depth: 1)
        } catch {
            YAMLSyntaxError(error, in: yaml).add(to: report, source: source)
            return nil
        }
    }

    private init(report: FaultReport, source: Int, insertions: Insertions) {
        self.report = report
        self.source = source
        self.insertions = insertions
    }

    /// The value of a node at a path, `depth` levels below the file's beginning.
    mutating func tree(_ node: YAMLNode, path: String, depth: Int) -> Tree {
        let value: Tree.Value
        if case .alias(let name) = node.content {
            value = self.value(named: name, path: path, at: place(of: node), depth: depth)
        } else {
            value = self.value(node, path: path, depth: depth)
        }
        if let anchor = node.anchor {
            anchors[anchor] = Anchored(value: value, count: value.count, height: value.height)
        }
        return Tree(value: value, location: place(of: node))
    }

    /// Where a node stands, with its file.
    func place(of node: YAMLNode) -> SourceLocation {
        var place = node.location
        place.source = source
        return place
    }

    private mutating func value(_ node: YAMLNode, path: String, depth: Int) -> Tree.Value {
        switch node.content {
        case .tooDeep, .alias:
            tellDepth(path: path, at: place(of: node))
            return .invalid
        case .scalar(let text, let isPlain):
            guard accepts(node, path: path) else { return .invalid }
            if isPlain { noteQuotes(of: text, path: path, at: place(of: node)) }
            return insertions.value(of: text, isPlain: isPlain, path: path, at: place(of: node), report: report)
        case .sequence(let elements):
            guard accepts(node, path: path) else { return .invalid }
            var trees: [Tree] = []
            for (index, element) in elements.enumerated() {
                trees.append(tree(element, path: "\(path)[\(index)]", depth: depth + 1))
            }
            return .list(trees)
        case .mapping(let pairs):
            guard accepts(node, path: path) else { return .invalid }
            return .mapping(entries(of: pairs, path: path, depth: depth + 1))
        }
    }

    /// What a reference stands for.
    private mutating func value(named name: String, path: String, at place: SourceLocation, depth: Int) -> Tree.Value {
        guard let anchored = anchors[name] else {
            report.add(
                "nothing before it is named &\(Shown.line(name)); put text that begins with * in quotes",
                path: path,
                at: place
            )
            return .invalid
        }
        guard depth + anchored.height - 1 <= YAMLComposer.depthLimit else {
            tellDepth(path: path, at: place)
            return .invalid
        }
        let isFirstBeyond = referred <= Self.referredLimit
        referred += anchored.count
        guard referred <= Self.referredLimit else {
            if isFirstBeyond {
                let limit = Self.referredLimit
                report.add("references stand for more than \(limit) values; write out less", path: path, at: place)
            }
            return .invalid
        }
        return anchored.value
    }

    private func tellDepth(path: String, at place: SourceLocation) {
        report.add("is nested too deeply; \(YAMLComposer.depthLimit) levels are the most", path: path, at: place)
    }

    /// Notes text between quotes of a typesetter, which are letters to YAML.
    private func noteQuotes(of text: String, path: String, at place: SourceLocation) {
        guard let first = text.unicodeScalars.first, let last = text.unicodeScalars.last,
            HiddenCharacters.isCurlyQuote(first), HiddenCharacters.isCurlyQuote(last)
        else { return }
        report.remark("the quotes are part of the text; type \" for quotes that are not", path: path, at: place)
    }

    /// Tags would bring type guessing back; those that say what a value is anyway do no harm.
    private func accepts(_ node: YAMLNode, path: String) -> Bool {
        switch node.tag {
        case nil, "tag:yaml.org,2002:str", "tag:yaml.org,2002:seq", "tag:yaml.org,2002:map":
            return true
        case let tag?:
            report.add("tags are not supported; remove \(Shown.text(tag))", path: path, at: place(of: node))
            return false
        }
    }
}

extension Tree.Value {
    /// Values in it, itself included.
    fileprivate var count: Int {
        switch self {
        case .plain, .quoted, .secret, .invalid: 1
        case .list(let elements): elements.reduce(1) { $0 + $1.value.count }
        case .mapping(let entries): entries.reduce(1) { $0 + $1.tree.value.count }
        }
    }

    /// Levels of nesting in it, its own included.
    fileprivate var height: Int {
        switch self {
        case .plain, .quoted, .secret, .invalid: 1
        case .list(let elements): 1 + (elements.map(\.value.height).max() ?? 0)
        case .mapping(let entries): 1 + (entries.map(\.tree.value.height).max() ?? 0)
        }
    }
}
