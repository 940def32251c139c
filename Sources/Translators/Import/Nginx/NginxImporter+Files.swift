import ApusConfiguration

// Imports locations that serve static files.

extension NginxImporter {
    /// Returns the routing steps for a static file location, or nil if Apus would not serve the same files as nginx.
    ///
    /// `fallbackSteps` has the steps of the `try_files` fallback location, which handles missing files.
    func staticFileSteps(in scope: NginxScope, location: NginxLocation?, fallbackSteps: [RoutingTreeNode]? = nil)
        -> [RoutingTreeNode]?
    {
        guard var directory = NginxDocumentRoot(scope, environment), let directive = directory.directive else {
            return nil
        }
        var route = ImportedRoute(actionSettings: Settings())
        if let fallbackSteps {
            guard fallbackSteps.count == 1, case .route(.constant(true), let other)? = fallbackSteps.first,
                other.actionSettings["pool"] != nil,
                !other.rewritesPathOrQuery, !directory.filePathDiffersFromRequest
            else { return nil }
            route = other
            reportHeaderDifferences(of: other, in: scope)
            reportInheritedAuthentication(of: other, in: scope)
        } else {
            route.settings = staticFileRouteSettings(in: scope)
        }
        reportUnsupportedIndexSettings(of: directory, in: scope)
        var rest = fallbackSteps == nil ? ImportedRoute.responding(withStatus: 404) : route
        if let tried = scope.tryFilesDirective {
            let (paths, missing): ([String], ImportedRoute?) = readTryFiles(
                tried,
                in: directory,
                scope: scope,
                hasFallbackLocation: fallbackSteps != nil
            )
            if let missing { rest.actionSettings = missing.actionSettings }
            guard !paths.isEmpty else { return [.route(.constant(true), missing ?? rest)] }
            directory.try(paths)
            route.comments += missing?.comments ?? []
        }
        if rest.actionSettings["respond.status"] == "404" { addNotFoundFallbackPage(to: &directory, in: scope) }
        var steps: [RoutingTreeNode] = stepsProtectingIndexFiles(of: &directory, in: scope, location: location)
        if rest.actionSettings["respond.status"] != "404" { route.actionSettings = rest.actionSettings }
        (scope.enclosingLocations.last ?? scope.rootDirective)?.receipt.consume()
        directory.servesPrecompressed = scope.isOn("gzip_static") || scope.isOn("zstd_static")
        directory.mediaTypesByExtension = mediaTypes(in: scope).typesByExtension
        if directory.singleFilePath == nil { reportDotfiles(directive, in: scope, location: location) }
        reportIndexAndFallbackRedirects(in: directory, scope: scope, location: location)
        if fallbackSteps == nil { addIndexPageHeaderRules(&route, directory, in: scope, location: location) }
        route.actionSettings["files"] = .mapping(directory.filesSettings)
        directory.rewritePathToFile(of: &route)
        if directory.filePathTemplate != nil, case .path(let expression)? = scope.captureGroups {
            route.pathCaptures.captureRegex = expression
        }
        route.origin = directive.origin
        if let path = directory.singleFilePath {
            return [.route(.condition(.path, [.exact(path)]), route), notFoundStep(in: scope)]
        }
        if let paths = directory.tryPathsForDirectories {
            var forDirectories: ImportedRoute = route
            forDirectories.comments = []
            forDirectories.actionSettings["files.try"] = .list(paths.map { .text($0) })
            if fallbackSteps == nil { rest.settings = notFoundRoute(in: scope).settings }
            steps.append(
                .route(directoryCondition(in: scope, location: location), paths.isEmpty ? rest : forDirectories)
            )
        }
        return confining(steps + [.route(.constant(true), route)], toAlias: directory.aliasedPrefix, in: scope)
    }

