import ConfigurationReader

// Imports `fastcgi_pass`.
extension NginxImporter {
    /// The routes for a `fastcgi_pass`: one per possible value of its variables.
    ///
    /// `redirect` is nil for the location's own requests.
    func fastCGISteps(_ directive: NginxDirective, in scope: NginxScope, redirect: NginxFastCGILocation.Redirect? = nil)
        -> [RoutingTreeNode]
    {
        func closed(_ source: ImportedRoute.SourceDirective, _ advice: String) -> ImportedRoute {
            var route: ImportedRoute = .notImplemented(diagnostics.add(.returns501, source, advice))
            route.origin = directive.origin
            return route
        }
        var scope: NginxScope = scope
        scope.readsFastCGI = true
        let settings: Settings
        do {
            settings = try NginxFastCGILocation(directive, in: scope, diagnostics: diagnostics).settings(for: redirect)
        } catch {
            return [.route(.constant(true), closed(error.source, error.advice))]
        }
        directive.receipt.consume()
        let steps: [RoutingTreeNode] = scope.possibleExpansions(of: directive.firstArgument).map { possible in
            var target: NginxProxyPassTarget? = NginxProxyPassTarget(possible.text, isGRPC: false)
            target?.isFastCGI = true
            guard !possible.when.hasUnknownCondition, let target, let pool = findOrCreatePool(for: target, in: scope)
            else {
                return .route(
                    possible.when,
                    closed(directive.origin, "unsupported target: add a pool and a route for each backend")
                )
            }
            var route: ImportedRoute = .proxying(toPool: pool)
            route.actionSettings["fastcgi"] = .mapping(sharing(settings, withPool: pool))
            (route.origin, route.settings) = (
                directive.origin, proxyRouteSettings(in: scope, target: target, pool: pool)
            )
            if case .path(let expression)? = scope.captureGroups { route.pathCaptures.captureRegex = expression }
            if let prefix = settings["prefix"]?.text { route.rewritePathPrefix(prefix + "/", to: "/") }
            addCache(to: &route, in: scope)
            return .route(possible.when, route)
        }
        guard redirect == nil, settings["prefix"] != nil, let alias = scope.aliasLocation, alias.isPrefix else {
            return steps
        }
        return confining(steps, toAlias: alias.pathPattern, in: scope)
    }

    /// Gives a pool the root of its first route, and returns the `fastcgi` settings that are left for a route.
    private func sharing(_ settings: Settings, withPool name: String) -> Settings {
        let index: Int = importedConfig.findOrAddPool(named: name)
        var own: Settings = settings
        var shared: Settings = importedConfig.pools[index].settings["fastcgi"]?.settings ?? Settings()
        shared["root"] = shared["root"] ?? own["root"]
        if shared["root"] == own["root"] { own["root"] = nil }
        // nginx resolves only `$realpath_root`, whereas Apus resolves the root of a Unix socket by default.
        if importedConfig.pools[index].settings["backends"]?.allStrings.contains(where: { $0.hasPrefix("unix:") })
            == true
        {
            shared["resolve_root"] = "false"
        }
        // WordPress and others choose the form of their URLs by the server's name.
        shared["params.SERVER_SOFTWARE"] = "nginx"
        importedConfig.pools[index].settings["fastcgi"] = .mapping(shared)
        return own
    }

    /// Records that a server's directives affect no other server, and those of a location that only proxies no script.
    func recordIsolatedGroups(of servers: [NginxDirective], in scope: NginxScope) {
        guard !scope.occurrences("fastcgi_pass").isEmpty else { return }
        func positions(_ directives: [NginxDirective]) -> Set<FilePosition> {
            Set((directives.withDescendants).map(\.position))
        }
        func onlyProxies(_ directive: NginxDirective) -> Bool {
            directive.name == "location" && NginxLocation(directive).isProxied
                && !directive.descendants.contains {
                    ["location", "try_files", "rewrite", "error_page", "fastcgi_pass"].contains($0.name)
                }
        }
        let shared: Set<FilePosition> = positions(scope.enclosingBlocks.joined().filter { $0.name != "server" })
        for block in servers.compactMap(\.block) {
            let proxies: [NginxDirective] = block.filter(onlyProxies)
            // A location's own line decides which requests are left for the others.
            let own: Set<FilePosition> = positions(block.filter { !onlyProxies($0) }).union(proxies.map(\.position))
            importedConfig.isolatedGroups += [own, positions(proxies)].map { $0.filter { !shared.contains($0) } }
        }
    }

}

extension NginxScope {
    /// Whether the enclosing `server` block has a `fastcgi_pass`.
    var serverRunsScripts: Bool { serverIndex.descendantsByName["fastcgi_pass"] != nil }
}
