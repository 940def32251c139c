import ApusConfiguration
import ConfigurationReader

// Imports `try_files`, and error pages that stand in for missing files.

extension NginxImporter {
    /// Returns the paths to try, and the route for missing files, which is nil if the fallback location handles them.
    func readTryFiles(
        _ directive: NginxDirective,
        in root: NginxDocumentRoot,
        scope: NginxScope,
        hasFallbackLocation: Bool
    ) -> (paths: [String], missing: ImportedRoute?) {
        var arguments: [String] = directive.arguments.map { $0.replacing("${uri}", with: "$uri") }
        let last: String = scope.resolvingNamedLocationToPath(arguments.popLast() ?? "")
        // nginx serves these paths from the current location, so the rules of other locations do not apply.
        let paths: [String] = arguments.filter { path in
            let isSupported: Bool =
                !path.replacing("$uri", with: "").contains("$") && !Self.isScript(path)
                && (!path.hasSuffix("/") || path.hasSuffix("$uri/"))
            if !isSupported {
                diagnostics.add(
                    .notImported,
                    "\(path) of \(directive.text)",
                    at: directive.position,
                    "Apus skips this try_files path"
                )
            }
            return isSupported
        }.map { $0.hasPrefix("/") || $0.hasPrefix("$") ? $0 : "/\($0)" }
        if hasFallbackLocation { return (paths, nil) }
        if last.hasPrefix("=") {
            return (paths, .responding(withStatus: Int(last.dropFirst()).flatMap { 200...599 ~= $0 ? $0 : nil } ?? 404))
        }
        if let pages = fallbackPaths(for: last, in: root, scope: scope) {
            return (paths + pages, .responding(withStatus: 404))
        }
        let advice: String =
            last.hasPrefix("/") && isProtected(last, from: scope)
            ? "the fallback has other access rules than this location: give both the same rules and import again"
            : "unsupported try_files fallback: add a route with 'files' and a pool for the missing files"
        return (paths, .notImplemented(diagnostics.add(.returns501, directive.text, at: directive.position, advice)))
    }

    /// The steps for a location that uses `if (-f …)` to serve stored pages, and proxies all other requests.
    ///
    /// Returns nil for other locations.
    func storedPageSteps(of location: NginxLocation, in scope: NginxScope) -> [RoutingTreeNode]? {
        let block: [NginxDirective] = location.directive.block ?? []
        let tests: [NginxDirective] = block.filter {
            $0.name == "if" && storedPagePath(testedBy: $0, of: location, in: scope) != nil
        }
        let missing: NginxDirective? = block.first {
            let words: [String] = NginxConditionTranslator.conditionTokens(of: $0) ?? []
            return words.first == "!-f" && Self.variablesForRequestedFilePath.contains(words.last ?? "")
                && Self.hasContentHandler($0.block ?? [])
        }
        guard let first = tests.first, location.isProxied == (missing == nil), scope.tryFilesDirective == nil,
            scope.limitExceptDirective == nil
        else { return nil }
        var paths: [String] = tests.compactMap { storedPagePath(testedBy: $0, of: location, in: scope) }
        if missing != nil, !paths.contains("$uri") { paths.append("$uri") }
        var scope: NginxScope = scope
        let others = rewritePhaseSteps(
            block.filter { !tests.contains($0) && $0 != missing },
            in: &scope,
            location: location
        )
        let proxy: [RoutingTreeNode] = contentSteps(
            of: missing?.block ?? block,
            in: scope.entering(missing?.block ?? []),
            location: location
        )
        let tried: NginxDirective = NginxDirective(
            name: "try_files",
            arguments: paths + ["@next"],
            position: first.position
        )
        guard !others.isOver,
            let files = staticFileSteps(in: scope.entering([tried]), location: location, fallbackSteps: proxy)
        else { return nil }
        return others.steps + files
    }

    /// The path, built from `$uri`, of the file that an `if` tests and then serves.
    private func storedPagePath(testedBy test: NginxDirective, of location: NginxLocation, in scope: NginxScope)
        -> String?
    {
        func normalized(_ text: String) -> String {
            text.filter { !"{}".contains($0) }.replacing("/$uri", with: "$uri")
        }
        guard let words = NginxConditionTranslator.conditionTokens(of: test), words.count == 2, words[0] == "-f",
            let root = NginxDocumentRoot(scope, environment), let action = test.block?.first,
            test.descendants.dropFirst().allSatisfy({ $0.name == "break" })
        else { return nil }
        var path: String = "$uri"
        if action.name != "break" {
            guard action.name == "rewrite", action.arguments.count > 1, !action.isRedirect else { return nil }
            let rewrite: SimplifiedPathRewrite = SimplifiedPathRewrite(action.firstArgument, action.arguments[1])
            guard rewrite.condition == .constant(true) else { return nil }
            path = normalized(rewrite.targetPath)
        }
        let file: String = normalized(words[1]).replacing("$request_filename", with: "$document_root$uri").replacing(
            "$document_root",
            with: root.path
        )
        guard file == root.path + path, path.contains("$uri"), path.count(where: { $0 == "$" }) == 1 else { return nil }
        // After `break`, the location's own handler runs. Otherwise another location serves the file.
        let stays: Bool = action.arguments.last != "last" && test.descendants.contains { $0.text.hasSuffix("break") }
        return (stays ? !location.isProxied : fallbackPaths(for: path, in: root, scope: scope) != nil && path != "$uri")
            ? path : nil
    }

