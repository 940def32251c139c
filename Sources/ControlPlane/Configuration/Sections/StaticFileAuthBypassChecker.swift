/// Finds static files that one route protects but another exposes under a different path, through `index` or `try`.
enum StaticFileAuthBypassChecker {
    private struct Rule: PathAliasRule {
        static let verb: String = "serves"
        static let requiresProtectedPath: Bool = true

        let indexFileNames: [String]
        let tryPaths: [String]

        /// Returns the top-level index pages.
        func guessPaths(from samples: [String]) -> [String] { self.indexFileNames.map { "/" + $0 } }

        /// Returns the other request paths under which `index` or `try` would serve the file at `path`.
        func aliases(of path: String) -> [String] {
            let variable: String = Route.Files.pathVariable
            let suffixes = self.tryPaths.filter { $0.hasPrefix(variable) }.map { $0.dropFirst(variable.count) }
            return self.indexFileNames.filter { path.hasSuffix("/" + $0) }.map { String(path.dropLast($0.count)) }
                + suffixes.filter { !$0.isEmpty && $0 != "/" && path.hasSuffix($0) }.map {
                    String(path.dropLast($0.count))
                }
                + (self.tryPaths.contains(path) ? ["/any-missing-file"] : [])
        }
    }

    /// Warns about each route that serves a protected file under an unprotected path; `field` is the listener's entry.
    static func check(_ listener: Listener, _ field: ConfigurationValue) {
        let routes: [Route] = listener.routes
        guard routes.contains(where: { $0.staticFiles != nil }), routes.contains(where: \.restrictsAccess),
            let fields = field.entry("routes")?.list(of: "routes", limit: .max), fields.count == routes.count
        else { return }
        let index: RouteLookup = RouteLookup(routes)
        let rules: RouteGroups<Rule> = RouteGroups(routes) { route in
            route.staticFiles.map { Rule(indexFileNames: $0.indexFileNames, tryPaths: $0.tryPaths) }
        }
        var search: AccessBypassSearch<Rule> = AccessBypassSearch(index, fields: fields)
        var later: RouteSet = rules.all
        for (position, route) in routes.enumerated() {
            later.remove(position)
            guard route.restrictsAccess else { continue }
            let nearby: RouteSet = index.candidates(forPathsStartingWith: index.pathPrefixes[position])
            search.search(position, among: later.intersection(nearby), rules: rules)
        }
        search.report(at: "files")
    }
}
