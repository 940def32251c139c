import ApusConfiguration
import Base

// Imports the content handler of a location.

extension NginxImporter {
    /// The steps that deny unauthorized clients and send the rest to the content handler.
    func contentSteps(of block: [NginxDirective], in scope: NginxScope, location: NginxLocation?) -> [RoutingStep] {
        let steps = requiringAuth(unauthenticatedContent(block, in: scope, location: location), in: scope)
        // Methods that `limit_except` does not list may have separate authentication or a separate backend.
        guard let limit = scope.limit, let own = limit.block,
            Self.hasContentHandler(own) || own.contains(where: { $0.name.hasPrefix("auth_") })
        else { return steps }
        let others = contentSteps(
            of: Self.hasContentHandler(own) ? own : block,
            in: scope.entering(own),
            location: location
        )
        return [.group(limit.methodCondition, steps), .group(.constant(true), others)]
    }

    /// The routing steps of a location's content handler, before authentication is added.
    private func unauthenticatedContent(_ block: [NginxDirective], in scope: NginxScope, location: NginxLocation?)
        -> [RoutingStep]
    {
        let steps = denySteps(in: scope)
        if case .route(.constant(true), let route)? = steps.last, route.deniesRequests { return steps }
        let handlers = block.filter { Self.handlerDirectives.contains($0.name) && $0.firstArgument != "off" }
        let handler = handlers.last { $0.name.hasSuffix("_pass") } ?? handlers.last
        // Next to `proxy_pass`, `try_files` proxies only requests for existing files.
        let hasTryFiles = scope.tryFilesDirective != nil && ["proxy_pass", "grpc_pass"].contains(handler?.name)
        if hasTryFiles, let tried = scope.tryFilesDirective,
            internalRedirectDepth >= Self.maxInternalRedirectDepth || fallbackLocation(after: tried, in: scope) == nil
        {
            let advice = "nginx proxied only requests for existing files: add a route with 'pool' to proxy all"
            let comment = remarks.add(.returns501, tried.text, at: tried.position, advice)
            return steps + [.route(.constant(true), .notImplemented(comment))]
        }
        if let directive = handler, !hasTryFiles {
            switch directive.name {
            case "proxy_pass", "grpc_pass": return steps + proxyPassSteps(directive, in: scope, location: location)
            case "stub_status", "api", "status":
                let advice = "use apus top or GET /metrics on the admin API"
                let comment = remarks.add(.returns501, directive.text, at: directive.position, advice)
                return steps + [.route(.constant(true), .notImplemented(comment))]
            default: return steps + [notImplementedStep(directive)]
            }
        }
        if let tried = scope.tryFilesDirective, internalRedirectDepth < Self.maxInternalRedirectDepth,
            let next = fallbackLocation(after: tried, in: scope)
        {
            internalRedirectDepth += 1
            defer { internalRedirectDepth -= 1 }
            let serving = next.directive.block ?? []
            // A named location inherits from the server, not from the location that refers to it.
            var inner = scope.serverScope.entering(serving)
            let comments = reportUnsupportedDirectives(serving)
            let rewriting = rewritePhase(serving, in: &inner, location: next)
            var rest = rewriting.isOver ? [] : contentSteps(of: serving, in: inner, location: location)
            // The server's access rules were already applied, unless this location overrides them.
            let hasRules = scope.enclosingBlocks.dropFirst(2).joined().contains { ["allow", "deny"].contains($0.name) }
            if !hasRules, rest.count > 1 {
                rest.removeFirst(min(denySteps(in: scope.serverScope).count, rest.count - 1))
            }
            let all = Self.addingComments(rewriting.steps + rest, comments)
            // A common idiom names a nonexistent file, so that every request reaches the fallback.
            if tried.arguments.dropLast().allSatisfy(["", "/dev/null", "/nonexistent"].contains) { return steps + all }
            if !hasTryFiles, let files = staticFileSteps(in: scope, location: location, next: all) {
                return steps + files
            }
            remarks.add(
                .changed,
                tried.text,
                at: tried.position,
                "Apus does not check whether these files exist: all requests go to the fallback"
            )
            return steps + all
        }
        let own = ["try_files", "root", "alias", "index", "autoindex"].lazy.compactMap { name in
            block.last { $0.name == name }
        }.first
        // Without a root there is nothing to serve.
        guard let source = own ?? scope.lastDirective("root") else { return steps + [notFoundStep(in: scope)] }
        return steps + (staticFileSteps(in: scope, location: location) ?? [notImplementedStep(source)])
    }

