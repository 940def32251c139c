import ConfigurationReader

/// Flattens routing steps into the routes of one listener.
struct RoutingTreeFlattener {
    /// The listener's port and whether it uses TLS, so that conditions on either can be evaluated at import time.
    let listenerInfo: ConditionExpression.ListenerInfo
    /// The listener's protocol: HTTP, TCP or UDP.
    ///
    /// A TCP connection that matches no route is reset.
    var listenerProtocol = ImportedConfig.ListenerProtocol.http
    /// Collects diagnostics for routes whose conditions Apus cannot express.
    let diagnostics: ImportDiagnosticCollector
    var prefixStyle: RouteMatchBuilder.PrefixStyle = .partialSegments
    /// Bounds the number of routes, which each split by state doubles.
    var remainingStateSplits: Int = 3

    /// Like ``routes(of:)``, but the prefix `/a/` does not match `/a` if that could bypass a later route's protection.
    ///
    /// The nginx importer has explicit steps for such paths instead.
    func routesGuardingBarePaths(of steps: [RoutingTreeNode]) -> [ImportedRoute] {
        let routes: [ImportedRoute] = routes(of: steps)
        let bypassesProtection: Bool = routes.indices.contains { index in
            guard case .prefix(let path) = routes[index].match.path, !routes[index].deniesRequests else { return false }
            return routes[index...].contains {
                GeneratedRouteMatch.Path.intersection($0.match.path, .exact(path)) != nil
                    && $0.hasProtection(missingFrom: routes[index])
            }
        }
        var exact: Self = self
        exact.prefixStyle = .bytes
        return bypassesProtection ? exact.routes(of: steps) : routes
    }

    /// Flattens the routing steps into an equivalent first-match list of routes.
    func routes(of steps: [RoutingTreeNode]) -> [ImportedRoute] {
        var routes: [ImportedRoute] = []
        var earlierMatches: Set<GeneratedRouteMatch> = []
        // Skip routes that are shadowed by an earlier route with the same match.
        for route in self.routes(of: steps, within: .constant(true)) {
            guard !earlierMatches.contains(route.match) else { continue }
            if route.actionSettings["redirect.scheme"] == nil { earlierMatches.insert(route.match) }
            routes.append(route)
        }
        // Denied TCP or UDP clients must not fall through to later routes. Remove those routes, so that the connection
        // matches nothing and is reset.
        if listenerProtocol != .http, let first = routes.firstIndex(where: \.deniesRequests) {
            routes.removeSubrange(first...)
        }
        // Routes after a catch-all are unreachable.
        if let last = routes.firstIndex(where: { $0.match.matchesAllRequests }) { routes.removeSubrange((last + 1)...) }
        for route in routes { reportPercentEncodedRegex(of: route) }
        return Self.removingRedundant(keepingTwinsOpen(routes))
    }

    private func reportPercentEncodedRegex(of route: ImportedRoute) {
        guard case .regex(let regex) = route.match.path, regex.contains("%"), let origin = route.origin else { return }
        let advice: String =
            "path_regex matches the decoded path, so it does not find escapes such as %2F; review the route"
        diagnostics.add(.changed, origin.directive, at: origin.position, advice)
    }

    /// Removes trailing routes that duplicate the catch-all, and a catch-all that only returns the default 404.
    private static func removingRedundant(_ routes: [ImportedRoute]) -> [ImportedRoute] {
        var routes = routes
        guard var last = routes.popLast() else { return [] }
        // Routes that replace a path prefix cannot be merged, because the result depends on the prefix that each one
        // matches.
        let replacesPrefix =
            last.settings["rewrite.path_prefix"] != nil || last.actionSettings["redirect.path_prefix"] != nil
        while !replacesPrefix, let other = routes.last, last.match.matchesAllRequests,
            other.actionSettings == last.actionSettings,
            other.settings == last.settings, other.forwardingRules == last.forwardingRules
        {
            last.comments = other.comments + last.comments
            routes.removeLast()
        }
        let isDefault404 =
            last.match.matchesAllRequests && last.comments.isEmpty
            && last.actionSettings == ImportedRoute.responding(withStatus: 404).actionSettings
        return isDefault404 && last.settings.isEmpty && !routes.isEmpty ? routes : routes + [last]
    }

