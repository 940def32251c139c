import FastCGI

/// Finds scripts that one route protects but another runs under a different path.
enum ScriptAuthBypassChecker {
    private struct Rule: PathAliasRule {
        static let verb: String = "runs"
        static let requiresProtectedPath: Bool = false

        /// The rules of the route's pools.
        let scriptRules: [ScriptRule]
        /// Whether the fallback script may serve the protected path.
        let isPage: Bool

        init?(_ route: Route, isPage: Bool) {
            guard !route.fastCGIByPool.isEmpty else { return nil }
            self.scriptRules = route.fastCGIByPool.sorted { $0.key < $1.key }.map(\.value.rule)
            self.isPage = isPage
        }

        /// Whether an alias can start with the fallback script, and so lie in another directory.
        var hasFallbackAliases: Bool { self.isPage && self.scriptRules.contains { $0.fallback.map($0.lists) == true } }

        func guessPaths(from samples: [String]) -> [String] {
            let rule: ScriptRule = ScriptRule(scripts: self.scriptRules.flatMap(\.scripts))
            let samples: [String] = samples.map { $0.hasPrefix("/") ? $0 : "/" + $0 }
            let index: String = ScriptRule.indexFileName
            let guesses: [String] = (samples + rule.scripts.map { $0.text.replacing("*", with: "x") }).flatMap {
                path -> [String] in
                let directory: String = path.lastIndex(of: "/").map { String(path[...$0]) } ?? "/"
                return [path, "\(path).php", "\(path)/\(index)", directory, directory + index]
            }
            let paths: [String] = Set(guesses + ["/" + index]).sorted()
            // Scripts make the clearest examples.
            return paths.filter { rule.lists($0) } + paths.filter { !rule.lists($0) }
        }

        func aliases(of path: String) -> [String] {
            self.scriptRules.flatMap { $0.otherPaths(reaching: path, isPage: self.isPage) }
        }
    }

    /// Warns about each route that runs a protected script under an unprotected path; `fields` are the routes' entries.
    static func check(_ routes: [Route], fields: [ConfigurationValue]) {
        guard routes.contains(where: \.restrictsAccess) else { return }
        let index: RouteLookup = RouteLookup(routes)
        // Beside `files`, a path that is only ever denied is a private directory, not a page of the application.
        let pagePaths: Set<Route.Path?> = Set(routes.filter { !$0.fastCGIByPool.isEmpty }.map(\.match.path))
        let forPages: RouteGroups<Rule> = RouteGroups(routes) { Rule($0, isPage: true) }
        let forOthers: RouteGroups<Rule> = RouteGroups(routes) { Rule($0, isPage: $0.staticFiles == nil) }
        let withFallback: [RouteSet] = [forPages, forOthers].map { rules in
            RouteSet(rules.all.filter { rules.group(of: $0).rule.hasFallbackAliases })
        }
        var search: AccessBypassSearch<Rule> = AccessBypassSearch(index, fields: fields)
        var later: RouteSet = forPages.all
        for (position, route) in routes.enumerated() {
            later.remove(position)
            guard route.restrictsAccess else { continue }
            let isPage: Bool = pagePaths.contains(route.match.path)
            let nearby: RouteSet = index.candidates(
                forPathsStartingWith: self.aliasPrefix(index.pathPrefixes[position])
            )
            let candidates: RouteSet = later.intersection(nearby.union(withFallback[isPage ? 0 : 1]))
            search.search(position, among: candidates, rules: isPage ? forPages : forOthers)
        }
        search.report()
    }

    /// Returns what paths with this prefix have in common with their aliases, which may omit the index script.
    private static func aliasPrefix(_ prefix: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        let name: ArraySlice<UInt8> = prefix.lastIndex(of: UInt8(ascii: "/")).map { prefix[($0 + 1)...] } ?? prefix
        return ScriptRule.indexFileName.utf8.starts(with: name) ? prefix.dropLast(name.count) : prefix
    }
}

extension ScriptRule {
    /// Returns other request paths that run the same code as `path`; `isPage` means that the fallback may serve it.
    fileprivate func otherPaths(reaching path: String, isPage: Bool) -> [String] {
        let index: String = "/" + Self.indexFileName
        if self.lists(path) {
            let directories: [String] = path.hasSuffix(index) ? [String(path.dropLast(index.count - 1))] : []
            return directories + (self.allowsPathInfo ? [path + "/x"] : [])
        }
        if path.hasSuffix("/"), self.lists(path + Self.indexFileName) { return [path + Self.indexFileName] }
        guard isPage, let fallback = self.fallback, self.lists(fallback),
            self.script(for: path + "/")?.name == Array(fallback.utf8)
        else { return [] }
        return [fallback + path]
    }
}
