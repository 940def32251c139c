import ApusConfiguration

// Imports locations that serve static files.

extension NginxImporter {
    /// The steps for a static file location, or nil if Apus would serve different files.
    ///
    /// `next`: The steps of the fallback location for missing files.
    func staticFileSteps(in scope: NginxScope, location: NginxLocation?, next: [RoutingStep]? = nil) -> [RoutingStep]? {
        guard var directory = NginxDocumentRoot(scope, path: resolvePath), let directive = directory.directive else {
            return nil
        }
        var route = ImportedRoute(target: Settings())
        if let next {
            guard next.count == 1, case .route(.constant(true), let other)? = next.first, other.target["pool"] != nil,
                !other.changesPath, !directory.changesPath
            else { return nil }
            route = other
            reportHeaderDifferences(of: other, in: scope)
            if let tried = scope.tryFilesDirective, authentication(in: scope) == nil,
                ["basic_auth", "forward_auth", "jwt"].contains(where: { other.settings[$0] != nil })
            {
                let advice = "static files also require authentication; add a separate route for them"
                remarks.add(.changed, tried.text, at: tried.position, advice)
            }
        } else {
            route.settings = fileSettings(in: scope)
        }
        var steps = scriptProtectionSteps(&directory, in: scope, location: location)
        var rest = next == nil ? ImportedRoute.status(404) : route
        if let tried = scope.tryFilesDirective {
            if let end = readTryFiles(of: tried, in: &directory, scope, hasNext: next != nil) {
                rest.target = end.target
            }
            route.comments += directory.comments
        } else if next == nil {
            addFallbackPage(&directory, in: scope)
        }
        if rest.target["respond.status"] != "404" { route.target = rest.target }
        directory.servesPrecompressed = scope.isOn("gzip_static") || scope.isOn("zstd_static")
        directory.mediaTypesByExtension = mediaTypes(in: scope).byEnding
        if scope.isOn("autoindex"), let list = scope.lastDirective("autoindex") {
            remarks.add(
                .notImported,
                list.text,
                at: list.position,
                "directory listings are not supported: the directory is treated as not found"
            )
        }
        reportDotfiles(directive, in: scope, location: location)
        reportSkippedRedirects(from: directory, in: scope, location: location)
        if steps.isEmpty, !directory.servesDirectoryRequests, location?.mayEndInSlash ?? true,
            next != nil || hasIndexFile(directory)
        {
            rest.settings["rewrite.path"] = nil
            steps.append(.route(Self.trailingSlashCondition, rest))
        }
        if next == nil { addIndexPageHeaderRules(&route, directory, in: scope, location: location) }
        route.target["files"] = .mapping(directory.settings)
        directory.replacePath(of: &route)
        if directory.filePathTemplate != nil, case .path(let expression)? = scope.captureGroups {
            route.captures.captureRegex = expression
        }
        route.origin = directive.origin
        return steps + [.route(.constant(true), route)]
    }

    /// Matches paths that end in a slash.
    private static var trailingSlashCondition: ConditionExpression {
        .condition(.path, [Pattern(kind: .suffix, text: "/")])
    }

    /// The route settings for a location that serves static files.
    private func fileSettings(in scope: NginxScope) -> Settings {
        var settings = responseHeaders(in: scope, isForFiles: true)
        let rules = mediaTypes(in: scope).rules + (settings["response_rules"]?.elements ?? [])
        settings["response_rules"] = rules.isEmpty ? nil : .list(rules)
        if !scope.isOn("etag", otherwise: true) { settings.append(["etag"], to: ["response_headers", "remove"]) }
        settings.addMissingEntries(from: errorPages(in: scope, isForFiles: true))
        settings["intercept_errors"] = nil
        settings["compression"] = compression(in: scope)
        settings["rate_limit"] = rateLimit(in: scope)
        settings["client_limit"] = clientLimit(in: scope)
        return settings
    }

    /// Reports that static files get the fallback's response headers, if their location sets different ones.
    private func reportHeaderDifferences(of route: ImportedRoute, in scope: NginxScope) {
        let own = responseHeaders(in: scope)
        let keys = ["response_headers", "response_rules"]
        guard keys.contains(where: { own[$0] != route.settings[$0] }), let tried = scope.tryFilesDirective else {
            return
        }
        let advice =
            "static files get the response headers of the try_files fallback; add a separate route for them"
        remarks.add(.changed, tried.text, at: tried.position, advice)
    }

    /// Whether an index file currently exists in the directory.
    private func hasIndexFile(_ directory: NginxDocumentRoot) -> Bool {
        directory.indexFiles.contains { !environment.paths(matching: "\(directory.path)/\($0)").isEmpty }
    }

