import ApusConfiguration

// Translates `server`, `location` and `if` blocks into routing steps.

extension NginxImporter {
    /// Translates a `server` block into routing steps.
    func steps(ofServer server: NginxDirective, in enclosingScope: NginxScope) -> [RoutingTreeNode] {
        let block = server.block ?? []
        var scope = enclosingScope.entering(block)
        for name in block.filter({ $0.name == "server_name" }).flatMap(\.arguments) where name.hasPrefix("~") {
            scope.defineVariables(forNamedGroupsIn: "(?i)" + name.dropFirst(), matchedAgainst: "${host}")
            if name.contains("(") { scope.captureGroups = .text("${host}", "(?i)" + name.dropFirst()) }
        }
        let comments = reportUnsupportedDirectives(block)
        var steps = rewritePhaseSteps(block, in: &scope, location: nil)
        if !steps.isOver {
            reportPrecedenceDifferences(in: block)
            // Locations that only serve error pages get no route, unless they are internal.
            let pages = Set(scope.allDirectives("error_page").compactMap(\.arguments.last))
            let locations = NginxLocation.sortedByPrecedence(block).filter {
                $0.kind != .exact || !pages.contains($0.pathPattern) || $0.isProxied || $0.isInternal
            }
            steps.steps += trailingSlashRedirects(locations, in: scope)
            steps.steps += stepsSeparatingPrefixPairs(locations, in: scope)
            steps.steps += stepsProtectingPathsWithoutSlash(locations, in: scope)
            for location in locations { steps.steps += self.stepsForPathMissingTrailingSlash(of: location, in: scope) }
            for location in locations {
                steps.steps.append(.group(location.pathCondition, self.steps(of: location, in: scope)))
            }
            if !locations.contains(where: { $0.isPrefix && $0.pathPattern == "/" }) {
                let hasFiles = ["root", "index", "try_files"].contains {
                    enclosingScope.entering(block).lastDirective($0) != nil
                }
                steps.steps +=
                    hasFiles ? contentSteps(of: block, in: scope, location: nil) : [notFoundStep(in: scope)]
            }
        }
        return Self.addingComments(to: steps.steps, comments: comments)
    }

    /// Translates a `location` block into routing steps.
    private func steps(of location: NginxLocation, in enclosingScope: NginxScope) -> [RoutingTreeNode] {
        let block = location.directive.block ?? []
        var scope = enclosingScope.entering(block)
        scope.captureGroups = nil
        if location.kind == .regex {
            let pattern = StringMatchPattern(
                kind: .regexSearch,
                text: location.pathPattern,
                ignoresCase: location.ignoresCase
            )
            scope.captureGroups = .path(pattern.regex)
            reportOverwrittenCaptures(in: block, scope: scope)
            scope.defineVariables(
                forNamedGroupsIn: (location.ignoresCase ? "(?i)" : "") + location.pathPattern,
                matchedAgainst: "${path}"
            )
        }
        let comments = reportUnsupportedDirectives(block)
        reportPrecedenceDifferences(in: block)
        let nested = NginxLocation.sortedByPrecedence(block)
        var steps = trailingSlashRedirects(nested, in: scope) + stepsSeparatingPrefixPairs(nested, in: scope)
        steps += stepsProtectingPathsWithoutSlash(nested, in: scope)
        for inner in nested {
            steps.append(.group(inner.pathCondition, self.steps(of: inner, in: scope)))
        }
        if location.isInternal {
            return steps + [notFoundStep(in: scope)]
        }
        let rewriting = rewritePhaseSteps(block, in: &scope, location: location)
        steps += rewriting.steps
        if !rewriting.isOver { steps += contentSteps(of: block, in: scope, location: location) }
        return Self.addingComments(to: steps, comments: comments)
    }

    /// Returns exact routes for each /path that has both the prefix locations /path and /path/.
    ///
    /// The Apus prefix route for /path/ would otherwise match /path too.
    private func stepsSeparatingPrefixPairs(_ locations: [NginxLocation], in scope: NginxScope) -> [RoutingTreeNode] {
        var groups: [RoutingTreeNode] = []
        for location in locations where location.isPrefix {
            guard locations.contains(where: { $0.isPrefix && $0.pathPattern == location.pathPattern + "/" }) else {
                continue
            }
            let path = ConditionExpression.condition(.path, [.exact(location.pathPattern)])
            // An exact or regex location may take precedence for this path.
            let winner = locations.first { $0.matchesPath(location.pathPattern) } ?? location
            let condition: ConditionExpression = winner.kind == .regex ? .all([path, winner.pathCondition]) : path
            groups.append(.group(condition, self.steps(of: winner, in: scope)))
        }
        return groups
    }

