import ConfigurationReader

// Imports the locations with static files whose index file or `try_files` fallback is a script.
extension NginxImporter {
    /// The route for the missing files that satisfy a condition.
    private typealias ScriptFallback = (when: ConditionExpression, route: ImportedRoute)

    /// Returns nil for other locations, and if the script's location has rules that Apus would skip.
    func scriptSiteSteps(in scope: NginxScope, location: NginxLocation?) -> [RoutingTreeNode]? {
        guard scope.serverRunsScripts, !scope.currentPath.isRewritten, let root = NginxDocumentRoot(scope, environment),
            root.filePathTemplate == nil, root.singleFilePath == nil
        else { return nil }
        let tried: NginxDirective? = scope.tryFilesDirective
        let fallbacks: [ScriptFallback]? = tried.flatMap { scriptFallbacks(of: $0, in: scope, location: location) }
        let findsIndex: Bool = scope.triedPaths.contains("$uri/")
        let found: [RoutingTreeNode]? = findsIndex ? indexScriptSteps(in: root, scope: scope, location: location) : nil
        guard fallbacks != nil || found != nil || scope.namedLocation(tried?.arguments.last)?.fastCGIPass != nil
        else { return nil }
        let steps: [RoutingTreeNode]? = steps(
            of: root,
            indexSteps: found ?? [],
            fallbacks: fallbacks,
            in: scope,
            location: location
        )
        guard findsIndex, root.indexFiles == root.indexScripts, !root.indexFiles.isEmpty else { return steps }
        // The default would serve index.html, whereas the source of a script is treated as missing.
        return steps?.map {
            $0.changingRoutes { route in
                if route.actionSettings["files"] != nil {
                    route.actionSettings["files.index"] = .text(root.indexFiles[0])
                }
            }
        }
    }

    /// Returns the steps for each entry of `try_files` in order.
    private func steps(
        of root: NginxDocumentRoot,
        indexSteps: [RoutingTreeNode],
        fallbacks: [ScriptFallback]?,
        in scope: NginxScope,
        location: NginxLocation?
    ) -> [RoutingTreeNode]? {
        let (tried, paths): (NginxDirective?, [String]) = (scope.tryFilesDirective, scope.triedPaths)
        let directories: Int? = paths.firstIndex(of: "$uri/")

        // The remaining directories have no index script, so only static index files are left to serve.
        let position: FilePosition = (tried ?? root.directive)?.position ?? diagnostics.start
        func trying(_ arguments: [String]?) -> NginxScope {
            let index: [String] = root.indexFiles.filter { !root.indexScripts.contains($0) }
            return scope.entering(
                [NginxDirective(name: "index", arguments: index, position: position)]
                    + [arguments].compactMap {
                        $0.map { NginxDirective(name: "try_files", arguments: $0, position: position) }
                    }
            )
        }
        func files(_ paths: some Sequence<String>, when condition: ConditionExpression) -> [RoutingTreeNode] {
            [.group(condition, fileSteps(of: [], in: trying(paths + ["=404"]), location: location))]
        }
        var steps: [RoutingTreeNode] = []
        for (index, path) in paths.enumerated() {
            if index == directories { steps += indexSteps }
            if index < directories ?? 0, !indexSteps.isEmpty, let tried, path != "$uri", path.contains("$") {
                reportBehaviorDifference(tried, "a directory's index script runs even if \(path) exists")
            }
            // While a fixed file such as a maintenance page exists, no later entry applies, whatever the method.
            guard path.hasPrefix("/"), !path.hasSuffix("/"), !path.contains("$"), !Self.isScript(path),
                !Self.placeholderFiles.contains(path)
            else { continue }
            steps += files(paths[...index], when: .condition(.fileExists(root.path + path), [.anything]))
        }
        guard let fallbacks else { return steps + fileSteps(of: [], in: trying(tried?.arguments), location: location) }
        for (when, route) in fallbacks {
            let fallback: [RoutingTreeNode] = [.route(.constant(true), route)]
            guard
                let served = staticFileSteps(in: trying(tried?.arguments), location: location, fallbackSteps: fallback)
            else { return nil }
            steps.append(.group(when, served))
            if when == .constant(true) { return steps }
        }
        return steps + files(paths, when: .constant(true))
    }

    /// The routes for a fallback such as `/index.php?$args`, or for a named location that only rewrites to scripts.
    private func scriptFallbacks(of tryFiles: NginxDirective, in scope: NginxScope, location: NginxLocation?)
        -> [ScriptFallback]?
    {
        var last: String = tryFiles.arguments.last ?? ""
        guard let named = scope.namedLocation(last) else {
            // nginx removes the prefix of an alias from every entry that has a variable, even from the fallback.
            if let alias = scope.aliasLocation, last.contains("$") {
                last = String(last.trimmingPrefix(alias.pathPattern))
            }
            return frontController(at: last, keepsQuery: false, in: scope, location: location).map {
                [(.constant(true), $0)]
            }
        }
        let rules: [NginxDirective] = named.directive.block ?? []
        var fallbacks: [ScriptFallback] = []
        for rule in rules {
            // Without `last`, the next rule would see the new path.
            guard rule.name == "rewrite", rule.arguments.count > 1,
                rule.arguments.dropFirst(2) == ["last"] || rule.arguments.count == 2 && rule == rules.last
            else { return nil }
            let rewrite: SimplifiedPathRewrite = SimplifiedPathRewrite(rule.firstArgument, rule.arguments[1])
            var inner: NginxScope = scope
            inner.captureGroups = .path(rewrite.pathRegex)
            guard let route = frontController(at: rewrite.targetPath, keepsQuery: true, in: inner, location: location)
            else { return nil }
            fallbacks.append((rewrite.condition, route))
        }
        return fallbacks.isEmpty ? nil : fallbacks
    }

