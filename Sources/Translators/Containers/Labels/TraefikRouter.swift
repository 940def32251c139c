import ApusConfiguration
import ConfigurationReader

/// A Traefik router, which becomes one or more routes.
struct TraefikRouter {
    typealias Option = TraefikLabels.Option

    /// The conventional names of entry points with TLS.
    static let httpsEntryPoints: Set<String> = ["websecure", "https"]

    let name: String
    let options: [Option]
    /// The names of the Traefik services that the container's labels define.
    let traefikServiceNames: [String]

    private func option(_ key: String) -> Option? { options.first { $0.key == key } }

    /// The Traefik router's priority, which defaults to the length of its rule.
    ///
    /// The highest priority wins among matching routers.
    var priority: Int {
        let written = option("priority").flatMap { Int($0.value) } ?? 0
        return written != 0 ? written : option("rule")?.value.utf8.count ?? 0
    }

    /// Whether the router serves only HTTPS.
    var isHTTPSOnly: Bool { options.contains { $0.firstKeyComponent == "tls" && $0.value.lowercased() != "false" } }

    var entryPoints: [String]? { option("entrypoints")?.value.commaSeparatedValues }

    /// Infers whether the Traefik router serves HTTP, HTTPS or both.
    ///
    /// A router with neither `tls` nor entry points counts as HTTP-only if one of the container's routers (`containerRouters`)
    /// sets `tls`. If the router may have access control, that `tls` router must also take all of its requests, so that
    /// HTTPS is not left unprotected.
    private func servedScheme(among containerRouters: [Self], mayHaveAccessChecks: Bool)
        -> TraefikRouterPrecedence.Scheme
    {
        guard !isHTTPSOnly else { return .https }
        guard let entryPoints else {
            let isPlaintext = containerRouters.contains { $0.isHTTPSOnly && (!mayHaveAccessChecks || $0.shadows(self)) }
            return isPlaintext ? .http : .both
        }
        let names = Set(entryPoints.map { $0.lowercased() })
        return names.isSubset(of: ["web", "http"])
            ? .http : names.isSubset(of: Self.httpsEntryPoints) ? .https : .both
    }

    /// Whether this router has the same rule as `other`, and at least its priority.
    private func shadows(_ other: Self) -> Bool {
        option("rule")?.value == other.option("rule")?.value && priority >= other.priority
    }

    /// Returns the Apus routes for this Traefik router in match order, and records label errors in `configuration`.
    func routes(
        middlewares: TraefikLabels.OptionsByName,
        among routers: [Self],
        listeners: [String],
        reportingTo configuration: inout ContainerLabelConfiguration
    ) -> [LabelDefinedRoute] {
        let rule = option("rule")
        guard var route = baseRoute(listeners: listeners, reportingTo: &configuration) else { return [] }
        if let rule { assignPool(for: &route, rule, &configuration) }
        let (expression, matches) = parseRuleIntoMatches(for: &route, reportingTo: &configuration)
        var (restrictsAccess, hasUndefinedMiddleware) = (false, false)
        var accessChecks: [TraefikAccessRestriction] = []
        func expand(_ match: GeneratedRouteMatch, _ configuration: inout ContainerLabelConfiguration)
            -> [LabelDefinedRoute]
        {
            var chain = TraefikMiddlewareChain(route: route, match: match, ruleLabel: rule?.label ?? "")
            if let option = option("middlewares") {
                chain.applyMiddlewares(
                    named: option.value,
                    fromLabel: option.label,
                    definitions: middlewares,
                    &configuration
                )
            }
            if chain.route.restrictsAccess || chain.allowedClients != nil { restrictsAccess = true }
            (accessChecks, hasUndefinedMiddleware) = (chain.accessChecks, chain.hasUndefinedMiddleware)
            let routes = chain.makeRoutes(reportingTo: &configuration)
            return usesNoopService && !restrictsAccess ? routes.filter(\.isRedirect) : routes
        }
        var routes = matches.flatMap { expand($0, &configuration) }
        var traits = TraefikRouterPrecedence(
            ruleLabel: rule?.label ?? "",
            declaredPriority: priority,
            priority: priority,
            restrictsAccess: restrictsAccess,
            accessChecks: accessChecks + tlsOptionAccessChecks,
            hasUndefinedMiddleware: hasUndefinedMiddleware,
            requiresTLS: isHTTPSOnly
        )
        traits.scheme = servedScheme(among: routers, mayHaveAccessChecks: traits.mayHaveAccessChecks)
        traits.slashTerminatedPathPrefixes = Self.slashTerminatedPathPrefixes(of: expression)
        if restrictsAccess {
            if !routes.contains(where: \.failsClosed) { traits.priorityTieBreaker = .restricted }
            var further = Self.midSegmentPathPrefixMatches(of: expression, notCoveredBy: matches)
            if route.hasInvalidMatch {
                // Respond with 503, so that requests for this Traefik router do not fall through to other containers.
                (route.hasInvalidMatch, route.failsClosed) = (false, true)
                further = Self.hostAndPathMatches(of: expression).map { ($0, nil) }
            }
            // Use a throwaway copy, because the label errors were already reported while building the earlier routes.
            var unreported = configuration
            for (match, prefix) in further {
                for var route in expand(match, &unreported) {
                    route.traefikPathPrefix = prefix
                    routes.append(route)
                }
            }
        } else if routes.isEmpty {
            configuration.warnOfTraefikDifference(
                traits.ruleLabel,
                "a noop@internal router without a redirect is ignored; remove it"
            )
        }
        for index in routes.indices { routes[index].traefikRouterPrecedence = traits }
        return routes
    }