    private func routes(of steps: [RoutingTreeNode], within enclosingCondition: ConditionExpression) -> [ImportedRoute]
    {
        var requirement = enclosingCondition
        var routes: [ImportedRoute] = []
        var last: [ImportedRoute] = []
        let steps = steps.flatMap(flatteningInexpressibleGroup)
        for (index, step) in steps.enumerated() {
            guard case .route(let condition, let route) = step else {
                guard case .group(let condition, let inner) = step else { continue }
                routes += self.routes(of: inner, within: .all([requirement, condition]))
                continue
            }
            let when = condition.simplified(for: listenerInfo)
            if when == .constant(false) { continue }
            // A TCP or UDP listener can only proxy or reset a connection, so skip routes that send an HTTP response.
            if listenerProtocol != .http, !route.isProxied, !route.deniesRequests { continue }
            let isInverted = listenerProtocol != .http && route.deniesRequests
            let both = ConditionExpression.all([requirement, when])
            // Use a negated regex only for compound conditions. For a single condition, the code below gets the same
            // effect by reordering routes, which gives more readable YAML.
            let isSingleCondition = if case .condition = when { true } else { false }
            if !isInverted,
                let written = expandedRoutes(route, when: both)
                    ?? (isSingleCondition ? nil : expandedRoutes(route, when: both, allowsNegation: true))
            {
                routes += written
            } else if let split = routesByState(of: Array(steps[index...]), testedIn: when, within: requirement) {
                return routes + split + last
            } else if listenerProtocol != .http, route.origin != nil, expandedRoutes(route, when: .not(when)) == nil {
                // Later routes cannot exclude these connections either, so this is the rule to report.
                routes += routesReturning501(replacing: route, when: both, requirement: requirement)
            } else if route.deniesRequests || matchesAllRequests(steps[(index + 1)...]) {
                // If a `match` can express only the negation of this route's condition, add the negation to all later
                // routes and put this route last.
                if listenerProtocol == .http || !route.deniesRequests {
                    let remaining =
                        expandedRoutes(route, when: requirement)
                        ?? expandedRoutes(route, when: requirement, allowsNegation: true)
                        ?? (route.deniesRequests
                            ? [route] : routesReturning501(replacing: route, when: both, requirement: requirement))
                    last = remaining + last
                }
                requirement = .all([requirement, .not(when)])
            } else {
                routes +=
                    expandedRoutes(route, when: both, allowsNegation: true)
                    ?? routesReturning501(replacing: route, when: both, requirement: requirement)
            }
            if when == .constant(true) { break }
        }
        return routes + last
    }

    /// Flattens the steps once with a file present or a pool down, and once without, since a `match` cannot negate either.
    ///
    /// Returns nil unless `condition` tests such a state and the steps handle every request.
    private func routesByState(
        of steps: [RoutingTreeNode],
        testedIn condition: ConditionExpression,
        within requirement: ConditionExpression
    ) -> [ImportedRoute]? {
        var state: RequestCondition?
        _ = condition.replacingTests { test, _ in
            switch test.subject {
            case .fileExists, .poolDown: state = test
            default: break
            }
            return nil
        }
        guard let state, remainingStateSplits > 0, matchesAllRequests(steps[...]) else { return nil }
        var inner: Self = self
        inner.remainingStateSplits -= 1
        var inState: [ImportedRoute] = inner.routes(
            of: steps.map { $0.assuming(state, is: true) },
            within: .all([requirement, .condition(state)])
        )
        let others: [ImportedRoute] = inner.routes(of: steps.map { $0.assuming(state, is: false) }, within: requirement)
        // If the state only lifts a denial, that denial must not apply to the routes for the state.
        guard let status = others.last?.fixedStatus, others.last?.deniesRequests == true, status < 500 else {
            return inState + others
        }
        for (index, route) in inState.enumerated()
        where (route.isProxied || route.actionSettings["files"] != nil)
            && !InvalidSettingRemover.authSettingNames.contains(where: { route.settings[$0] != nil })
        {
            inState[index].settings["basic_auth"] = "off"
        }
        return inState + others
    }