    /// The steps for a location's `rewrite` to a script that gets the whole URL, as in `/index.php$request_uri`.
    ///
    /// Returns nil for other rewrites.
    func frontControllerSteps(for rewrite: NginxDirective, in scope: NginxScope) -> [RoutingTreeNode]? {
        let later: ArraySlice<NginxDirective> = (scope.enclosingBlocks.last ?? []).drop { $0 != rewrite }.dropFirst()
        guard let location = scope.enclosingLocations.last.map(NginxLocation.init), location.kind != .named,
            !scope.currentPath.isRewritten, rewrite.arguments.count > 1,
            rewrite.arguments[1].hasSuffix(".php$request_uri"),
            rewrite.arguments.dropFirst(2) == ["last"]
                || rewrite.arguments.count == 2 && location.directive.block?.contains(rewrite) == true
                    && !later.contains(where: { ["if", "rewrite", "return", "break"].contains($0.name) })
        else { return nil }
        // The rewrite precedes its location's access rules and rate limits, so only those of the script apply.
        let target: NginxScope = scope.scope(for: rewrite.arguments[1].replacing("$request_uri", with: "/x"))
        guard let route = frontController(at: rewrite.arguments[1], keepsQuery: false, in: target, location: location)
        else { return nil }
        reportBehaviorDifference(rewrite, "the script's PATH_INFO does not include the query")
        return applyingBodyLimit(
            of: scope,
            to: requiringAuth(denySteps(in: target) + [.route(.constant(true), route)], in: target)
        )
    }

    /// The route for an internal redirect to a script.
    ///
    /// With `keepsQuery`, the request's query is appended as by `rewrite`.
    private func frontController(at uri: String, keepsQuery: Bool, in scope: NginxScope, location: NginxLocation?)
        -> ImportedRoute?
    {
        let text: String = uri.replacing("$is_args", with: "?")
        let parts: [Substring] = (keepsQuery ? text : text.replacing("$request_uri", with: "$uri?$args"))
            .split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
        let appendsPath: Bool = parts[0].hasSuffix("$uri")
        let script: String = String(parts[0].dropLast(appendsPath ? "$uri".count : 0))
        guard script.hasPrefix("/"), script.hasSuffix(".php"), !script.contains("$"), !script.contains("*"),
            !appendsPath || parts.count == 1 || !uri.contains("$request_uri") || uri.hasSuffix(".php$request_uri")
        else { return nil }
        let paths: [String] = appendsPath ? samplePaths(after: script, in: scope, location: location) : [script]
        guard let steps = steps(running: .init(scripts: [script], appendsPath: appendsPath), for: paths, from: scope),
            steps.count == 1, case .route(.constant(true), var route) = steps[0], route.isProxied,
            !appendsPath || route.actionSettings["fastcgi.prefix"] == nil
        else { return nil }
        var query: String = parts.dropFirst().joined()
        if keepsQuery, text.hasSuffix("?") {
            query = String(query.dropLast())
        } else if keepsQuery {
            query += query.isEmpty ? "$args" : "&$args"
        }
        guard !["$args", "$query_string"].contains(query) else { return route }
        guard let template = NginxVariableTranslator(scope: scope).translateVariables(in: query) else { return nil }
        route.settings["rewrite.query"] = .text(template)
        return route
    }

    /// Samples of the paths that result if the requests of a location are appended to a script.
    private func samplePaths(after script: String, in scope: NginxScope, location: NginxLocation?) -> [String] {
        let rewritten: [String] = (scope.location(for: script + "/x")?.directive.block ?? [])
            .filter { $0.name == "rewrite" }.flatMap { RegexSampler.samples(of: $0.firstArgument) }
            .map { "/" + $0.trimmingPrefix(script).trimmingPrefix("/") }
        let own: [String] = (rewritten + (location?.samplePaths ?? [])).filter {
            scope.location(for: $0)?.directive == location?.directive
        }
        let others: [String] =
            scope.serverIndex.sampleRequests(forFallbackPrefix: script, suffix: "")[location?.directive] ?? []
        return (own + others).map { script + $0 }
    }

    /// The steps for an internal redirect to `paths`; nil unless they share a location that only runs them.
    func steps(running redirect: NginxFastCGILocation.Redirect, for paths: [String], from scope: NginxScope)
        -> [RoutingTreeNode]?
    {
        guard let path = paths.first, let target = scope.location(for: path), let pass = target.fastCGIPass,
            paths.allSatisfy({
                scope.location(for: $0)?.directive == target.directive && scope.firstRewrite(of: $0) == nil
            })
        else { return nil }
        let block: [NginxDirective] = (target.directive.block ?? []).filter { !$0.testsScriptExistence }
        var inner: NginxScope = scope.scope(for: path)
        guard !hasAccessRules(in: inner, missingFrom: scope),
            !block.contains(where: { ["if", "return", "limit_except"].contains($0.name) }),
            !scope.serverScope.peek("if").contains(where: { $0.isAccessCondition && $0.testsCurrentPath })
        else { return nil }
        for directive in block where directive.name == "set" { inner.applySetDirective(directive) }
        _ = reportUnsupportedDirectives(block)
        let steps: [RoutingTreeNode] = fastCGISteps(pass, in: inner, redirect: redirect)
        return applyingLimits(of: scope, to: applyingBodyLimit(of: scope, to: steps))
    }
}

extension NginxScope {
    /// The files that a location looks for before its fallback.
    fileprivate var triedPaths: [String] { tryFilesDirective?.arguments.dropLast() ?? ["$uri", "$uri/"] }
}
