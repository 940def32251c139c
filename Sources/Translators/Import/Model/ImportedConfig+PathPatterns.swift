import ConfigurationReader

// Handles the paths that a protective regex matched in the source proxy, but misses in Apus.

extension ImportedConfig {
    /// Reports the regexes of limits, header rules and maps, which do not see the path parameters that they searched.
    func reportPathParameters(_ diagnostics: ImportDiagnosticCollector) {
        let advice: String =
            "path patterns ignore parameters, so a rule for .php misses /x;.php: if the backend serves such paths, protect them there"
        for listener in listeners {
            for route in listener.routes where missesParameters(route) {
                let fallback: ImportedRoute.SourceDirective = .init(
                    directive: "listener \(listener.name)",
                    position: diagnostics.start
                )
                diagnostics.add(.mayBreak, route.origin ?? fallback, advice)
            }
        }
    }

    /// A route's denial or authentication also matches a path with its parameters, unless its regex has exclusions.
    private func missesParameters(_ route: ImportedRoute) -> Bool {
        protectivePatterns(of: route).contains {
            route.match.path != .regex($0) || $0.contains("(?!") || !route.deniesRequests && !route.authenticates
        }
    }

    /// Denies the paths that end in a newline where they could evade a regex, since nginx's `$` also matches before one.
    mutating func denyTrailingNewlines(_ diagnostics: ImportDiagnosticCollector) {
        let advice: String = "all paths that end in %0a get 403, because they would evade a regex that ends in $"
        for (index, listener) in listeners.enumerated() {
            let anchored: ImportedRoute? = listener.routes.first { route in
                protectivePatterns(of: route).contains { $0.contains("$") || !$0.hasSuffix(".*") }
            }
            guard let anchored else { continue }
            let position: FilePosition = anchored.origin?.position ?? diagnostics.start
            let comment: String = diagnostics.add(.mayBreak, "listener \(listener.name)", at: position, advice)
            var route: ImportedRoute = .responding(withStatus: 403, comments: [comment])
            route.match.path = .regex(#".*\n"#)
            listeners[index].routes.insert(route, at: 0)
        }
    }

    /// The path regexes, of the route or its maps, that decide whether a request is denied, limited or loses headers.
    private func protectivePatterns(of route: ImportedRoute) -> [String] {
        let protections: [Setting] = ImportedRoute.protectionKeys.compactMap { route.settings[$0] }
        var patterns: [String] = []
        if case .regex(let regex) = route.match.path, route.deniesRequests || !protections.isEmpty {
            patterns.append(regex)
        }
        // A map on any route counts, because a denial may be imported as the fallback of the routes that negate it.
        var names: [String] = route.match.valueConditions.filter { $0.sectionKey == "maps" }.map(\.name)
        if route.fixedStatus.map({ $0 < 400 }) ?? (route.actionSettings["redirect"] != nil) { names = [] }
        names += Self.referencedMapNames(in: protections.flatMap(\.allStrings))
        var visited: Set<String> = []
        while let name = names.popLast() {
            guard visited.insert(name).inserted, let map = settings[["maps", name]] else { continue }
            names += Self.referencedMapNames(in: map.allStrings)
            guard map.settings["key"]?.text?.contains("${path}") == true else { continue }
            // A map searches, so its regexes are open-ended.
            patterns += (map.settings["regex"]?.settings.entries ?? []).map { $0.key + ".*" }
        }
        return patterns
    }
}
