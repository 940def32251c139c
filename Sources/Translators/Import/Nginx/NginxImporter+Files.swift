import ConfigurationReader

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
                other.canAlsoServeFiles(of: directory)
            else { return nil }
            route = sharing(other, withFilesIn: scope)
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
        directory.linkedDirectories = linkedDirectories(of: directory, in: scope)
        directory.mediaTypesByExtension = mediaTypes(in: scope).typesByExtension
        if directory.singleFilePath == nil { reportDotfiles(directive, in: scope, location: location) }
        reportDirectoryPerHost(directory, in: scope)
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
    func confining(_ steps: [RoutingTreeNode], toAlias prefix: String?, in scope: NginxScope)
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

    /// Returns the route of a `try_files` fallback for use with static files, and reports the settings that they lose.
    private func sharing(_ fallback: ImportedRoute, withFilesIn scope: NginxScope) -> ImportedRoute {
        guard let tried = scope.fallbackDirective else { return fallback }
        var own: Settings = commonRouteSettings(in: scope)
        own["compression"] = compressionSetting(in: scope)
        own["rate_limit"] = rateLimitSetting(in: scope)
        own["client_limit"] = clientLimitSetting(in: scope)
        func differs(_ keys: String...) -> Bool { keys.contains { own[$0] != fallback.settings[$0] } }
        func report(_ difference: String, of directive: NginxDirective? = nil) {
            reportBehaviorDifference(directive ?? tried, "static files \(difference); add a separate route for them")
        }
        if differs("response_headers", "response_rules") { report("get the response headers of the fallback") }
        if differs("compression") { report("get the compression of the fallback") }
        if differs("rate_limit", "client_limit") { report("count toward the limits of the fallback") }
        if authentication(in: scope) == nil || allowsAddressOrCredentials(in: scope), fallback.authenticates {
            report("inherit the authentication of the fallback")
        }
        if !scope.isOn("etag", default: true) {
            report("have an ETag if they have a fallback", of: scope.lastDirective("etag"))
        }
        if !mediaTypes(in: scope).rules.isEmpty {
            report(
                "with a fallback get Apus's default media types",
                of: scope.lastDirective("default_type") ?? scope.lastDirective("types")
            )
        }
        guard differs("access_log") else { return fallback }
        // Losing lines is worse than gaining some.
        var route: ImportedRoute = fallback
        route.settings["access_log"] = nil
        reportBehaviorDifference(
            scope.peek("access_log").first { $0.firstArgument == "off" } ?? tried,
            "static files share a route with their fallback, so access_log off applies to neither; add a separate route"
        )
        return route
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

    /// Reports a root such as `/srv/$host`, since Apus confines requests only to the directory before the variable.
    private func reportDirectoryPerHost(_ root: NginxDocumentRoot, in scope: NginxScope) {
        guard let template = root.filePathTemplate, let directive = root.directive,
            NginxCacheVariables(scope: scope).forwardingHeaders.reaches(
                from: [template],
                where: {
                    ["${host}", "${tls:sni}", "${header:"].contains(where: $0.contains)
                }
            )
        else { return }
        let advice: String =
            "the sites in \(root.path) are not separated, so a link in one can lead to another's files, "
            + "and a host in uppercase gets 404: add a route for each host"
        diagnostics.add(.unprotected, directive.origin, advice)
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
    /// Whether the route goes to a pool, and rewrites the path just as the files of a document root need it.
    fileprivate func canAlsoServeFiles(of root: NginxDocumentRoot) -> Bool {
        guard actionSettings["fastcgi"] != nil else {
            return actionSettings["pool"] != nil && !rewritesPathOrQuery && !root.filePathDiffersFromRequest
        }
        return settings["rewrite.path"] == nil && root.filePathTemplate == nil
            && actionSettings["fastcgi.prefix"]?.text == root.aliasedPrefix.map(RouteMatchBuilder.withoutTrailingSlash)
            && (root.aliasedPrefix != nil || settings["rewrite.path_prefix"] == nil)
    }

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