    /// Reports that Apus hides dotfiles, unless nginx denies them too.
    private func reportDotfiles(_ directive: NginxDirective, in scope: NginxScope, location: NginxLocation?) {
        if let candidate = scope.location(for: (location?.literalPrefix ?? "") + "/.env"), !candidate.exposesFiles {
            return
        }
        let advice =
            "dotfiles other than .well-known get 404 or go to the backend; set files.hidden: true to serve them"
        remarks.add(.changed, directive.text, at: directive.position, advice)
    }

    /// Reports that index and fallback pages are served even though their own location redirects.
    private func reportSkippedRedirects(
        from directory: NginxDocumentRoot,
        in scope: NginxScope,
        location: NginxLocation?
    ) {
        guard directory.servesDirectoryRequests, location?.mayEndInSlash ?? true else { return }
        let pages =
            directory.indexFiles.map { (location?.literalPrefix ?? "") + "/\($0)" } + directory.tryPaths.suffix(1)
        for page in pages where !page.contains("$") {
            guard let candidate = scope.location(for: page), candidate.directive != location?.directive,
                candidate.directive.block?.contains(where: \.isRedirect) ?? false
            else { continue }
            let advice = "the redirect does not apply when the page is served as an index or fallback"
            remarks.add(.changed, candidate.directive.text, at: candidate.directive.position, advice)
        }
    }

    // MARK: Scripts

    /// File extensions of server-side scripts.
    private static let scriptExtensions = [".php", ".phtml", ".cgi", ".pl", ".py", ".rb", ".jsp", ".asp", ".aspx"]

    /// Whether nginx would execute, proxy or protect the file instead of simply sending it.
    func mustNotServe(_ path: String, in scope: NginxScope) -> Bool {
        Self.scriptExtensions.contains(where: path.hasSuffix) || !(scope.location(for: path)?.exposesFiles ?? true)
            || hasDifferentAuth(path, in: scope)
    }

    /// Whether the page's location requires different authentication than the referring location.
    private func hasDifferentAuth(_ path: String, in scope: NginxScope) -> Bool {
        guard let block = scope.location(for: path)?.directive.block, !scope.enclosingBlocks.contains(block) else {
            return false
        }
        let there = scope.serverScope.entering(block)
        let names = ["auth_basic", "auth_request", "auth_jwt"]
        return names.contains { there.isOn($0) }
            && (names + ["auth_basic_user_file"]).contains {
                there.lastDirective($0)?.arguments != scope.lastDirective($0)?.arguments
            }
    }

    /// Steps that prevent index scripts, and files with the same extension, from being served as source.
    private func scriptProtectionSteps(
        _ directory: inout NginxDocumentRoot,
        in scope: NginxScope,
        location: NginxLocation?
    )
        -> [RoutingStep]
    {
        func isScript(_ name: String) -> Bool {
            // A regex location also handles its index page, unless an earlier one handles scripts.
            if location?.kind == .regex { return Self.scriptExtensions.contains(where: name.hasSuffix) }
            let path = (location?.literalPrefix ?? "") + "/\(name)"
            let isOwn = location != nil && scope.location(for: path)?.directive == location?.directive
            return isOwn ? Self.scriptExtensions.contains(where: name.hasSuffix) : mustNotServe(path, in: scope)
        }
        guard let code = directory.indexFiles.first(where: isScript) else { return [] }
        directory.indexFiles.removeAll(where: isScript)
        func exists(_ name: String) -> Bool { !environment.paths(matching: "\(directory.path)/\(name)").isEmpty }
        guard let directive = scope.lastDirective("index") ?? directory.directive else { return [] }
        var steps: [RoutingStep] = []
        let advice =
            hasDifferentAuth((location?.literalPrefix ?? "") + "/\(code)", in: scope)
            ? "\(code) is protected: add an authenticated route for directories"
            : "Apus neither runs nor serves scripts: keep them in nginx on a separate port and proxy to it"
        if let dot = code.lastIndex(of: "."), scope.location(for: "/x" + code[dot...])?.servesFiles ?? true,
            Self.scriptExtensions.contains(String(code[dot...])), location?.mayEndInSlash ?? true
        {
            let comment = remarks.add(.returns501, directive.text, at: directive.position, advice)
            let files = Pattern(kind: .suffix, text: String(code[dot...]))
            steps.append(.route(.condition(.path, [files]), .notImplemented(comment)))
        }
        // If a static index exists and the script does not, nginx served the static index.
        if !exists(code), directory.indexFiles.contains(where: exists) { return steps }
        guard location?.mayEndInSlash ?? true else { return steps }
        let comment = remarks.add(.returns501, directive.text, at: directive.position, advice)
        return steps + [.route(Self.trailingSlashCondition, .notImplemented(comment))]
    }

    // MARK: try_files

