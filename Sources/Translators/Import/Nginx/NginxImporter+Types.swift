import ConfigurationReader

// Imports the MIME types of static files.

extension NginxImporter {
    /// Translates `types` and `default_type` into types by extension, plus response rules for other files.
    func mediaTypes(in scope: NginxScope) -> (typesByExtension: Settings, rules: [Setting]) {
        var typesByExtension = Settings()
        let tables = scope.allDirectives("types")
        for entry in tables.flatMap({ $0.block ?? [] }) {
            for ending in entry.arguments { typesByExtension[[ending]] = .text(entry.name) }
        }
        let standard = "application/octet-stream"
        let otherwise = scope.lastDirective("default_type")?.firstArgument
        // A `types` block replaces the standard types, unless mime.types is also included.
        guard !tables.isEmpty, tables.allSatisfy({ $0.block != nil }) else {
            guard let otherwise, otherwise != standard else { return (typesByExtension, []) }
            return (
                typesByExtension, [["replace": ["content-type": ["regex": .text(standard), "with": .text(otherwise)]]]]
            )
        }
        var rule = Settings()
        rule["match.status"] = [200, 206]
        let known = typesByExtension.entries.compactMap(\.value.text).reduce(into: [String]()) {
            if !$0.contains($1) { $0.append($1) }
        }
        if !known.isEmpty {
            let expression = StringMatchPattern.regex(matchingAnyOf: known.map { .exact($0) })
            rule["match.headers.content-type.regex"] = .text(StringMatchPattern.negatedRegex(of: expression))
        }
        rule["headers.set.content-type"] = .text(otherwise ?? "text/plain")
        return (typesByExtension, [.mapping(rule)])
    }

    /// The text types in nginx's mime.types.
    private static let standardTextMIMETypes = [
        "html": "text/html", "htm": "text/html", "txt": "text/plain", "css": "text/css", "xml": "text/xml",
        "json": "application/json", "js": "application/javascript", "svg": "image/svg+xml",
    ]

    /// The content type implied by the extension of an exact location's path, if any.
    func mediaType(of location: NginxLocation, in scope: NginxScope) -> String? {
        guard location.kind == .exact, let dot = location.pathPattern.lastIndex(of: "."),
            !location.pathPattern[dot...].contains("/")
        else { return nil }
        let ending = location.pathPattern[dot...].dropFirst().lowercased()
        if let type = mediaTypes(in: scope).typesByExtension[[ending]]?.text { return type }
        let hasUsual = scope.allDirectives("types").contains { $0.block == nil }
        return hasUsual || ending == "html" ? Self.standardTextMIMETypes[ending] : nil
    }

    /// Translates `expires` with a content type map into one rule per type.
    ///
    /// Returns nil for other variables.
    func expiresRulesByContentType(_ expires: NginxDirective, in scope: NginxScope) -> [Setting]? {
        let map = scope.definitions("map").last { $0.arguments.last == expires.firstArgument }
        guard let map, map.firstArgument == "$sent_http_content_type" else { return nil }
        let entries = (map.block ?? []).filter { !["hostnames", "volatile"].contains($0.name) }
        let patterns = entries.filter { $0.name != "default" }.map { entry in
            let name = entry.name
            let isRegex = name.hasPrefix("~")
            return (
                pattern: isRegex
                    ? StringMatchPattern(
                        kind: .regexSearch,
                        text: String(name.drop { "~*".contains($0) }),
                        ignoresCase: name.hasPrefix("~*")
                    ) : .exact(name), time: entry
            )
        }
        var rules: [Setting] = []
        func add(_ expression: String, _ entry: NginxDirective) -> Bool {
            if entry.firstArgument == "off" { return true }
            let time = NginxDirective(name: "expires", arguments: [entry.firstArgument], position: entry.position)
            guard let value = Self.expiresSetting(time) else { return false }
            rules.append(["match": ["headers": ["content-type": ["regex": .text(expression)]]], "expires": value])
            return true
        }
        // The last matching response rule wins in Apus, whereas an nginx map uses the first match, trying exact keys
        // first.
        if let otherwise = entries.last(where: { $0.name == "default" }) {
            let others = StringMatchPattern.regex(matchingAnyOf: patterns.map(\.pattern))
            guard add(patterns.isEmpty ? ".*" : StringMatchPattern.negatedRegex(of: others), otherwise) else {
                return nil
            }
        }
        let ordered = patterns.filter { $0.pattern.kind == .exact } + patterns.filter { $0.pattern.kind != .exact }
        for entry in ordered.reversed() {
            guard add(entry.pattern.regex, entry.time) else { return nil }
        }
        return rules
    }
}
