import ConfigurationReader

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
            reportPrecedenceDifferences(in: block, scope: scope)
            // Locations that only say where an error page is stored get no route.
            let pages = Set(scope.allDirectives("error_page").compactMap(\.arguments.last))
            let locations = NginxLocation.sortedByPrecedence(block).filter {
                !pages.contains($0.pathPattern) || !$0.onlyLocatesOneFile
            }
            steps.steps += stepsForPathsWithoutTrailingSlash(inServer: block, scope: scope)
            steps.steps += self.steps(ofLocations: locations, in: scope)
            if !locations.contains(where: { $0.isPrefix && $0.pathPattern == "/" }) {
                steps.steps += fallbackSteps(ofServer: block, in: scope)
            }
        }
        return Self.addingComments(to: steps.steps, comments: comments)
    }

    /// Returns the routing steps for requests that match no location.
    func fallbackSteps(ofServer block: [NginxDirective], in scope: NginxScope) -> [RoutingTreeNode] {
        let hasFiles: Bool = ["root", "index", "try_files"].contains { !scope.peek($0).isEmpty }
        return hasFiles ? contentSteps(of: block, in: scope, location: nil) : [notFoundStep(in: scope)]
    }

    /// Returns the scope inside a location, which includes the captures of its regex.
    func scope(inside location: NginxLocation, enclosedBy enclosingScope: NginxScope) -> NginxScope {
        let block = location.directive.block ?? []
        var scope = enclosingScope.entering(location)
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
        return scope
    }

    /// Translates a `location` block and its nested locations into routing steps.
    func steps(of location: NginxLocation, in enclosingScope: NginxScope) -> [RoutingTreeNode] {
        let block: [NginxDirective] = location.directive.block ?? []
        let scope: NginxScope = self.scope(inside: location, enclosedBy: enclosingScope)
        let comments: [String] = reportUnsupportedDirectives(block)
        reportPrecedenceDifferences(in: block, scope: scope)
        if location.kind != .regex, location.pathPattern.contains("%") {
            reportBehaviorDifference(
                location.directive,
                "Apus decodes the escapes in this path; nginx takes them literally"
            )
        }
        let nested: [RoutingTreeNode] = steps(ofLocations: NginxLocation.sortedByPrecedence(block), in: scope)
        let all: [RoutingTreeNode] = nested + handlerSteps(of: location, in: scope)
        return location.isInternal ? all : Self.addingComments(to: all, comments: comments)
    }

    /// Returns the routing steps for the requests that a location handles itself, given the scope inside it.
    func handlerSteps(of location: NginxLocation, in scope: NginxScope) -> [RoutingTreeNode] {
        guard location.kind == .named || !scope.isOn("internal") else { return [notFoundStep(in: scope)] }
        if let steps = storedPageSteps(of: location, in: scope) { return steps }
        let block: [NginxDirective] = location.directive.block ?? []
        var scope: NginxScope = scope
        let (steps, isOver): ([RoutingTreeNode], Bool) = rewritePhaseSteps(block, in: &scope, location: location)
        return isOver ? steps : steps + contentSteps(of: block, in: scope, location: location)
    }

    /// A step that responds with 404.
    func notFoundStep(in scope: NginxScope) -> RoutingTreeNode {
        // A named location would not enforce this scope's access rules.
        if hasAccessRules(in: scope, missingFrom: NginxScope(enclosingBlocks: [])) {
            return .route(.constant(true), notFoundRoute(in: scope))
        }
        var route: ImportedRoute = .responding(withStatus: 404)
        route.settings = commonRouteSettings(in: scope, status: 404)
        return errorSteps(for: route, in: scope)[0]
    }

    /// A 404 response with the scope's headers and error pages.
    func notFoundRoute(in scope: NginxScope) -> ImportedRoute {
        var route = ImportedRoute.responding(withStatus: 404)
        route.settings = commonRouteSettings(in: scope, status: 404)
        addErrorPages(to: &route.settings, in: scope, status: 404)
        return route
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
                let route: ImportedRoute = routeForReturnDirective(directive, in: scope, location)
                // No error page may reopen a route that the importer closed.
                return (
                    steps
                        + (route.comments.isEmpty
                            ? errorSteps(for: route, in: scope) : [.route(.constant(true), route)]),
                    true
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
        route.settings = commonRouteSettings(in: scope, status: status ?? 302)
        if case .path(let expression)? = scope.captureGroups { route.pathCaptures.captureRegex = expression }
        // Drop any added Content-Type to avoid a duplicate: every local response except a 204 already has one.
        for name in route.settings["response_headers.add"]?.settings.entries.map(\.key) ?? []
        where name.lowercased() == "content-type" && status != 204 {
            route.settings[["response_headers", "add", name]] = nil
        }
        route.origin = directive.origin
        route.comments += directive.comments
        reportURLFromRequest(in: route, of: directive, scope: scope)
        return route
    }

    func contentType(in scope: NginxScope, _ location: NginxLocation?) -> Setting? {
        let own = scope.allDirectives("add_header").last { $0.firstArgument.lowercased() == "content-type" }
        let type =
            own?.arguments.dropFirst().first ?? location.flatMap { mediaType(of: $0, in: scope) }
            ?? scope.lastDirective("default_type")?.firstArgument
        return .text(type ?? "text/plain")
    }
}
