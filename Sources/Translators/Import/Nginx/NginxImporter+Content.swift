import Base
import ConfigurationReader

// Imports the content handler of a location.

extension NginxImporter {
    /// The names that `try_files` is commonly given so that every request reaches its fallback.
    static let placeholderFiles: Set<String> = ["", "/dev/null", "/nonexistent"]

    /// Returns the routing steps that deny unauthorized clients and serve the rest with a content handler such as `proxy_pass`.
    func contentSteps(of block: [NginxDirective], in scope: NginxScope, location: NginxLocation?) -> [RoutingTreeNode] {
        let steps = requiringAuth(contentStepsWithoutAuth(block, in: scope, location: location), in: scope)
        // Methods that `limit_except` does not list may have separate authentication or a separate backend.
        guard let limit = scope.limitExceptDirective, let own = limit.block,
            Self.hasContentHandler(own) || own.contains(where: { $0.name.hasPrefix("auth_") })
                || allowsAddressOrCredentials(in: scope.entering(own))
        else { return steps }
        let others = contentSteps(
            of: Self.hasContentHandler(own) ? own : block,
            in: scope.entering(own),
            location: location
        )
        return [.group(limit.methodCondition, steps), .group(.constant(true), others)]
    }

    /// The routing steps of a location's content handler, before authentication is added.
    private func contentStepsWithoutAuth(_ block: [NginxDirective], in scope: NginxScope, location: NginxLocation?)
        -> [RoutingTreeNode]
    {
        var steps: [RoutingTreeNode] = denySteps(in: scope)
        if case .route(.constant(true), let route)? = steps.last, route.deniesRequests { return steps }
        let handlers = block.filter { Self.contentHandlerDirectives.contains($0.name) && $0.firstArgument != "off" }
        let handler = handlers.last { $0.name.hasSuffix("_pass") } ?? handlers.last
        // In a location that also has `proxy_pass`, `try_files` makes nginx proxy only requests for existing files.
        let hasTryFiles = scope.tryFilesDirective != nil && ["proxy_pass", "grpc_pass"].contains(handler?.name)
        if hasTryFiles, let tried = scope.tryFilesDirective,
            internalRedirectDepth >= Self.maxInternalRedirectDepth || fallbackLocation(of: tried, in: scope) == nil
        {
            let advice = "Apus cannot require that a file exists before proxying: to proxy every request, set 'pool'"
            let comment = diagnostics.add(.returns501, tried.text, at: tried.position, advice)
            return steps + [.route(.constant(true), .notImplemented(comment))]
        }
        if let directive = handler, !hasTryFiles {
            switch directive.name {
            case "proxy_pass", "grpc_pass": return steps + proxyPassSteps(directive, in: scope, location: location)
            case "fastcgi_pass": return steps + fastCGISteps(directive, in: scope)
            case "stub_status", "api", "status":
                let comment = diagnostics.reportStatusPage(directive.origin)
                return steps + [.route(.constant(true), .notImplemented(comment))]
            default: return steps + [stepReturning501(directive)]
            }
        }
        if handler == nil { steps += notFoundFallbackSteps(in: scope, location: location) }
        if handler == nil, let site = scriptSiteSteps(in: scope, location: location) { return steps + site }
        return steps + fileSteps(of: block, in: scope, location: location, proxiesFiles: hasTryFiles)
    }

