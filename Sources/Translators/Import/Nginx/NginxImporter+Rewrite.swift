import Base
import ConfigurationReader

// Imports `rewrite` as redirects and path rewrites.

extension NginxImporter {
    /// Translates a `rewrite` directive in a `server` or `location` block into routing steps.
    func rewriteSteps(_ directive: NginxDirective, in scope: NginxScope, location: NginxLocation?) -> [RoutingTreeNode]
    {
        let words = directive.arguments
        guard words.count >= 2 else { return [] }
        let flag = words.count > 2 ? words[2] : ""
        let block = scope.enclosingBlocks.last ?? []
        // Apus preserves percent-encoding when it rewrites a path, so nginx's `rewrite ^ $request_uri` is not needed.
        if directive.isRewriteToRequestURI, block.contains(where: { block.proxyPassPathPrefix(after: $0) != nil }) {
            return []
        }
        let isRedirect =
            ["redirect", "permanent"].contains(flag) || words[1].contains(compiledOnce(#/^(https?|\$scheme):/#))
        let prefix = isRedirect ? nil : block.proxyPassPathPrefix(after: directive)
        var rewrite = SimplifiedPathRewrite(words[0], (prefix ?? "") + words[1])
        var inner = scope
        inner.captureGroups = .path(rewrite.pathRegex)
        func fallBackTo501(_ advice: String) -> ImportedRoute {
            .notImplemented(diagnostics.add(.returns501, directive.text, at: directive.position, advice))
        }
        if isRedirect {
            // Match by regex instead of by prefix if /path has its own nginx location, because an Apus prefix route for
            // /path/ would also match /path.
            if let old = rewrite.replacedPrefix, scope.location(for: old)?.pathPattern == old {
                rewrite.newPrefix = nil
                rewrite.condition = .condition(.path, [StringMatchPattern(kind: .regexSearch, text: words[0])])
            }
            let status = flag == "permanent" ? 301 : 302
            guard
                var route = NginxVariableTranslator(scope: inner).redirect(
                    to: rewrite.targetPath,
                    status: status,
                    keepsQuery: true
                )
            else { return [.route(rewrite.condition, fallBackTo501("unsupported variable"))] }
            (route.settings, route.origin) = (commonRouteSettings(in: scope, status: status), directive.origin)
            route.pathCaptures.captureRegex = rewrite.pathRegex
            reportURLFromRequest(in: route, of: directive, scope: scope)
            // If the redirect only replaces a path prefix, use `redirect.path_prefix` instead of a capture group.
            if rewrite.newPrefix != nil, let path = route.actionSettings["redirect.path"]?.text,
                path.hasSuffix("/${1}") || path == "${1}"
            {
                route.actionSettings["redirect.path"] = nil
                let prefix = path.dropLast(path == "${1}" ? 4 : 5)
                route.actionSettings["redirect.path_prefix"] = prefix.isEmpty ? "/" : .text(String(prefix))
                route.pathCaptures.replacedPrefix = rewrite.replacedPrefix
            }
            return [.route(rewrite.condition, route)]
        }
        if let steps = frontControllerSteps(for: directive, in: scope) { return [.group(rewrite.condition, steps)] }
        if words[1].prefix(while: { $0 != "?" }).contains("request_uri") {
            reportBehaviorDifference(
                directive,
                "the query becomes part of the rewritten path and is encoded differently"
            )
        }
        guard let target = NginxVariableTranslator(scope: inner).translateVariables(in: rewrite.targetPath),
            let steps = stepsAfterRewrite(directive, rewrite, target, in: scope, location: location)
        else { return [.route(rewrite.condition, fallBackTo501("unsupported rewrite: add a route with rewrite.path"))] }
        let changed = steps.map { step in
            applyingRewrite(to: step, rewrite: rewrite, targetPath: target) {
                fallBackTo501(
                    scope.serverIndex.allLocations.contains { $0.directive.descendants.contains { $0.name == "alias" } }
                        ? "nginx cannot use 'alias' after this rewrite: change it to 'root' and import again"
                        : "the path is rewritten twice: add a route with the combined rewrite.path"
                )
            }
        }
        return [.group(rewrite.condition, changed)]
    }

    /// The steps that serve a request after its path is rewritten.
    private func stepsAfterRewrite(
        _ directive: NginxDirective,
        _ rewrite: SimplifiedPathRewrite,
        _ target: String,
        in scope: NginxScope,
        location: NginxLocation?
    ) -> [RoutingTreeNode]? {
        guard internalRedirectDepth < Self.maxInternalRedirectDepth else { return nil }
        internalRedirectDepth += 1
        defer { internalRedirectDepth -= 1 }
        let block = scope.enclosingBlocks.last ?? []
        let flag = directive.arguments.count > 2 ? directive.arguments[2] : ""
        // After a `rewrite` without a flag, nginx runs the block's remaining directives and then selects a location
        // again, unless one of them is `break`.
        let rest = block.drop { $0 != directive }
        let stays = flag == "break" || flag.isEmpty && rest.contains { $0.name == "break" }
        let search = RewrittenPathLocationSearch(
            directive: directive,
            rewrite: rewrite,
            rewritingLocation: location,
            denials: flag == "break"
                ? [] : denialSteps(in: Array(rest.prefix { $0.name != "break" }), scope: scope, location: location)
        )
        if flag.isEmpty {
            let following = Array(rest.dropFirst().prefix { $0.name != "break" })
            // Treat the `rewrite` as unsupported if a `return` follows it: ignoring the `return` could serve requests that nginx denied.
            if following.contains(where: { $0.name == "return" }) { return nil }
            reportSkippedDirectives(following, after: search)
        }
        let denials: [RoutingTreeNode] = flag.isEmpty ? search.denials : []
        var scope: NginxScope = scope
        scope.currentPath = NginxCurrentPath(rewrite, template: target, selectsLocation: !stays || location == nil)
        if stays, let location {
            reportRewriteDifferences(of: directive, in: scope, location: nil)
            let own = Self.hasContentHandler(block) ? block : location.directive.block ?? []
            if !Self.hasContentHandler(own), scope.rootDirective == nil {
                reportBehaviorDifference(directive, "Apus does not serve files from nginx's default root")
            }
            return denials + contentSteps(of: own, in: scope, location: nil)
        }
        // Search the server's locations again with the new path.
        guard scope.enclosingBlocks.count > 1 else { return nil }
        let outer: NginxScope = scope.serverScopeAfterRewrite
        reportSkippedTrailingSlashRedirect(after: search, in: scope.serverIndex)
        guard let found = matchingLocationSteps(for: search, in: outer) else { return nil }
        let steps: [RoutingTreeNode] =
            found.steps
            + (found.isOver ? [] : contentSteps(of: scope.enclosingBlocks[1], in: scope.serverScope, location: nil))
        // nginx checks the size of a body whenever it has selected a location by its path.
        let hasCheckedSize: Bool = scope.enclosingLocations.last.map { NginxLocation($0).kind != .named } ?? false
        return denials + (hasCheckedSize ? applyingBodyLimit(of: scope, to: steps) : steps)
    }

    /// Translates only the directives that respond with a client error whatever the path, and the `set`s that they may need.
    private func denialSteps(in directives: [NginxDirective], scope: NginxScope, location: NginxLocation?)
        -> [RoutingTreeNode]
    {
        let denials: [NginxDirective] = directives.filter { directive in
            guard directive.name == "if" else { return directive.name == "set" || directive.returnsClientError }
            let body: [NginxDirective] = directive.descendants
            return !directive.testsCurrentPath && !body.contains { $0.name == "rewrite" }
                && (body.contains(where: \.returnsClientError) || body.allSatisfy { $0.name == "set" })
        }
        var scope: NginxScope = scope
        return rewritePhaseSteps(denials, in: &scope, location: location).steps
    }

    /// Warns if nginx would redirect a rewritten path to a proxying location /path/, because Apus does not.
    private func reportSkippedTrailingSlashRedirect(
        after search: RewrittenPathLocationSearch,
        in server: NginxBlockIndex
    ) {
        let prefix: String = String(search.literalPrefix)
        let paths: [String] =
            search.dependsOnRequest ? server.pathsWithoutTrailingSlash.filter { $0.hasPrefix(prefix) } : [prefix]
        guard let path = paths.first(where: { NginxLocationMatch(path: $0, in: server).kind == .redirect }) else {
            return
        }
        reportBehaviorDifference(search.directive, "a rewritten path such as \(path) is not redirected to \(path)/")
    }

    /// Warns if nginx would apply another `rewrite`, `if` or `return` to the rewritten path, because Apus does not.
    private func reportSkippedDirectives(_ directives: [NginxDirective], after search: RewrittenPathLocationSearch) {
        let skipped = directives.first { directive in
            guard directive.name == "rewrite" else { return ["if", "return"].contains(directive.name) }
            return search.dependsOnRequest
                ? search.literalPrefix.mayBePrefixOfPath(matchingRegex: directive.firstArgument)
                : StringMatchPattern(kind: .regexSearch, text: directive.firstArgument).matches(
                    String(search.literalPrefix)
                )
                    != false
        }
        guard let skipped else { return }
        reportBehaviorDifference(
            search.directive,
            "\(skipped.name) in line \(skipped.position.line) is not applied to the rewritten path",
            losesProtection: directives.contains { $0.testsCurrentPath && $0.hasProtection }
        )
    }

    /// A search for the location that matches a rewritten path.
    private struct RewrittenPathLocationSearch {
        var directive: NginxDirective
        var rewrite: SimplifiedPathRewrite
        /// The location that has the `rewrite`.
        var rewritingLocation: NginxLocation?
        /// The steps for the directives after the `rewrite` that reject requests.
        var denials: [RoutingTreeNode]

        /// The literal prefix of the rewritten path.
        var literalPrefix: Substring { rewrite.targetPath.prefix { $0 != "$" && $0 != "?" } }
        /// Whether the rewritten path depends on the request.
        var dependsOnRequest: Bool { rewrite.targetPath.prefix { $0 != "?" }.contains("$") }
    }

    /// Returns routing steps for the nginx locations that may match the rewritten path, and whether they handle every request.
    ///
    /// Returns nil if the location that matches every possible rewritten path cannot be translated.
    private func matchingLocationSteps(for search: RewrittenPathLocationSearch, in scope: NginxScope) -> (
        steps: [RoutingTreeNode], isOver: Bool
    )? {
        var steps: [RoutingTreeNode] = []
        let literalPrefix = search.literalPrefix
        for next in NginxLocation.sortedByPrecedence(scope.enclosingBlocks.last ?? []) {
            let matchesAll = (next.isPrefix || !search.dependsOnRequest) && next.matchesPath(String(literalPrefix))
            let mayMatchSome =
                next.kind == .regex
                ? literalPrefix.mayBePrefixOfPath(matchingRegex: next.pathPattern)
                : next.pathPattern.hasPrefix(literalPrefix)
            guard matchesAll || search.dependsOnRequest && mayMatchSome else { continue }
            let own: [RoutingTreeNode]? =
                mayPreferNestedLocation(to: next, for: search, in: scope)
                ? nil : self.steps(of: next, for: search, in: scope.entering(next))
            if matchesAll { return own.map { (steps + $0, true) } }
            func fallBackTo501() -> [RoutingTreeNode] {
                let advice = "some rewritten paths match \(next.directive.text): add a route with rewrite.path for them"
                let comment = diagnostics.add(.returns501, search.directive.text, at: search.directive.position, advice)
                return [.route(.constant(true), .notImplemented(comment))]
            }
            steps.append(
                .group(scope.currentPath.condition(next.pathCondition, maps: generatedMaps), own ?? fallBackTo501())
            )
        }
        return (steps, false)
    }

    /// Whether, in a server with FastCGI, a location inside a prefix may take the rewritten path from a regex location.
    private func mayPreferNestedLocation(
        to regex: NginxLocation,
        for search: RewrittenPathLocationSearch,
        in scope: NginxScope
    ) -> Bool {
        guard regex.kind == .regex, scope.serverRunsScripts else { return false }
        let start: String = String(search.literalPrefix)
        guard search.dependsOnRequest else {
            return !scope.scope(for: start).enclosingLocations.contains(regex.directive)
        }
        return NginxLocation.sortedByPrecedence(scope.enclosingBlocks.last ?? []).contains {
            $0.kind == .prefix && $0.hasNestedExactOrRegex && ($0.matchesPath(start) || $0.pathPattern.hasPrefix(start))
        }
    }

    /// A location's steps for rewritten requests, or nil if they cannot be translated.
    private func steps(of matchedLocation: NginxLocation, for search: RewrittenPathLocationSearch, in scope: NginxScope)
        -> [RoutingTreeNode]?
    {
        guard let inner = matchingLocationSteps(for: search, in: scope) else { return nil }
        if inner.isOver { return inner.steps }
        let serving = matchedLocation.directive.block ?? []
        reportRewriteDifferences(of: search.directive, in: scope, location: matchedLocation)
        if matchedLocation.directive == search.rewritingLocation?.directive {
            reportSkippedDirectives(serving, after: search)
            return inner.steps + search.denials + contentSteps(of: serving, in: scope, location: matchedLocation)
        }
        // Give up if the target location may rewrite the path again, because an Apus route can rewrite only the original path.
        if serving.contains(where: {
            $0.name == "rewrite" && search.literalPrefix.mayBePrefixOfPath(matchingRegex: $0.firstArgument)
        }) {
            return nil
        }
        if serving.contains(where: { ["if", "return"].contains($0.name) }) {
            var scope = scope
            let own = rewritePhaseSteps(
                serving.filter { $0.name != "rewrite" },
                in: &scope,
                location: matchedLocation
            )
            return inner.steps + own.steps
                + (own.isOver ? [] : contentSteps(of: serving, in: scope, location: matchedLocation))
        }
        return inner.steps + contentSteps(of: serving, in: scope, location: matchedLocation)
    }

    /// Applies an nginx `rewrite` to the proxy and static file routes in a routing step.
    ///
    /// `fallBackTo501` replaces static file routes that cannot use the new path.
    private func applyingRewrite(
        to step: RoutingTreeNode,
        rewrite: SimplifiedPathRewrite,
        targetPath target: String,
        fallBackTo501: () -> ImportedRoute
    ) -> RoutingTreeNode {
        switch step {
        case .group(let when, let inner):
            return .group(
                when,
                inner.map {
                    applyingRewrite(to: $0, rewrite: rewrite, targetPath: target, fallBackTo501: fallBackTo501)
                }
            )
        case .route(let when, var route):
            guard route.isProxied || route.actionSettings["files"] != nil else { return step }
            var target = target
            if let prefix = route.actionSettings["fastcgi.prefix"]?.text {
                guard target.hasPrefix(prefix + "/"), rewrite.newPrefix == nil, route.actionSettings["files"] == nil
                else {
                    return .route(when, fallBackTo501())
                }
                target.removeFirst(prefix.count)
                route.pathCaptures.replacedPrefix = nil
            }
            let isElsewhere = route.actionSettings["files"] != nil && route.rewritesPathOrQuery
            if isElsewhere {
                // This static file route already rewrites the path. If it prepends the variable part of a `root`,
                // prepend that to the new path too. Otherwise it uses `alias`, with which nginx finds no file after a
                // rewrite.
                guard let own = route.settings["rewrite.path"]?.text, own.hasSuffix("${path}") else {
                    return .route(when, fallBackTo501())
                }
                target = own.dropLast("${path}".count) + target
            }
            if let prefix = rewrite.newPrefix, !isElsewhere {
                (route.settings["rewrite.path"], route.settings["rewrite.path_prefix"]) = (nil, .text(prefix))
                route.pathCaptures.replacedPrefix = rewrite.replacedPrefix
            } else {
                route.settings["rewrite.path_prefix"] = nil
                let parts = target.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false)
                route.settings["rewrite.path"] = .text(String(parts[0]))
                route.pathCaptures.captureRegex = rewrite.pathRegex
                // The original query is appended, unless the target ends with `?`.
                if parts.count == 2 {
                    let query = String(parts[1])
                    let own = query.hasSuffix("?") || query.isEmpty ? String(query.dropLast()) : "\(query)&${query}"
                    route.settings["rewrite.query"] = .text(own)
                }
            }
            return .route(when, route)
        }
    }
}

extension Substring {
    /// Whether a regex may match a path that starts with this prefix.
    func mayBePrefixOfPath(matchingRegex expression: String) -> Bool {
        guard expression.hasPrefix("^"), !expression.contains("|") else { return true }
        let literal: Substring = expression.dropFirst().prefix(while: \.isLiteralInPathRegex)
        let hasQuantifier: Bool = expression[literal.endIndex...].first.map { "?*+{".contains($0) } ?? false
        let start: String = literal.dropLast(hasQuantifier ? 1 : 0).lowercased()
        return start.hasPrefix(lowercased()) || lowercased().hasPrefix(start)
    }
}

extension Character {
    /// Whether the character is common in paths and has no special meaning in a regex.
    var isLiteralInPathRegex: Bool { isASCII && (isLetter || isNumber || "_/-".contains(self)) }
}