    /// Returns exact routes for each /path that belongs to a regex or restricted location, beside a location /path/.
    ///
    /// The Apus prefix route for /path/ would otherwise match /path too, and bypass the other location's rules.
    private func stepsProtectingPathsWithoutSlash(_ locations: [NginxLocation], in scope: NginxScope)
        -> [RoutingTreeNode]
    {
        // nginx redirects /path to a proxying location /path/ before it tries other locations.
        locations.filter { $0.isPrefix && !$0.isProxied && $0.pathPattern.hasSuffix("/") }.compactMap { location in
            let path: String = RouteMatchBuilder.withoutTrailingSlash(location.pathPattern)
            guard let winner = locations.first(where: { $0.matchesPath(path) }) else { return nil }
            let condition: ConditionExpression = .condition(.path, [.exact(path)])
            if winner.kind == .regex {
                guard location.kind == .priorityPrefix else { return nil }
                return .group(.all([condition, winner.pathCondition]), steps(of: winner, in: scope))
            }
            let inner: NginxScope = scope.entering(winner.directive.block ?? [])
            let isRestricted: Bool =
                ["deny", "auth_basic", "auth_request", "auth_jwt", "internal"].contains {
                    inner.lastDirective($0) != nil
                }
                || inner.lastDirective("return")?.firstArgument.hasPrefix("4") == true
            return isRestricted && winner.pathPattern != path ? .group(condition, steps(of: winner, in: scope)) : nil
        }
    }

    /// Returns the routing steps for a request for /path when the nginx location is /path/.
    ///
    /// The location does not match that request, but the equivalent Apus prefix route would.
    private func stepsForPathMissingTrailingSlash(of location: NginxLocation, in scope: NginxScope) -> [RoutingTreeNode]
    {
        let path = RouteMatchBuilder.withoutTrailingSlash(location.pathPattern)
        guard location.isPrefix, path != location.pathPattern, location.servesOnlyStaticFiles, !location.isInternal,
            let own = NginxDocumentRoot(scope.entering(location.directive.block ?? []), path: self.resolvePath)
        else { return [] }
        let condition = ConditionExpression.condition(.path, [.exact(path)])
        guard let other = scope.location(for: path) else {
            return own.aliasedPrefix == nil ? [] : [.group(condition, [notFoundStep(in: scope)])]
        }
        let others = NginxDocumentRoot(scope.entering(other.directive.block ?? []), path: self.resolvePath)
        if other.kind == .exact || own.aliasedPrefix == nil && other.servesOnlyStaticFiles && others?.path == own.path {
            return []
        }
        return [.group(condition, steps(of: other, in: scope))]
    }

    /// A step that responds with 404.
    func notFoundStep(in scope: NginxScope) -> RoutingTreeNode {
        var route = ImportedRoute.responding(withStatus: 404)
        route.settings = responseHeaderSettings(in: scope, status: 404)
        route.settings["error_pages"] = errorPageSettings(in: scope)["error_pages"]
        return .route(.constant(true), route)
    }

    /// Returns routing steps that redirect /path to /path/ for each proxying location /path/, as nginx does.
    private func trailingSlashRedirects(_ locations: [NginxLocation], in scope: NginxScope) -> [RoutingTreeNode] {
        let exact = Set(locations.filter { $0.kind == .exact || $0.isPrefix }.map(\.pathPattern))
        // The redirect gets the response headers of the target location.
        var groups: [(fields: Settings, paths: [String])] = []
        for location in locations where location.isPrefix && location.isProxied {
            let path = String(location.pathPattern.dropLast())
            guard !path.isEmpty, location.pathPattern.hasSuffix("/"), !exact.contains(path) else { continue }
            let fields = responseHeaderSettings(in: scope.entering(location.directive.block ?? []), status: 301)
            if let index = groups.firstIndex(where: { $0.fields == fields }) {
                groups[index].paths.append(path)
            } else {
                groups.append((fields, [path]))
            }
        }
        return groups.map { fields, paths in
            var route = ImportedRoute(actionSettings: Settings())
            route.actionSettings["redirect.path"] = paths.count == 1 ? .text(paths[0] + "/") : "${path}/"
            route.settings = fields
            let expression = StringMatchPattern.regex(matchingAnyOf: paths.sorted().map { .exact($0) })
            let pattern =
                paths.count == 1
                ? StringMatchPattern.exact(paths[0]) : StringMatchPattern(kind: .whole, text: expression)
            return .route(.condition(.path, [pattern]), route)
        }
    }