    /// The steps of a location that looks for files, and of its named fallback.
    ///
    /// `proxiesFiles`: Whether nginx proxies the requests for the files that it finds.
    func fileSteps(
        of block: [NginxDirective],
        in scope: NginxScope,
        location: NginxLocation?,
        proxiesFiles: Bool = false
    ) -> [RoutingTreeNode] {
        if let tried = scope.tryFilesDirective, internalRedirectDepth < Self.maxInternalRedirectDepth,
            let next = fallbackLocation(of: tried, in: scope)
        {
            let all: [RoutingTreeNode] = steps(ofFallback: next, for: tried, in: scope, location: location)
            if tried.arguments.dropLast().allSatisfy(Self.placeholderFiles.contains) { return all }
            if !proxiesFiles, let files = staticFileSteps(in: scope, location: location, fallbackSteps: all) {
                return files
            }
            diagnostics.add(
                .changed,
                tried.text,
                at: tried.position,
                "Apus does not check whether these files exist: all requests go to the fallback"
            )
            return (proxiesFiles ? [] : stepsProtectingIndexFiles(ofSkipped: tried, in: scope, location: location))
                + all
        }
        let own = ["try_files", "root", "alias", "index", "autoindex"].lazy.compactMap { name in
            block.last { $0.name == name }
        }.first
        // Respond with 404 if the location has no document root to serve files from.
        guard let source = own ?? scope.rootDirective else { return [notFoundStep(in: scope)] }
        return staticFileSteps(in: scope, location: location) ?? [stepReturning501(source)]
    }

    /// The steps for the requests that `error_page 404 = @app` certainly sends to the backend if no file is found.
    private func notFoundFallbackSteps(in scope: NginxScope, location: NginxLocation?) -> [RoutingTreeNode] {
        let paths: [String] = scope.tryFilesDirective?.arguments ?? ["$uri", "$uri/", "=404"]
        func page(for status: Int) -> NginxDirective? {
            scope.peek("error_page").first { $0.errorStatuses.contains(status) }
        }
        guard !isInErrorPage, paths.last == "=404", internalRedirectDepth < Self.maxInternalRedirectDepth,
            let own = page(for: 404), own.arguments.contains("="), let next = fallbackLocation(of: own, in: scope)
        else { return [] }
        own.receipt.consume()
        // nginx responds with 405 to other methods, and with 403 for a directory without an index file.
        var conditions: [ConditionExpression] = []
        if page(for: 405)?.arguments.last != own.arguments.last {
            conditions.append(.condition(.method, [.exact("GET"), .exact("HEAD")]))
        }
        if page(for: 403)?.arguments.last != own.arguments.last, paths.contains(where: { $0.hasSuffix("/") }) {
            conditions.append(.not(directoryCondition(in: scope, location: location)))
        }
        var tried: NginxDirective = own
        (tried.name, tried.arguments) = ("try_files", Array(paths.dropLast() + own.arguments.suffix(1)))
        let fallback: [RoutingTreeNode] = steps(ofFallback: next, for: own, in: scope, location: location)
        if let files = staticFileSteps(in: scope.entering([tried]), location: location, fallbackSteps: fallback) {
            let advice: String =
                "only GET and HEAD for files reach the backend: to send it POST and all else, use try_files instead"
            if !conditions.isEmpty { diagnostics.add(.broken, own.text, at: own.position, advice) }
            return [.group(ConditionExpression.all(conditions).simplified, files)]
        }
        let advice: String = "missing files get 404: add routes with both 'files' and 'pool'"
        if scope.rootDirective != nil { diagnostics.add(.broken, own.text, at: own.position, advice) }
        let isKnown: ConditionExpression = .condition(.method, [.exact("GET"), .exact("HEAD"), .exact("POST")])
        return scope.tryFilesDirective == nil && page(for: 405) == nil
            ? [.route(.not(isKnown), .responding(withStatus: 405))] : []
    }