    /// Responds with 404 to /imgx if /img has an `alias`, where nginx would look outside the directory.
    private func confining(_ steps: [RoutingTreeNode], toAlias prefix: String?, in scope: NginxScope)
        -> [RoutingTreeNode]
    {
        guard let prefix, !prefix.hasSuffix("/"), internalRedirectDepth == 0 else { return steps }
        diagnostics.addGeneral("An alias for a location such as /img serves /img/x, but not /imgx.")
        return [
            .group(.condition(.path, [StringMatchPattern(kind: .prefix, text: prefix + "/")]), steps),
            notFoundStep(in: scope),
        ]
    }

    /// The route settings for a location that serves static files.
    private func staticFileRouteSettings(in scope: NginxScope) -> Settings {
        var settings = commonRouteSettings(in: scope, servesStaticFiles: true)
        let rules = mediaTypes(in: scope).rules + (settings["response_rules"]?.elements ?? [])
        settings["response_rules"] = rules.isEmpty ? nil : .list(rules)
        if !scope.isOn("etag", default: true) { settings.append(["etag"], to: ["response_headers", "remove"]) }
        addErrorPages(to: &settings, in: scope, servesStaticFiles: true)
        settings["compression"] = compressionSetting(in: scope)
        settings["rate_limit"] = rateLimitSetting(in: scope)
        settings["client_limit"] = clientLimitSetting(in: scope)
        return settings
    }

    /// Warns if static files would get the response headers of the `try_files` fallback instead of their own
    /// location's.
    private func reportHeaderDifferences(of route: ImportedRoute, in scope: NginxScope) {
        let own = commonRouteSettings(in: scope)
        let keys = ["response_headers", "response_rules"]
        guard keys.contains(where: { own[$0] != route.settings[$0] }), let tried = scope.fallbackDirective else {
            return
        }
        let advice: String = "static files get the response headers of the fallback; add a separate route for them"
        diagnostics.add(.changed, tried.text, at: tried.position, advice)
    }

    /// Warns if static files would need credentials that nginx requires only for the `try_files` fallback.
    private func reportInheritedAuthentication(of fallback: ImportedRoute, in scope: NginxScope) {
        guard let tried = scope.fallbackDirective,
            authentication(in: scope) == nil || allowsAddressOrCredentials(in: scope),
            InvalidSettingRemover.authSettingNames.contains(where: { fallback.settings[$0] != nil })
        else { return }
        reportBehaviorDifference(
            tried,
            "static files inherit the authentication of the fallback; add a separate route for them"
        )
    }

    private func reportUnsupportedIndexSettings(of root: NginxDocumentRoot, in scope: NginxScope) {
        for index in scope.allDirectives("index") where !index.arguments.allSatisfy(root.indexFiles.contains) {
            reportBehaviorDifference(index, "Apus skips index files that have an absolute path or a variable")
        }
        if scope.isOn("autoindex"), let list = scope.lastDirective("autoindex") {
            diagnostics.add(
                .notImported,
                list.text,
                at: list.position,
                "directory listings are not supported: the directory is treated as not found"
            )
        }
    }

    /// Reports that Apus hides dotfiles, unless nginx denies them too.
    private func reportDotfiles(_ directive: NginxDirective, in scope: NginxScope, location: NginxLocation?) {
        if let candidate = scope.location(for: (location?.literalPrefix ?? "") + "/.env"),
            !candidate.servesFilesToClients
        {
            return
        }
        let advice =
            "dotfiles other than .well-known get 404 or go to the backend; set files.hidden: true to serve them"
        diagnostics.add(.changed, directive.text, at: directive.position, advice)
    }