    /// Returns 501 steps for directories with a protected index file, if Apus sends all requests to the fallback.
    func stepsProtectingIndexFiles(ofSkipped tryFiles: NginxDirective, in scope: NginxScope, location: NginxLocation?)
        -> [RoutingTreeNode]
    {
        guard var root = NginxDocumentRoot(scope, environment) else { return [] }
        root.try(tryFiles.arguments.dropLast())
        root.indexFiles.removeAll(where: Self.isScript)
        return stepsProtectingIndexFiles(of: &root, in: scope, location: location)
    }

    /// Translates `error_page 404 =200 /index.html` into an additional path to try.
    func addNotFoundFallbackPage(to root: inout NginxDocumentRoot, in scope: NginxScope) {
        guard let directive = scope.allDirectives("error_page").last(where: \.isNotFoundFallback) else { return }
        // `notFoundFallbackSteps` imports or reports a backend as the fallback.
        if directive.arguments.contains("="), scope.namedLocation(directive.arguments.last)?.isProxied == true {
            return
        }
        guard let pages = fallbackPaths(for: directive.arguments.last ?? "", in: root, scope: scope) else {
            let advice: String = "unsupported or protected fallback page: if it is public, add it to files.try"
            diagnostics.add(.broken, directive.text, at: directive.position, advice)
            return
        }
        let paths: [String] = root.tryFilesPaths.isEmpty ? Route.Files.defaultTryPaths : root.tryFilesPaths
        root.try(paths + pages.filter { !paths.contains($0) })
    }

    /// The paths within `root` for the target of an internal redirect, or nil unless nginx simply sends a file from there.
    private func fallbackPaths(for uri: String, in root: NginxDocumentRoot, scope: NginxScope) -> [String]? {
        let path: String = String(uri.replacing("$is_args", with: "?").prefix { $0 != "?" })
        guard !path.replacing("$uri", with: "").contains("$") else { return nil }
        if path.contains("$uri") { return mayRedirectToUnsafeFile(path, from: scope, root: root) ? nil : [path] }
        guard path.hasPrefix("/"), root.filePathTemplate == nil,
            let targetRoot = documentRoot(ofFallback: path, matching: root, in: scope)
        else { return nil }
        guard path.hasSuffix("/") else {
            return ["/" + path.dropFirst(root.aliasedPrefix?.count ?? 0).drop { $0 == "/" }]
        }
        let pages: [[String]?] = targetRoot.indexFiles.filter { !$0.isEmpty && !$0.contains("/") && !$0.contains("?") }
            .map {
                fallbackPaths(for: path + $0, in: root, scope: scope)
            }
        // nginx uses the first index file that exists, so those before an unsafe one can be served.
        let safe: [String] = pages.prefix { $0 != nil }.flatMap { $0 ?? [] }
        return safe.isEmpty ? nil : safe
    }

    /// The document root of a fallback's location, or nil if the file is unsafe to serve or is not stored in `root`.
    private func documentRoot(ofFallback path: String, matching root: NginxDocumentRoot, in scope: NginxScope)
        -> NginxDocumentRoot?
    {
        guard !isUnsafeToServeAsFile(path, in: scope),
            let target = NginxDocumentRoot(scope.scope(for: path), environment)
        else { return nil }
        return target.path == root.path && target.aliasedPrefix == root.aliasedPrefix ? target : nil
    }

    /// Whether a fallback such as `$uri.html` leads some requests to a file that `scope` must not serve from `root`.
    private func mayRedirectToUnsafeFile(_ pattern: String, from scope: NginxScope, root: NginxDocumentRoot) -> Bool {
        // For these patterns, Apus redirects the client or serves the file that was requested.
        if ["$uri", "$uri/"].contains(pattern), scope.currentPath.selectsLocation { return false }
        let parts: [String] = pattern.split(separator: "$uri", omittingEmptySubsequences: false).map { String($0) }
        guard parts.count == 2, !pattern.hasSuffix("/"), !Self.isScript(pattern) else { return true }
        return scope.serverIndex.sampleRequests(forFallbackPrefix: parts[0], suffix: parts[1]).contains {
            location,
            requests in
            let isCurrentLocation: Bool =
                location.map { scope.isDirectlyInside(NginxLocation($0)) } ?? scope.enclosingLocations.isEmpty
            return (isCurrentLocation || !scope.currentPath.selectsLocation)
                && requests.contains {
                    $0.hasPrefix(scope.currentPath.literalPrefix)
                        && documentRoot(ofFallback: parts[0] + $0 + parts[1], matching: root, in: scope) == nil
                }
        }
    }
}