    /// The routing steps of the named location that a `try_files` in `scope` falls back to.
    private func steps(
        ofFallback fallback: NginxLocation,
        for tryFiles: NginxDirective,
        in scope: NginxScope,
        location: NginxLocation?
    ) -> [RoutingTreeNode] {
        internalRedirectDepth += 1
        defer { internalRedirectDepth -= 1 }
        let block: [NginxDirective] = fallback.directive.block ?? []
        // A named location inherits from the server, not from the location that refers to it.
        var inner: NginxScope = scope.serverScope.entering(fallback)
        if inner.requiresCredentials, scope.requiresCredentials(otherThanThoseOf: inner) {
            let advice: String =
                "this location and its fallback require different credentials: remove one requirement and import again"
            let comment: String = diagnostics.add(.denied, tryFiles.text, at: tryFiles.position, advice)
            return [.route(.constant(true), .responding(withStatus: 403, comments: [comment]))]
        }
        let comments: [String] = reportUnsupportedDirectives(block)
        let (steps, isOver): ([RoutingTreeNode], Bool) = rewritePhaseSteps(block, in: &inner, location: fallback)
        var content: [RoutingTreeNode] = isOver ? [] : contentSteps(of: block, in: inner, location: location)
        // The `try_files` location has already applied the address rules that both locations share.
        if content.count > 1, !allowsAddressOrCredentials(in: scope), case .route(let isDenied, let route) = content[0],
            route.deniesRequests,
            isDenied == ConditionExpression.not(clientAllowedCondition(in: scope)).simplified(for: .init())
        {
            content.removeFirst()
        }
        let limited: [RoutingTreeNode] =
            applyingBodyLimit(of: scope, to: steps) + applyingBodyLimit(of: scope, to: content, ofNamed: fallback)
        return Self.addingComments(to: applyingLimits(of: scope, to: limited), comments: comments)
    }

    /// The named proxy or FastCGI location that `try_files` falls back to, if any.
    private func fallbackLocation(of tryFiles: NginxDirective, in scope: NginxScope) -> NginxLocation? {
        guard let last = tryFiles.arguments.last, !last.hasPrefix("=") else { return nil }
        guard let found = scope.namedLocation(last), found.hasBackend,
            !scope.isDirectlyInside(found)
        else {
            return nil
        }
        return found
    }

    /// Returns a routing step that responds with 501 in place of an nginx content handler that cannot be imported.
    private func stepReturning501(_ directive: NginxDirective) -> RoutingTreeNode {
        let isFiles = ["root", "alias", "index", "try_files", "autoindex"].contains(directive.name)
        let reason = isFiles ? "Apus would serve different files than nginx" : "unsupported handler"
        let advice = "\(reason): keep it in nginx on a separate port and proxy to it"
        var route = ImportedRoute.notImplemented(
            diagnostics.add(.returns501, directive.text, at: directive.position, advice)
        )
        route.origin = directive.origin
        return .route(.constant(true), route)
    }

    // MARK: Backends