    /// Warns if nginx may redirect or reject a request for an index or fallback page, because Apus serves the file instead.
    private func reportIndexAndFallbackRedirects(
        in documentRoot: NginxDocumentRoot,
        scope: NginxScope,
        location: NginxLocation?
    ) {
        let servesIndex: Bool =
            !documentRoot.indexedDirectoryPrefixes.isEmpty && location?.mayMatchTrailingSlash ?? true
        let pages =
            (servesIndex ? documentRoot.indexFiles : []).map { (location?.literalPrefix ?? "") + "/\($0)" }
            + documentRoot.tryFilesPaths.suffix(1)
        let fixedPages: [String] = pages.filter { !$0.contains("$") }
        let skipped: [NginxDirective] =
            fixedPages.flatMap(scope.conditionsSkippedByRedirect).filter { !$0.isAccessCondition }
            + (scope.serverScope.allDirectives("if") + scope.allDirectives("if")).filter {
                $0.isAccessCondition && $0.testsCurrentPath
            }
        for condition in skipped where !fixedPages.isEmpty {
            reportBehaviorDifference(
                condition,
                "Apus serves index and fallback pages without applying this test to them",
                losesProtection: condition.hasProtection
            )
        }
        for page in fixedPages {
            for name in ["limit_req", "limit_conn"] where scope.peek(name).isEmpty {
                guard let limit = scope.scope(for: page).peek(name).first else { continue }
                diagnostics.add(
                    .unprotected,
                    limit.origin,
                    "\(page) is not limited as an index or fallback page: add the limit to the routes that serve it"
                )
            }
            guard let candidate = scope.location(for: page), candidate.directive != location?.directive,
                candidate.directive.block?.contains(where: \.isRedirect) ?? false
            else { continue }
            let advice = "Apus skips this redirect when the page is served as an index or fallback"
            diagnostics.add(.changed, candidate.directive.text, at: candidate.directive.position, advice)
        }
    }

    /// Adds the headers from the location of an index or fallback page, which nginx reaches by internal redirect.
    private func addIndexPageHeaderRules(
        _ route: inout ImportedRoute,
        _ directory: NginxDocumentRoot,
        in scope: NginxScope,
        location: NginxLocation?
    ) {
        let pages =
            directory.tryFilesPaths.filter { !$0.contains("$") }
            + ((location?.pathPattern ?? "/") == "/" ? directory.indexFiles.map { "/\($0)" } : [])
        guard directory.aliasedPrefix == nil, let page = pages.first(where: { !$0.hasSuffix("/") }),
            let candidate = scope.location(for: page), candidate.directive != location?.directive,
            candidate.directive.block?.contains(where: { ["add_header", "expires"].contains($0.name) }) ?? false
        else { return }
        let own = commonRouteSettings(
            in: scope.serverScope.entering(candidate),
            servesStaticFiles: true
        )
        var rules = own["response_rules"]?.elements ?? []
        if let always = own["response_headers.add"] { rules.append(["headers": ["set": always]]) }
        let pagesRules = rules.map { rule -> Setting in
            var settings = rule.settings
            settings["match.headers.content-type.prefix"] = "text/html"
            if let added = settings["headers.add"] {
                (settings["headers.add"], settings["headers.set"]) = (nil, added)
            }
            return .mapping(settings)
        }
        guard !pagesRules.isEmpty else { return }
        route.settings.append(pagesRules, to: ["response_rules"])
        let advice =
            "these headers apply to all HTML pages of the enclosing location, not only \(page); "
            + "they replace headers of the same name and keep the others"
        diagnostics.add(.changed, candidate.directive.text, at: candidate.directive.position, advice)
    }
}

extension NginxScope {
    /// The `try_files`, or the `error_page` from which the importer derived it.
    fileprivate var fallbackDirective: NginxDirective? {
        peek("error_page").first { $0.position == tryFilesDirective?.position && $0.isNotFoundFallback }
            ?? tryFilesDirective
    }
}

extension ImportedRoute {
    /// Whether the route rewrites the path or query.
    var rewritesPathOrQuery: Bool {
        ["path", "path_prefix", "query"].contains { settings[["rewrite", $0]] != nil }
    }
}

extension NginxDirective {
    /// Whether this is an `error_page` fallback for missing files, as in `404 =200 /index.html`.
    var isNotFoundFallback: Bool {
        name == "error_page" && arguments.contains("404") && arguments.contains { ["=", "=200"].contains($0) }
    }
}
