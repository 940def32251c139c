/// Builds the ``ConfigurationTree`` of a configuration file and reports unsupported YAML features.
///
/// There is no implicit typing: `on`, `010` and `1:30` stay strings.
struct YAMLReader {
    /// The maximum number of nodes that aliases may expand to per file, which prevents "billion laughs" attacks.
    static let aliasExpansionLimit = 100_000

    let report: ValidationReport
    private let source: Int
    private let expander: VariableExpander
    /// Anchored values by name.
    private var anchors: [String: AnchoredValue] = [:]
    /// The number of nodes that aliases have expanded to so far.
    private var expandedNodeCount = 0

    /// A value with an anchor.
    private struct AnchoredValue {
        var value: ConfigurationTree.Value
        /// The number of nodes, including this one.
        var nodeCount: Int
        /// The nesting depth, including this node.
        var nestingDepth: Int
    }

    /// Parses a file; reports an error and returns nil on failure.
    ///
    /// `source` is the file's index in the report, and `expander` substitutes `${env:NAME}` and `${file:PATH}`.
    static func tree(
        of yaml: String,
        report: ValidationReport,
        source: Int = 0,
        expander: VariableExpander = VariableExpander(environment: EmptyConfigurationEnvironment(), directory: "")
    ) -> ConfigurationTree? {
        do throws(YAMLFailure) {
            guard let root = try YAMLComposer.root(of: yaml) else {
                // An included file may have nothing but comments.
                if source > 0 {
                    return ConfigurationTree(value: .mapping([]), location: SourceLocation(line: 1, column: 1))
                }
                report.add("is empty; it needs at least listeners and pools")
                return nil
            }
            var reader = YAMLReader(report: report, source: source, expander: expander)
            return reader.tree(root, path: "", depth: 1)
        } catch {
            YAMLSyntaxError(error, in: yaml).add(to: report, source: source)
            return nil
        }
    }

    private init(report: ValidationReport, source: Int, expander: VariableExpander) {
        self.report = report
        self.source = source
        self.expander = expander
    }

    /// Converts the node at a key path, `depth` levels below the root.
    mutating func tree(_ node: YAMLNode, path: String, depth: Int) -> ConfigurationTree {
        let value: ConfigurationTree.Value
        if case .alias(let name) = node.content {
            value = self.value(named: name, path: path, at: sourceLocation(of: node), depth: depth)
        } else {
            value = self.value(node, path: path, depth: depth)
        }
        if let anchor = node.anchor {
            anchors[anchor] = AnchoredValue(value: value, nodeCount: value.nodeCount, nestingDepth: value.nestingDepth)
        }
        return ConfigurationTree(value: value, location: sourceLocation(of: node))
    }

    /// A node's location, including the file index.
    func sourceLocation(of node: YAMLNode) -> SourceLocation {
        var location = node.location
        location.fileIndex = source
        return location
    }

    private mutating func value(_ node: YAMLNode, path: String, depth: Int) -> ConfigurationTree.Value {
        switch node.content {
        case .tooDeep, .alias:
            reportTooDeep(path: path, at: sourceLocation(of: node))
            return .invalid
        case .scalar(let text, let isPlain):
            guard hasSupportedTag(node, path: path) else { return .invalid }
            if isPlain { warnOfCurlyQuotes(of: text, path: path, at: sourceLocation(of: node)) }
            return expander.expandedValue(
                of: text,
                isPlain: isPlain,
                path: path,
                at: sourceLocation(of: node),
                report: report
            )
        case .sequence(let elements):
            guard hasSupportedTag(node, path: path) else { return .invalid }
            var trees: [ConfigurationTree] = []
            for (index, element) in elements.enumerated() {
                trees.append(tree(element, path: "\(path)[\(index)]", depth: depth + 1))
            }
            return .list(trees)
        case .mapping(let pairs):
            guard hasSupportedTag(node, path: path) else { return .invalid }
            return .mapping(entries(of: pairs, path: path, depth: depth + 1))
        }
    }

    /// Resolves an alias.
    private mutating func value(named name: String, path: String, at location: SourceLocation, depth: Int)
        -> ConfigurationTree.Value
    {
        guard let anchored = anchors[name] else {
            report.add(
                "no earlier anchor is named &\(DiagnosticText.sanitized(name)); put text that begins with * in quotes",
                path: path,
                at: location
            )
            return .invalid
        }
        guard depth + anchored.nestingDepth - 1 <= YAMLComposer.depthLimit else {
            reportTooDeep(path: path, at: location)
            return .invalid
        }
        let isFirstBeyond = expandedNodeCount <= Self.aliasExpansionLimit
        expandedNodeCount += anchored.nodeCount
        guard expandedNodeCount <= Self.aliasExpansionLimit else {
            if isFirstBeyond {
                let limit = Self.aliasExpansionLimit
                report.add("aliases expand to more than \(limit) values; use fewer", path: path, at: location)
            }
            return .invalid
        }
        return anchored.value
    }

    private func reportTooDeep(path: String, at location: SourceLocation) {
        report.add("is nested too deeply; the limit is \(YAMLComposer.depthLimit) levels", path: path, at: location)
    }

    /// Warns of a scalar in curly quotes, which YAML treats as part of the text.
    private func warnOfCurlyQuotes(of text: String, path: String, at location: SourceLocation) {
        guard let first = text.unicodeScalars.first, let last = text.unicodeScalars.last,
            HiddenCharacters.isCurlyQuote(first), HiddenCharacters.isCurlyQuote(last)
        else { return }
        report.warnUnlessErrors("the curly quotes are part of the value; use \" to quote it", path: path, at: location)
    }

    /// Rejects tags, which would reintroduce YAML typing, except for the redundant `str`, `seq` and `map`.
    private func hasSupportedTag(_ node: YAMLNode, path: String) -> Bool {
        switch node.tag {
        case nil, "tag:yaml.org,2002:str", "tag:yaml.org,2002:seq", "tag:yaml.org,2002:map":
            return true
        case let tag?:
            report.add(
                "tags are not supported; remove \(DiagnosticText.quoted(tag))",
                path: path,
                at: sourceLocation(of: node)
            )
            return false
        }
    }
}

extension ConfigurationTree.Value {
    /// The number of nodes, including this one.
    fileprivate var nodeCount: Int {
        switch self {
        case .plain, .quoted, .secret, .invalid: 1
        case .list(let elements): elements.reduce(1) { $0 + $1.value.nodeCount }
        case .mapping(let entries): entries.reduce(1) { $0 + $1.tree.value.nodeCount }
        }
    }

    /// The nesting depth, including this node.
    fileprivate var nestingDepth: Int {
        switch self {
        case .plain, .quoted, .secret, .invalid: 1
        case .list(let elements): 1 + (elements.map(\.value.nestingDepth).max() ?? 0)
        case .mapping(let entries): 1 + (entries.map(\.tree.value.nestingDepth).max() ?? 0)
        }
    }
}