    /// The routes for a `proxy_pass`: one per possible value of its variables.
    private func proxyPassSteps(_ directive: NginxDirective, in scope: NginxScope, location: NginxLocation?)
        -> [RoutingTreeNode]
    {
        directive.receipt.consume()
        if let shares = splitClientsStep(directive, in: scope) { return [shares] }
        return scope.possibleExpansions(of: directive.firstArgument).map { possible in
            guard !possible.when.hasUnknownCondition,
                let target = NginxProxyPassTarget(possible.text, isGRPC: directive.name == "grpc_pass"),
                let pool = findOrCreatePool(for: target, in: scope)
            else {
                let advice = "unsupported target: list the backends in pools and add a route for each pool"
                let comment = diagnostics.add(.returns501, directive.text, at: directive.position, advice)
                return .route(possible.when, .notImplemented(comment))
            }
            var route = ImportedRoute.proxying(toPool: pool)
            route.origin = directive.origin
            route.settings = proxyRouteSettings(in: scope, target: target, pool: pool)
            route.forwardingRules = forwardingRules(in: scope, isGRPC: target.isGRPC)
            if !target.isGRPC { addCache(to: &route, in: scope) }
            if case .path(let expression)? = scope.captureGroups { route.pathCaptures.captureRegex = expression }
            if let path = target.path, !path.isEmpty {
                let isVerbatim = directive.firstArgument.replacing(compiledOnce(#/\$\{?[A-Z_]+\}?/#), with: "")
                    .contains("$")
                applyProxyPassURI(to: &route, uri: path, isVerbatim: isVerbatim, location: location, in: scope)
            }
            return .route(possible.when, route)
        }
    }

    /// Translates `split_clients` into weighted pools.
    private func splitClientsStep(_ directive: NginxDirective, in scope: NginxScope) -> RoutingTreeNode? {
        let splits = scope.definitions("split_clients").filter { $0.arguments.count == 2 }
        guard let split = splits.last(where: { directive.firstArgument.contains($0.arguments[1]) }) else { return nil }
        var rest = 10_000
        var shares: [Setting] = []
        var settings = Settings()
        for share in split.block ?? [] {
            let text = directive.firstArgument.replacing(split.arguments[1], with: share.firstArgument)
            guard let target = NginxProxyPassTarget(text, isGRPC: false),
                let pool = findOrCreatePool(for: target, in: scope)
            else {
                return nil
            }
            let weight = Double(share.name.dropLast()).map { min(10_000, max(0, Int(clamping: $0 * 100))) } ?? rest
            rest -= weight
            shares.append(["pool": .text(pool), "weight": .text("\(weight)")])
            settings = self.proxyRouteSettings(in: scope, target: target, pool: nil)
        }
        var route = ImportedRoute(actionSettings: Settings())
        route.actionSettings["pools"] = .list(shares)
        let key = split.firstArgument
        if key.contains("remote_addr") { route.actionSettings["split_key"] = "client_ip" }
        if let cookie = key.wholeMatch(of: compiledOnce(#/\$\{?cookie_(\w+)\}?/#)) {
            route.actionSettings["split_key.cookie"] = .text(String(cookie.output.1))
        } else if route.actionSettings["split_key"] == nil,
            let text = NginxVariableTranslator(scope: scope).hashKeyTemplate(key)
        {
            route.actionSettings["split_key"] = .text(text)
        }
        settings["rewrite.host"] = nil
        (route.settings, route.origin) = (settings, directive.origin)
        route.forwardingRules = forwardingRules(in: scope, isGRPC: false)
        if directive.name == "proxy_pass" { addCache(to: &route, in: scope) }
        return .route(.constant(true), route)
    }

    /// Replaces the part of the path that the location matched with the `proxy_pass` URI.
    ///
    /// `isVerbatim`: Whether nginx uses the URI as is, which it does if the URL contains variables.
    private func applyProxyPassURI(
        to route: inout ImportedRoute,
        uri path: String,
        isVerbatim: Bool,
        location: NginxLocation?,
        in scope: NginxScope
    ) {
        // A `rewrite` takes precedence over the `proxy_pass` URI.
        guard let location else { return }
        var path = path
        var hasQuery = false
        for ending in ["$is_args$args", "?$args", "$is_args$query_string"] where path.hasSuffix(ending) {
            path.removeLast(ending.count)
            hasQuery = true
        }
        if path == "$request_uri" || path == "$uri" && hasQuery { return }
        if isVerbatim || location.kind == .regex || path.contains("$") {
            if path.hasSuffix("$request_uri") {
                (path, hasQuery) = (path.dropLast("$request_uri".count) + "$uri", true)
            }
            guard let text = NginxVariableTranslator(scope: scope).translateVariables(in: path) else {
                guard let origin = route.origin else { return }
                return route = .notImplemented(
                    diagnostics.add(.returns501, origin.directive, at: origin.position, "unsupported variable")
                )
            }
            let parts = text.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            if parts[0] != "${path}" { route.settings["rewrite.path"] = .text(parts[0]) }
            if !hasQuery, isVerbatim { route.settings["rewrite.query"] = .text(parts.count == 2 ? parts[1] : "") }
            return
        }
        guard path != location.pathPattern else { return }
        if location.kind == .exact { return route.settings["rewrite.path"] = .text(path) }
        route.rewritePathPrefix(location.pathPattern, to: path)
    }
}