    /// Returns a route on the router's entry points, without a match or pool, or nil if the entry points are unusable.
    private func baseRoute(listeners: [String], reportingTo configuration: inout ContainerLabelConfiguration)
        -> LabelDefinedRoute?
    {
        var route = LabelDefinedRoute(name: name, listeners: Array(listeners.prefix(1)))
        if let option = option("entrypoints") {
            guard let entryPoints = configuration.listenerNames(forEntryPoints: option, among: listeners) else {
                return nil
            }
            if !entryPoints.isEmpty { route.listeners = entryPoints }
        }
        for option in options { blockIfUnsupported(option, &route, &configuration) }
        return route
    }

    /// Parses the router's rule; an invalid rule is reported, and marks the route's match as invalid.
    private func parseRuleIntoMatches(
        for route: inout LabelDefinedRoute,
        reportingTo configuration: inout ContainerLabelConfiguration
    )
        -> (ConditionExpression, [GeneratedRouteMatch])
    {
        let rule = option("rule")
        var expression = ConditionExpression.constant(false)
        let matches: [GeneratedRouteMatch]
        do throws(TraefikRuleParser.ParseError) {
            expression = try Self.parseRule(rule, routerName: name)
            matches = try Self.routeMatches(for: expression)
        } catch {
            configuration.reportIgnoredLabel(rule?.label ?? "", error.message)
            route.hasInvalidMatch = true
            matches = [GeneratedRouteMatch()]
        }
        return (expression, matches)
    }

    /// Matches that cover a superset of a rule's requests, using only its host and path conditions.
    private static func hostAndPathMatches(of rule: ConditionExpression) -> [GeneratedRouteMatch] {
        let alternatives = (rule.disjunctiveNormalForm() ?? []).map { conditions in
            let kept = conditions.compactMap(\.self).filter { $0.subject == .host || $0.subject == .path }
            return ConditionExpression.all(kept.map { .condition($0) })
        }
        return RouteMatchBuilder(rejectsRequests: true, negatesWithRegex: true).routeMatches(for: .any(alternatives))
            ?? []
    }

    /// The patterns of a rule's `PathPrefix` matchers.
    private static func pathPrefixes(of rule: ConditionExpression) -> [StringMatchPattern] {
        let conditions = (rule.disjunctiveNormalForm() ?? []).joined().compactMap(\.self)
        return conditions.filter { $0.subject == .path }.flatMap(\.patterns).filter { $0.kind == .prefix }
    }

    private static func slashTerminatedPathPrefixes(of rule: ConditionExpression) -> Set<String> {
        let written = pathPrefixes(of: rule).map { RouteMatchBuilder.percentEncoded($0.text) }
        return Set(written.map(RouteMatchBuilder.withoutTrailingSlash)).subtracting(written)
    }

