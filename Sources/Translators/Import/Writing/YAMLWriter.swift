import ConfigurationReader

/// Writes a configuration as readable YAML: flow style for small mappings, block style otherwise.
struct YAMLWriter {
    /// The maximum width of a flow-style line.
    private static let maxFlowWidth = 100
    private static let commentWidth = 118

    private var output = ""
    private var anchors: YAMLAnchorAssigner

    /// Renders a configuration and its comments.
    static func render(_ config: ImportedConfig) -> String {
        let twins: [Int: Int] = config.earlierListenersWithSameRoutes
        let anchored: Set<Int> = Set(twins.values)
        let routes: [ImportedRoute] = config.listeners.indices.flatMap {
            twins[$0] == nil ? config.listeners[$0].routes : []
        }
        var writer = Self(anchors: YAMLAnchorAssigner(routes))
        writer.writeComment(config.comments, indent: 0)
        if !config.comments.isEmpty { writer.output += "\n" }
        writer.output += "listeners:\n"
        for (index, listener) in config.listeners.enumerated() {
            writer.writeListener(
                listener,
                twin: twins[index].map { config.listeners[$0] },
                isAnchored: anchored.contains(index)
            )
        }
        writer.output += "\npools:\n"
        for pool in config.pools {
            writer.writeComment(pool.comments, indent: 2)
            writer.writeLine(2, YAMLScalarFormatter.formatted(pool.name, isInFlowCollection: false) + ":")
            writer.writeEntries(YAMLKeyOrder.sorted(pool.settings), indent: 4)
        }
        for entry in config.settings.entries {
            writer.output += "\n"
            writer.writeEntry(entry.key, entry.value, indent: 0)
        }
        return writer.output
    }

    private mutating func writeLine(_ indent: Int, _ text: String) {
        self.output += String(repeating: " ", count: indent) + text + "\n"
    }

    // MARK: Listeners

    private mutating func writeListener(
        _ listener: ImportedConfig.Listener,
        twin: ImportedConfig.Listener?,
        isAnchored: Bool
    ) {
        writeComment(listener.comments, indent: 2)
        writeLine(2, YAMLScalarFormatter.formatted(listener.name, isInFlowCollection: false) + ":")
        var settings = listener.settings
        settings["address"] = .text(listener.address)
        if listener.kind != .http { settings["protocol"] = .text(listener.kind.rawValue) }
        writeEntries(YAMLKeyOrder.sorted(settings), indent: 4)
        if let route = listener.routes.first, listener.routes.count == 1, route.isPlainCatchAllToPool {
            writeComment(route.comments, indent: 4)
            return writeEntries(route.actionSettings, indent: 4)
        }
        if let twin {
            return writeLine(4, "routes: *\(Self.routesAnchorName(twin))")
        }
        writeLine(4, isAnchored ? "routes: &\(Self.routesAnchorName(listener))" : "routes:")
        for route in listener.routes { self.writeRoute(route) }
    }

    private static func routesAnchorName(_ listener: ImportedConfig.Listener) -> String {
        String(listener.name.map { $0.isLetter || $0.isNumber || $0 == "-" ? $0 : "-" })
    }

    private mutating func writeRoute(_ route: ImportedRoute) {
        writeComment(route.comments, indent: 6)
        var all = Settings()
        let replacesPrefix = route.settings["rewrite.path_prefix"] ?? route.actionSettings["redirect.path_prefix"]
        let match = route.match.settings(routeRewritesPrefix: replacesPrefix != nil)
        if !match.isEmpty { all["match"] = .mapping(match) }
        all.entries += route.settings.entries + route.actionSettings.entries
        writeElement(.mapping(YAMLKeyOrder.sorted(all)), indent: 6, forcesBlockStyle: true)
    }

    // MARK: Values

    private mutating func writeEntries(_ settings: Settings, indent: Int) {
        for entry in settings.entries { self.writeEntry(entry.key, entry.value, indent: indent) }
    }