    /// Flattens a group of routing steps whose shared condition has no equivalent `match`, by adding that condition to
    /// each step.
    private func flatteningInexpressibleGroup(_ step: RoutingTreeNode) -> [RoutingTreeNode] {
        guard case .group(let condition, let inner) = step,
            RouteMatchBuilder().routeMatches(for: condition.simplified(for: listenerInfo)) == nil
        else {
            return [step]
        }
        return inner.flatMap(flatteningInexpressibleGroup).map { step in
            switch step {
            case .route(let when, let route): .route(.all([condition, when]), route)
            case .group(let when, let inner): .group(.all([condition, when]), inner)
            }
        }
    }

    /// Whether one of the routing steps matches all requests.
    private func matchesAllRequests(_ steps: ArraySlice<RoutingTreeNode>) -> Bool {
        steps.contains { step in
            switch step {
            case .route(let when, _): when.simplified(for: listenerInfo) == .constant(true)
            case .group(let when, let inner):
                when.simplified(for: listenerInfo) == .constant(true) && matchesAllRequests(inner[...])
            }
        }
    }

    /// Expands a route into one copy for each `match` needed to express its condition.
    ///
    /// Returns nil if the condition cannot be expressed.
    private func expandedRoutes(_ route: ImportedRoute, when: ConditionExpression, allowsNegation: Bool = false)
        -> [ImportedRoute]?
    {
        let matcher = RouteMatchBuilder(
            rejectsRequests: route.deniesRequests,
            negatesWithRegex: allowsNegation,
            prefixStyle: prefixStyle
        )
        let when: ConditionExpression = when.simplified(for: listenerInfo)
        guard
            let matches = matcher.routeMatches(for: when)
                ?? when.withoutContradictions.flatMap(matcher.routeMatches(for:))
        else { return nil }
        return matches.enumerated().flatMap { index, match -> [ImportedRoute] in
            var one = route
            one.match = match
            if listenerProtocol == .http { one.preserveRegexCaptures() } else { one.settings = Settings() }
            if index > 0 { one.comments = [] }
            guard listenerProtocol == .http, let cache = one.cache else { return [one] }
            return cache.routes(replacing: one, on: listenerInfo, diagnostics: diagnostics)
        }
    }

    /// Replaces a route whose condition cannot be expressed with a 501 for every request it might match.
    private func routesReturning501(
        replacing route: ImportedRoute,
        when: ConditionExpression,
        requirement: ConditionExpression
    )
        -> [ImportedRoute]
    {
        guard let origin = route.origin else { return [] }
        let advice = "the conditions cannot be expressed as a route match; add the route manually"
        let response = ImportedRoute.notImplemented(
            diagnostics.add(.returns501, origin.directive, at: origin.position, advice)
        )
        guard listenerProtocol == .http else { return [response] }
        return expandedRoutes(response, when: when, allowsNegation: true)
            ?? expandedRoutes(response, when: requirement, allowsNegation: true) ?? [response]
    }
}

extension ImportedRoute {
    fileprivate func hasProtection(missingFrom other: Self) -> Bool {
        deniesRequests && origin != nil
            || Self.protectionKeys.contains { settings[$0] != nil && settings[$0] != other.settings[$0] }
    }
}

extension RoutingTreeNode {
    fileprivate func assuming(_ state: RequestCondition, is value: Bool) -> Self {
        func resolved(_ when: ConditionExpression) -> ConditionExpression {
            when.replacingTests { test, _ in test == state ? .constant(value) : nil }
        }
        return switch self {
        case .route(let when, let route): .route(resolved(when), route)
        case .group(let when, let inner): .group(resolved(when), inner.map { $0.assuming(state, is: value) })
        }
    }
}