    /// The named proxy location that `try_files` falls back to, if any.
    private func fallbackLocation(after tried: NginxDirective, in scope: NginxScope) -> NginxLocation? {
        guard let last = tried.arguments.last, !last.hasPrefix("=") else { return nil }
        let named = scope.enclosingBlocks.joined().filter { $0.name == "location" && $0.firstArgument == last }.last
        let found = last.hasPrefix("@") ? named.map { NginxLocation($0) } : nil
        guard let found, found.isProxied, !scope.enclosingBlocks.contains(found.directive.block ?? []) else {
            return nil
        }
        return found
    }

    /// A 501 step for static files that cannot be imported, or for an unsupported handler.
    private func notImplementedStep(_ directive: NginxDirective) -> RoutingStep {
        let isFiles = ["root", "alias", "index", "try_files", "autoindex"].contains(directive.name)
        let reason = isFiles ? "Apus would serve different files than nginx" : "unsupported handler"
        let advice = "\(reason): keep it in nginx on a separate port and proxy to it"
        var route = ImportedRoute.notImplemented(
            remarks.add(.returns501, directive.text, at: directive.position, advice)
        )
        route.origin = directive.origin
        return .route(.constant(true), route)
    }

    // MARK: Backends

    /// The routes for a `proxy_pass`: one per possible value of its variables.
    private func proxyPassSteps(_ directive: NginxDirective, in scope: NginxScope, location: NginxLocation?)
        -> [RoutingStep]
    {
        if let shares = splitClients(directive, in: scope) { return [shares] }
        return scope.possibleValues(directive.firstArgument).map { possible in
            guard let target = NginxTarget(possible.text, isGRPC: directive.name == "grpc_pass"),
                let pool = pool(for: target, in: scope)
            else {
                let advice = "list the backends in pools and add a route for each pool"
                let comment = remarks.add(.returns501, directive.text, at: directive.position, advice)
                return .route(possible.when, .notImplemented(comment))
            }
            var route = ImportedRoute.pool(pool)
            route.origin = directive.origin
            route.settings = proxyRouteSettings(in: scope, target: target, pool: pool)
            if case .path(let expression)? = scope.captureGroups { route.captures.captureRegex = expression }
            if let path = target.path, !path.isEmpty {
                let isVerbatim = directive.firstArgument.replacing(#/\$\{?[A-Z_]+\}?/#, with: "").contains("$")
                rewrite(&route, to: path, isVerbatim: isVerbatim, location: location, in: scope)
            }
            return .route(possible.when, route)
        }
    }

    /// Translates `split_clients` into weighted pools.
    private func splitClients(_ directive: NginxDirective, in scope: NginxScope) -> RoutingStep? {
        let splits = scope.enclosingBlocks.joined().filter { $0.name == "split_clients" && $0.arguments.count == 2 }
        guard let split = splits.last(where: { directive.firstArgument.contains($0.arguments[1]) }) else { return nil }
        var rest = 10_000
        var shares: [Setting] = []
        var settings = Settings()
        for share in split.block ?? [] {
            let text = directive.firstArgument.replacing(split.arguments[1], with: share.firstArgument)
            guard let target = NginxTarget(text, isGRPC: false), let pool = pool(for: target, in: scope) else {
                return nil
            }
            let weight = Double(share.name.dropLast()).map { min(10_000, max(0, Int(clamping: $0 * 100))) } ?? rest
            rest -= weight
            shares.append(["pool": .text(pool), "weight": .text("\(weight)")])
            settings = self.proxyRouteSettings(in: scope, target: target, pool: nil)
        }
        var route = ImportedRoute(target: Settings())
        route.target["pools"] = .list(shares)
        let key = split.firstArgument
        if key.contains("remote_addr") { route.target["split_key"] = "client_ip" }
        if let cookie = key.wholeMatch(of: #/\$\{?cookie_(\w+)\}?/#) {
            route.target["split_key.cookie"] = .text(String(cookie.output.1))
        } else if route.target["split_key"] == nil, let text = NginxTemplate(scope: scope).hashKeyTemplate(key) {
            route.target["split_key"] = .text(text)
        }
        settings["rewrite.host"] = nil
        (route.settings, route.origin) = (settings, directive.origin)
        return .route(.constant(true), route)
    }

    /// Replaces the part of the path that the location matched with the `proxy_pass` URI.
    ///
    /// `isVerbatim`: Whether nginx uses the URI as is, which it does if the URL contains variables.
    private func rewrite(
        _ route: inout ImportedRoute,
        to path: String,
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
            guard let text = NginxTemplate(scope: scope).template(path) else { return }
            let parts = text.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
            if parts[0] != "${path}" { route.settings["rewrite.path"] = .text(parts[0]) }
            if !hasQuery, isVerbatim { route.settings["rewrite.query"] = .text(parts.count == 2 ? parts[1] : "") }
            return
        }
        guard path != location.pathPattern else { return }
        if location.kind == .exact { return route.settings["rewrite.path"] = .text(path) }
        route.replacePrefix(location.pathPattern, with: path)
    }
}