    /// Imports the `try_files` paths.
    ///
    /// Returns the route for missing files, or nil to use the fallback location.
    private func readTryFiles(
        of directive: NginxDirective,
        in directory: inout NginxDocumentRoot,
        _ scope: NginxScope,
        hasNext: Bool
    ) -> ImportedRoute? {
        var tryPaths = directive.arguments.map { $0.replacing("${uri}", with: "$uri") }
        var rest: ImportedRoute? = hasNext ? nil : .status(404)
        let last = scope.resolveNamedPage(named: tryPaths.popLast() ?? "")
        if last.hasPrefix("=") {
            rest = .status(Int(last.dropFirst()).flatMap { 200...599 ~= $0 ? $0 : nil } ?? 404)
        } else if !hasNext, let page = fallbackPagePath(last, of: directory, in: scope) {
            tryPaths.append(page)
        } else if !hasNext {
            let advice =
                "unsupported try_files fallback: keep it in nginx on a separate port and proxy to it"
            let comment = remarks.add(.returns501, directive.text, at: directive.position, advice)
            directory.comments.append(comment)
            rest = .status(501)
        }
        let known = tryPaths.filter { candidate in
            let isKnown =
                candidate.replacing("$uri", with: "").allSatisfy { $0 != "$" } && !mustNotServe(candidate, in: scope)
            if !isKnown {
                remarks.add(
                    .notImported,
                    "\(candidate) of \(directive.text)",
                    at: directive.position,
                    "Apus skips this try_files path"
                )
            }
            return isKnown
        }
        directory.try(known.map { $0.hasPrefix("/") || $0.hasPrefix("$") ? $0 : "/\($0)" })
        return rest
    }

    /// The path of the `try_files` fallback within the directory, or nil if it is not a static file there.
    private func fallbackPagePath(_ text: String, of directory: NginxDocumentRoot, in scope: NginxScope) -> String? {
        let path = String(text.prefix { $0 != "?" })
        guard !path.isEmpty, !path.hasPrefix("@"), !mustNotServe(path.replacing("$uri", with: "/x"), in: scope) else {
            return nil
        }
        if path.contains("$uri") { return path }
        guard path.hasPrefix("/"), !path.contains("$"), directory.filePathTemplate == nil else { return nil }
        if let prefix = directory.aliasedPrefix {
            return path.hasPrefix(prefix) ? "/" + path.dropFirst(prefix.count).drop { $0 == "/" } : nil
        }
        let candidate = scope.serverScope.entering(scope.location(for: path)?.directive.block ?? [])
        return NginxDocumentRoot(candidate, path: self.resolvePath).map {
            $0.aliasedPrefix == nil && $0.path == directory.path
        }
            ?? false
            ? path : nil
    }

    /// Translates `error_page 404 =200 /index.html` into an additional path to try.
    private func addFallbackPage(_ directory: inout NginxDocumentRoot, in scope: NginxScope) {
        let pages = scope.allDirectives("error_page").filter(\.isNotFoundFallback)
        guard let directive = pages.last else { return }
        guard let page = fallbackPagePath(directive.arguments.last ?? "", of: directory, in: scope) else {
            remarks.add(.notImported, directive.text, at: directive.position, "add the page to files.try")
            return
        }
        directory.try(["$uri", "$uri/", page])
    }

    // MARK: Index and fallback pages with separate locations

    /// Adds the headers from the location of an index or fallback page, which nginx reaches by internal redirect.
    private func addIndexPageHeaderRules(
        _ route: inout ImportedRoute,
        _ directory: NginxDocumentRoot,
        in scope: NginxScope,
        location: NginxLocation?
    ) {
        let pages =
            directory.tryPaths.filter { !$0.contains("$") }
            + ((location?.pathPattern ?? "/") == "/" ? directory.indexFiles.map { "/\($0)" } : [])
        guard directory.aliasedPrefix == nil, let page = pages.first(where: { !$0.hasSuffix("/") }),
            let candidate = scope.location(for: page), candidate.directive != location?.directive,
            candidate.directive.block?.contains(where: { ["add_header", "expires"].contains($0.name) }) ?? false
        else { return }
        let own = responseHeaders(in: scope.serverScope.entering(candidate.directive.block ?? []), isForFiles: true)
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
        remarks.add(.changed, candidate.directive.text, at: candidate.directive.position, advice)
    }
}

extension ImportedRoute {
    /// Whether the route rewrites the path or query.
    var changesPath: Bool {
        ["path", "path_prefix", "query"].contains { settings[["rewrite", $0]] != nil }
    }
}

extension NginxDirective {
    /// Whether this is an `error_page` fallback for missing files, as in `404 =200 /index.html`.
    var isNotFoundFallback: Bool {
        name == "error_page" && arguments.contains("404") && arguments.contains { ["=", "=200"].contains($0) }
    }
}
