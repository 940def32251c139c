import ApusConfiguration

/// Writes a configuration as readable YAML: flow style for small mappings, block style otherwise.
struct YAMLWriter {
    /// The maximum width of a flow-style line.
    private static let maxFlowWidth = 100
    private static let commentWidth = 118

    private var text = ""
    private var anchors: YAMLAnchors

    /// Renders a configuration and its comments.
    static func render(of site: ImportedConfig) -> String {
        var writer = Self(anchors: YAMLAnchors(site.writtenRoutes))
        writer.writeComment(site.comments, indent: 0)
        if !site.comments.isEmpty { writer.text += "\n" }
        writer.text += "listeners:\n"
        for index in site.listeners.indices { writer.writeListener(index, of: site.listeners) }
        writer.text += "\npools:\n"
        for pool in site.pools {
            writer.writeComment(pool.comments, indent: 2)
            writer.writeLine(2, YAMLScalar.formatted(pool.name, isInFlow: false) + ":")
            writer.writeEntries(YAMLKeyOrder.sorted(pool.settings), indent: 4)
        }
        for entry in site.settings.entries {
            writer.text += "\n"
            writer.writeEntry(entry.key, entry.value, indent: 0)
        }
        return writer.text
    }

    private mutating func writeLine(_ indent: Int, _ text: String) {
        self.text += String(repeating: " ", count: indent) + text + "\n"
    }

    // MARK: Listeners

    private mutating func writeListener(_ index: Int, of listeners: [ImportedConfig.Listener]) {
        let listener = listeners[index]
        writeComment(listener.comments, indent: 2)
        writeLine(2, YAMLScalar.formatted(listener.name, isInFlow: false) + ":")
        var settings = listener.settings
        settings["address"] = .text(listener.address)
        if listener.kind != .http { settings["protocol"] = .text(listener.kind.rawValue) }
        writeEntries(YAMLKeyOrder.sorted(settings), indent: 4)
        if let route = listener.routes.first, listener.routes.count == 1, route.isPoolOnly {
            writeComment(route.comments, indent: 4)
            return writeEntries(route.target, indent: 4)
        }
        if let twin = listeners[..<index].first(where: { $0.hasSameRoutes(of: listener) }) {
            return writeLine(4, "routes: *\(Self.anchor(twin))")
        }
        let hasTwin = listeners[(index + 1)...].contains { $0.hasSameRoutes(of: listener) }
        writeLine(4, hasTwin ? "routes: &\(Self.anchor(listener))" : "routes:")
        for route in listener.routes { self.writeRoute(route) }
    }

    private static func anchor(_ listener: ImportedConfig.Listener) -> String {
        String(listener.name.map { $0.isLetter || $0.isNumber || $0 == "-" ? $0 : "-" })
    }

    private mutating func writeRoute(_ route: ImportedRoute) {
        writeComment(route.comments, indent: 6)
        var all = Settings()
        let replacesPrefix = route.settings["rewrite.path_prefix"] ?? route.target["redirect.path_prefix"]
        let match = route.match.settings(replacesPrefix: replacesPrefix != nil)
        if !match.isEmpty { all["match"] = .mapping(match) }
        all.entries += route.settings.entries + route.target.entries
        writeElement(.mapping(YAMLKeyOrder.sorted(all)), indent: 6, isBlock: true)
    }

    // MARK: Values

    private mutating func writeEntries(_ settings: Settings, indent: Int) {
        for entry in settings.entries { self.writeEntry(entry.key, entry.value, indent: indent) }
    }

    private mutating func writeEntry(_ key: String, _ value: Setting, indent: Int) {
        var name = YAMLScalar.formatted(key, isInFlow: false) + ":"
        if let mark = anchors.anchor(value) {
            name += " " + mark.text
            if mark.isReference { return writeLine(indent, name) }
        }
        let flow = value.text.map { YAMLScalar.formatted($0, isInFlow: false) } ?? Self.flowStyle(value)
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
    /// `isBlock` forces block style.
    private mutating func writeElement(_ value: Setting, indent: Int, isBlock: Bool = false) {
        let flow = value.text.map { YAMLScalar.formatted($0, isInFlow: false) } ?? Self.flowStyle(value)
        guard case .mapping(let settings) = value, isBlock || indent + flow.count >= Self.maxFlowWidth else {
            return writeLine(indent, "- \(flow)")
        }
        // The first key follows the dash, which takes the place of its indentation.
        let before = text
        text = ""
        writeEntries(settings, indent: indent + 2)
        text = before + String(repeating: " ", count: indent) + "- " + text.dropFirst(indent + 2)
    }

    /// Renders a value in flow style, on one line.
    static func flowStyle(_ value: Setting) -> String {
        switch value {
        case .text(let text): YAMLScalar.formatted(text, isInFlow: true)
        case .list(let elements): "[" + elements.map(flowStyle).joined(separator: ", ") + "]"
        case .mapping(let settings):
            "{"
                + YAMLKeyOrder.sorted(settings).entries.map {
                    "\(YAMLScalar.formatted($0.key, isInFlow: true)): \(flowStyle($0.value))"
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
    /// Whether the route only names a pool.
    fileprivate var isPoolOnly: Bool { match.matchesAllRequests && settings.isEmpty && target["pool"] != nil }

    /// The route without its comments and origin.
    fileprivate var withoutComments: Self {
        var route = self
        (route.comments, route.origin) = ([], nil)
        return route
    }
}

extension ImportedConfig.Listener {
    fileprivate func hasSameRoutes(of other: Self) -> Bool {
        kind == other.kind && routes.map(\.withoutComments) == other.routes.map(\.withoutComments)
    }
}

extension ImportedConfig {
    /// The routes to write.
    ///
    /// Listeners with identical routes alias the first.
    fileprivate var writtenRoutes: [ImportedRoute] {
        listeners.indices.filter { index in !listeners[..<index].contains { $0.hasSameRoutes(of: listeners[index]) } }
            .flatMap { listeners[$0].routes }
    }
}