    private mutating func writeEntry(_ key: String, _ value: Setting, indent: Int) {
        var name = YAMLScalarFormatter.formatted(key, isInFlowCollection: false) + ":"
        if let mark = anchors.anchorOrAlias(value) {
            name += " " + mark.text
            if mark.isReference { return writeLine(indent, name) }
        }
        let flow =
            value.text.map { YAMLScalarFormatter.formatted($0, isInFlowCollection: false) }
            ?? Self.renderInFlowStyle(value)
        let isList = key == "backends" && value.elements.count > 1
        if !isList && indent + name.count + flow.count < Self.maxFlowWidth || value.text != nil {
            return writeLine(indent, "\(name) \(flow)")
        }
        writeLine(indent, name)
        switch value {
        case .text: break
        case .mapping(let settings): writeEntries(YAMLKeyOrder.sorted(settings), indent: indent + 2)
        case .list(let elements): for element in elements { self.writeElement(element, indent: indent + 2) }
        }
    }

    /// Writes a list element.
    ///
    /// If `forcesBlockStyle` is set, a mapping is always written in block style.
    private mutating func writeElement(_ value: Setting, indent: Int, forcesBlockStyle: Bool = false) {
        lazy var flow: String =
            value.text.map { YAMLScalarFormatter.formatted($0, isInFlowCollection: false) }
            ?? Self.renderInFlowStyle(value)
        guard case .mapping(let settings) = value, forcesBlockStyle || indent + flow.count >= Self.maxFlowWidth else {
            return writeLine(indent, "- \(flow)")
        }
        // Put the first key of a YAML list item on the same line as its dash, which replaces that key's indentation.
        var element: String = ""
        swap(&element, &output)
        writeEntries(settings, indent: indent + 2)
        swap(&element, &output)
        output += String(repeating: " ", count: indent) + "- " + element.dropFirst(indent + 2)
    }

    /// Renders a value in flow style, on one line.
    static func renderInFlowStyle(_ value: Setting) -> String {
        switch value {
        case .text(let text): YAMLScalarFormatter.formatted(text, isInFlowCollection: true)
        case .list(let elements): "[" + elements.map(renderInFlowStyle).joined(separator: ", ") + "]"
        case .mapping(let settings):
            "{"
                + YAMLKeyOrder.sorted(settings).entries.map {
                    "\(YAMLScalarFormatter.formatted($0.key, isInFlowCollection: true)): \(renderInFlowStyle($0.value))"
                }
                .joined(separator: ", ") + "}"
        }
    }

    // MARK: Comments

    private mutating func writeComment(_ lines: [String], indent: Int) {
        for line in lines {
            var row = "#"
            for word in line.split(whereSeparator: \.isWhitespace) {
                if row.count > 3, indent + row.count + word.count >= Self.commentWidth {
                    self.writeLine(indent, row)
                    row = "#  "
                }
                row += " " + word
            }
            self.writeLine(indent, row)
        }
    }
}

extension ImportedRoute {
    /// Whether the route sends all requests to one pool and has no other settings.
    fileprivate var isPlainCatchAllToPool: Bool {
        match.matchesAllRequests && settings.isEmpty && actionSettings.entries.map(\.key) == ["pool"]
    }

    /// The route without its comments and origin.
    fileprivate var withoutComments: Self {
        var route = self
        (route.comments, route.origin) = ([], nil)
        return route
    }
}

extension ImportedConfig.Listener {
    fileprivate func hasSameRoutes(as other: Self) -> Bool {
        kind == other.kind && routes.elementsEqual(other.routes) { $0.withoutComments == $1.withoutComments }
    }
}

extension ImportedConfig {
    /// Maps the index of each listener that repeats another's routes, and so uses a YAML alias, to the other's index.
    fileprivate var earlierListenersWithSameRoutes: [Int: Int] {
        var twins: [Int: Int] = [:]
        var candidates: [[Settings]: [Int]] = [:]
        for (index, listener) in listeners.enumerated() {
            let key: [Settings] = listener.routes.map { $0.actionSettings }
            twins[index] = candidates[key]?.first { listeners[$0].hasSameRoutes(as: listener) }
            if twins[index] == nil { candidates[key, default: []].append(index) }
        }
        return twins
    }
}