    /// Attaches comments to the first route in the steps, to be written above it in the generated file.
    static func addingComments(to steps: [RoutingTreeNode], comments: [String]) -> [RoutingTreeNode] {
        guard let first = steps.first, !comments.isEmpty else { return steps }
        switch first {
        case .route(let when, var route):
            route.comments = comments + route.comments
            return [.route(when, route)] + steps.dropFirst()
        case .group(let when, let inner):
            return [.group(when, addingComments(to: inner, comments: comments))] + steps.dropFirst()
        }
    }

    // MARK: Rewriting

    /// Translates nginx's rewrite phase (`return`, `rewrite`, `set` and `if`) into routing steps.
    ///
    /// Also returns whether those steps handle every request.
    func rewritePhaseSteps(
        _ block: [NginxDirective],
        in scope: inout NginxScope,
        location: NginxLocation?
    ) -> (steps: [RoutingTreeNode], isOver: Bool) {
        // nginx skips rewrite-phase directives for methods that the block's `limit_except` does not list.
        if let limit = block.last(where: { $0.name == "limit_except" }) {
            let named = rewritePhaseSteps(block.filter { $0.name != "limit_except" }, in: &scope, location: location)
            return ([.group(limit.methodCondition, named.steps)], false)
        }
        var steps: [RoutingTreeNode] = []
        for (index, directive) in block.enumerated() {
            switch directive.name {
            case "set": scope.applySetDirective(directive)
            case "return":
                return (
                    steps + [.route(.constant(true), routeForReturnDirective(directive, in: scope, location))], true
                )
            case "rewrite": steps += rewriteSteps(directive, in: scope, location: location)
            case "if":
                let rest = block[(index + 1)...].filter { ["rewrite", "return", "break"].contains($0.name) }
                steps += ifBlockSteps(directive, followedBy: rest, in: &scope, location: location)
            case "break": return (steps, false)
            default: break
            }
        }
        return (steps, false)
    }

    /// The route for a `return` directive.
    private func routeForReturnDirective(_ directive: NginxDirective, in scope: NginxScope, _ location: NginxLocation?)
        -> ImportedRoute
    {
        var words = directive.arguments
        let status = words.first.flatMap(Int.init)
        if status != nil { words.removeFirst() }
        let text = words.first
        var route: ImportedRoute?
        switch status ?? 302 {
        case 301, 302, 303, 307, 308:
            route = NginxVariableTranslator(scope: scope).redirect(
                to: text ?? "/",
                status: status ?? 302,
                keepsQuery: false
            )
        case 444:
            route = .responding(
                withStatus: 403,
                comments: [
                    diagnostics.add(.changed, directive.text, at: directive.position, "Apus responds with 403 instead")
                ]
            )
        case let status:
            route = .responding(withStatus: max(status, 200))
            let body = text.map { NginxVariableTranslator(scope: scope).translateVariables(in: $0) }
            if body == .some(nil) {
                route = nil
            } else if let body = body ?? nil, !body.isEmpty {
                route?.actionSettings["respond.body"] = .text(body)
                route?.actionSettings["respond.headers.content-type"] = contentType(in: scope, location)
            } else if 200..<300 ~= status, status != 204 {
                route?.actionSettings["respond.headers.content-type"] = contentType(in: scope, location)
            }
        }
        guard var route else {
            let advice = "unsupported variable"
            return .notImplemented(diagnostics.add(.returns501, directive.text, at: directive.position, advice))
        }
        route.settings = responseHeaderSettings(in: scope, status: status ?? 302)
        if case .path(let expression)? = scope.captureGroups { route.pathCaptures.captureRegex = expression }
        if route.deniesRequests, route.actionSettings["respond.body"] == nil {
            route.settings["error_pages"] = errorPageSettings(in: scope)["error_pages"]
        }
        // Drop any added Content-Type to avoid a duplicate: every local response except a 204 already has one.
        for name in route.settings["response_headers.add"]?.settings.entries.map(\.key) ?? []
        where name.lowercased() == "content-type" && status != 204 {
            route.settings[["response_headers", "add", name]] = nil
        }
        route.origin = directive.origin
        return route
    }

    private func contentType(in scope: NginxScope, _ location: NginxLocation?) -> Setting? {
        let own = scope.allDirectives("add_header").last { $0.firstArgument.lowercased() == "content-type" }
        let type =
            own?.arguments.dropFirst().first ?? location.flatMap { mediaType(of: $0, in: scope) }
            ?? scope.lastDirective("default_type")?.firstArgument
        return .text(type ?? "text/plain")
    }
}
