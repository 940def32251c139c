import ConfigurationReader

/// A parsed `location` directive.
struct NginxLocation {
    /// The match type, in order of precedence.
    enum MatchType: Int {
        case exact, priorityPrefix, regex, prefix, named
    }

    var directive: NginxDirective
    var kind: MatchType
    /// The exact path, prefix or regex.
    var pathPattern: String
    var ignoresCase = false

    init(_ directive: NginxDirective) {
        self.directive = directive
        let modifier = directive.firstArgument
        pathPattern = directive.arguments.last ?? "/"
        switch (directive.arguments.count, modifier) {
        case (2, "="): kind = .exact
        case (2, "^~"): kind = .priorityPrefix
        case (2, "~"): kind = .regex
        case (2, "~*"): (kind, ignoresCase) = (.regex, true)
        case (1, _) where modifier.hasPrefix("@"): kind = .named
        // The modifier may stand right before the path: location =/x, location ~\.php$.
        case (1, _) where modifier.hasPrefix("="): (kind, pathPattern) = (.exact, String(modifier.dropFirst()))
        case (1, _) where modifier.hasPrefix("^~"):
            (kind, pathPattern) = (.priorityPrefix, String(modifier.dropFirst(2)))
        case (1, _) where modifier.hasPrefix("~*"):
            (kind, pathPattern, ignoresCase) = (.regex, String(modifier.dropFirst(2)), true)
        case (1, _) where modifier.hasPrefix("~"): (kind, pathPattern) = (.regex, String(modifier.dropFirst()))
        default: kind = .prefix
        }
    }

    var isPrefix: Bool { kind == .priorityPrefix || kind == .prefix }

    /// The common prefix of all matching paths, without a trailing slash.
    ///
    /// May be empty.
    var literalPrefix: String {
        let isDirectory: Bool = isPrefix || kind == .exact && pathPattern.hasSuffix("/")
        let start = isDirectory ? RouteMatchBuilder.withoutTrailingSlash(pathPattern) : ""
        return start == "/" ? "" : start
    }

    /// The deepest directory that the location's path or regex starts with, such as /a/ for `^/a/.*html`.
    var leadingDirectory: String {
        let literal: Substring =
            kind == .regex ? pathPattern.dropFirst().prefix(while: \.isLiteralInPathRegex) : pathPattern[...]
        guard literal.hasPrefix("/"), let end = literal.lastIndex(of: "/") else { return "/" }
        return String(literal[...end])
    }

    /// Paths that the location is likely to match.
    var samplePaths: [String] {
        guard kind == .regex else { return kind == .named ? [] : [pathPattern] }
        return RegexSampler.samples(of: pathPattern).map { $0.hasPrefix("/") ? $0 : "/x" + $0 }
    }

    /// Whether the location proxies to a backend.
    var isProxied: Bool { (directive.block ?? []).contains { ["proxy_pass", "grpc_pass"].contains($0.name) } }

    /// Whether nginx redirects /path to this location if the location's path is /path/.
    var redirectsToTrailingSlash: Bool {
        (directive.block ?? []).contains {
            $0.name.hasSuffix("_pass") && NginxImporter.contentHandlerDirectives.contains($0.name)
        }
    }

    /// Whether the location is marked `internal`.
    var isInternal: Bool { (directive.block ?? []).contains { $0.name == "internal" } }

    /// Whether this is an exact location with no directives other than `root` and `alias`.
    var onlyLocatesOneFile: Bool {
        kind == .exact && directive.descendants.allSatisfy { ["root", "alias"].contains($0.name) }
    }

    /// Whether the location only serves static files.
    var servesOnlyStaticFiles: Bool {
        servesFilesToClients && !(directive.block ?? []).contains { ["return", "rewrite"].contains($0.name) }
    }

    /// Whether the nginx location serves its files to clients, possibly under another path, instead of executing or
    /// denying them.
    var servesFilesToClients: Bool {
        !handlesRequestsWithoutFiles && !(directive.block ?? []).contains { $0.name == "deny" }
    }

    /// Whether the location uses a content handler, `return` or `rewrite` instead of sending the requested file.
    var handlesRequestsWithoutFiles: Bool {
        (directive.block ?? []).contains { directive in
            NginxImporter.contentHandlerDirectives.contains(directive.name)
                || ["return", "rewrite"].contains(directive.name) && !directive.isRedirect
                    && directive.arguments.last != "break"
        }
    }

    /// Whether the location can match a path with a trailing slash.
    var mayMatchTrailingSlash: Bool {
        switch kind {
        case .exact: pathPattern.hasSuffix("/")
        case .regex:
            !pathPattern.hasSuffix("$") || ["/$", ".*$", ".+$", ".*)$", ".+)$"].contains(where: pathPattern.hasSuffix)
                || samplePaths.flatMap(\.nearbyDirectories).contains(where: regexMatches)
        case .priorityPrefix, .prefix, .named: true
        }
    }

    /// Whether the location matches a path, ignoring precedence.
    func matchesPath(_ path: String) -> Bool {
        switch kind {
        case .exact: path == pathPattern
        case .priorityPrefix, .prefix: path.hasPrefix(pathPattern)
        case .regex: regexMatches(path)
        case .named: false
        }
    }

    /// Whether the location's regex matches a path.
    func regexMatches(_ path: String) -> Bool {
        StringMatchPattern(kind: .regexSearch, text: pathPattern, ignoresCase: ignoresCase).matches(path) == true
    }

    var pathMatchPattern: StringMatchPattern {
        StringMatchPattern(
            kind: kind == .regex ? .regexSearch : isPrefix ? .prefix : .exact,
            text: pathPattern,
            ignoresCase: ignoresCase
        )
    }

    var pathCondition: ConditionExpression {
        if kind == .named { return .constant(false) }
        return isPrefix && pathPattern == "/" ? .constant(true) : .condition(.path, [pathMatchPattern])
    }

    /// The locations sorted so that the first match wins.
    static func sortedByPrecedence(_ directives: [NginxDirective]) -> [Self] {
        var locations = directives.filter { $0.name == "location" }.map(Self.init).filter { $0.kind != .named }
        guard locations.count > 1 else { return locations }
        let first = locations.filter { $0.kind == .priorityPrefix }.map(\.pathPattern)
        // A `^~` location sorts before regex locations. Give the same rank to any longer prefix under it, so that the
        // longest prefix still wins.
        for index in locations.indices where locations[index].kind == .prefix {
            let text = locations[index].pathPattern
            if first.contains(where: { text.hasPrefix($0) }) { locations[index].kind = .priorityPrefix }
        }
        return locations.enumerated().sorted { one, other in
            let (left, right) = (one.element, other.element)
            if left.kind != right.kind { return left.kind.rawValue < right.kind.rawValue }
            if left.isPrefix, left.pathPattern.count != right.pathPattern.count {
                return left.pathPattern.count > right.pathPattern.count
            }
            return one.offset < other.offset
        }.map(\.element)
    }
}

extension String {
    /// The path's parent directory and the path as a directory, each with a subdirectory.
    ///
    /// Omits hidden directories, which Apus does not serve, and those named like scripts.
    var nearbyDirectories: [String] {
        let parent: String = lastIndex(of: "/").map { String(self[...$0]) } ?? "/"
        return [parent, withTrailingSlash].filter { directory in
            !directory.split(separator: "/").contains { name in
                name.hasPrefix(".") && name != ".well-known" || NginxImporter.isScript(String(name))
            }
        }.flatMap { [$0, $0 + "x/"] }
    }
}