    /// Matches for the paths that Traefik's `PathPrefix` covers and `path_prefix` does not, such as `/admin.php` for `/admin`.
    private static func midSegmentPathPrefixMatches(
        of rule: ConditionExpression,
        notCoveredBy matches: [GeneratedRouteMatch]
    )
        -> [(
            GeneratedRouteMatch, prefix: String?
        )]
    {
        let prefixes = pathPrefixes(of: rule)
        var found: [(GeneratedRouteMatch, prefix: String?)] = []
        for var match in matches {
            guard case .prefix(let path) = match.path,
                let pattern = prefixes.first(where: { RouteMatchBuilder.percentEncoded($0.text) == path })
            else { continue }
            match.path = .regex(pattern.regex)
            found.append((match, path))
        }
        // A `PathPrefix` that is combined with another path matcher was converted to a regex, so the loop above missed it.
        guard matches.contains(where: { if case .regex = $0.path { true } else { false } }) else { return found }
        let known = matches + found.map(\.0)
        let exact = RouteMatchBuilder(rejectsRequests: true, negatesWithRegex: true).routeMatches(for: rule) ?? []
        return found + exact.filter { !known.contains($0) }.map { ($0, nil) }
    }

    private static func parseRule(_ rule: Option?, routerName: String) throws(TraefikRuleParser.ParseError)
        -> ConditionExpression
    {
        guard let rule else {
            throw TraefikRuleParser.ParseError(
                message:
                    "the router \(DiagnosticFormatter.quoted(routerName)) has no rule; add traefik.http.routers.\(DiagnosticFormatter.sanitized(routerName)).rule"
            )
        }
        return try TraefikRuleParser.parseExpression(of: rule.value).simplified(for: ConditionExpression.ListenerInfo())
    }

    private static func routeMatches(for expression: ConditionExpression) throws(TraefikRuleParser.ParseError)
        -> [GeneratedRouteMatch]
    {
        guard let matches = RouteMatchBuilder(negatesWithRegex: true).routeMatches(for: expression), !matches.isEmpty
        else {
            throw TraefikRuleParser.ParseError(
                message: "cannot be converted to a route match; simplify it, or split it into several routers"
            )
        }
        return matches
    }

    /// The router's non-default `tls.options`, treated as an access check because they may require client certificates.
    private var tlsOptionAccessChecks: [TraefikAccessRestriction] {
        guard let option = option("tls.options"), option.value.lowercased() != "default" else { return [] }
        return [TraefikAccessRestriction([option], after: nil)]
    }

    private func blockIfUnsupported(
        _ option: Option,
        _ route: inout LabelDefinedRoute,
        _ configuration: inout ContainerLabelConfiguration
    ) {
        switch option.firstKeyComponent {
        case "priority" where Int(option.value) == nil:
            configuration.reportIgnoredLabel(
                option.label,
                "must be an integer, got \(DiagnosticFormatter.quoted(option.value))"
            )
        case "rule", "entrypoints", "middlewares", "service", "priority", "rulesyntax", "observability": break
        // TLS and certificates are configured on the listener.
        case "tls" where option.subkey != "options" || tlsOptionAccessChecks.isEmpty: break
        default:
            route.failsClosed = true
            configuration.reportIgnoredLabel(
                option.label,
                "is not supported and may restrict access, so its route responds 503; remove it"
            )
        }
    }

    /// Whether the service is `noop@internal`, so that only the router's redirects and access control apply.
    private var usesNoopService: Bool { option("service")?.value.lowercased() == "noop@internal" }

    /// Points the route at the router's service, or blocks it if the service is ambiguous or not in this container.
    private func assignPool(
        for route: inout LabelDefinedRoute,
        _ rule: Option,
        _ configuration: inout ContainerLabelConfiguration
    ) {
        guard !usesNoopService else { return route.labelSettings.set(["respond", "status"], "418") }
        guard let written = option("service") else {
            guard traefikServiceNames.count > 1 else { return }
            route.failsClosed = true
            configuration.reportIgnoredLabel(
                rule.label,
                "the container has several services, so this route responds 503; set traefik.http.routers.\(name).service"
            )
            return
        }
        let service = TraefikMiddlewareChain.normalizedName(written.value)
        guard traefikServiceNames.contains(service) else {
            route.failsClosed = true
            configuration.reportIgnoredLabel(
                written.label,
                "names no service of this container, so its route responds 503; correct or remove this label"
            )
            return
        }
        // Name the pool only if the container has several Traefik services; a single one becomes its default pool.
        if traefikServiceNames.count > 1 { route.labelSettings.set(["pool"], .text(service), fromLabel: written.label) }
    }
}
