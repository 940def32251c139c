import ApusConfiguration
import ConfigurationReader

/// Orders the routes of all containers on one listener by the priorities of their Traefik routers.
///
/// Apus normally tries more specific routes first. A route that would thereby bypass the access control of a
/// higher-priority router is moved behind that router. Overlapping routes of still lower priority move with it.
struct TraefikRouteSorter {
    private struct RankedRoute {
        let builderIndex: Int
        let index: Int
        let scope: RouteHostsAndPaths
        let router: TraefikRouterPrecedence
        let isRedirect: Bool
        var placement = RouteOrderingOptions()

        var firstRank: RouteSpecificity {
            max(
                scope.matchSpecificityRange.lowerBound,
                placement.maxSpecificity ?? scope.matchSpecificityRange.lowerBound
            )
        }
        var lastRank: RouteSpecificity { max(scope.matchSpecificityRange.upperBound, firstRank) }

        func hasSameRouter(as other: Self) -> Bool {
            builderIndex == other.builderIndex && router.ruleLabel == other.router.ruleLabel
        }
    }

    /// A precedence tier for container routes, which is compared before Traefik router priority.
    ///
    /// Later cases take precedence.
    private enum PrecedenceTier: Int { case apusLabels, unready, plaintextOnTLS, normal, plaintextCopy }

    /// The configuration builder of each group of container replicas, oldest group first.
    private(set) var routeAndPoolBuilders: [ContainerTranslator]
    /// The Traefik routes, highest precedence first.
    private var traefikRoutes: [RankedRoute] = []
    private var routeIndicesByHost: [String: [Int]] = [:]
    private var routeIndicesWithoutExactHost: [Int] = []

    init(_ fragmentBuilders: [ContainerTranslator], listener: String, usesTLS: Bool) {
        self.routeAndPoolBuilders = fragmentBuilders
        if !usesTLS {
            PlaintextAuthBypassGuard.addPlaintextRouteCopies(to: &self.routeAndPoolBuilders, onListener: listener)
        }
        collectTraefikRoutes(on: listener, usesTLS: usesTLS)
        for position in traefikRoutes.indices { assignMatchOrder(toRouteAt: position) }
        for entry in traefikRoutes {
            self.routeAndPoolBuilders[entry.builderIndex].routes[entry.index].orderingOptions = entry.placement
        }
        restoreApusLabelRouteOrder(onListener: listener)
    }

    private mutating func collectTraefikRoutes(on listener: String, usesTLS: Bool) {
        let hasHTTPSRouter = routeAndPoolBuilders.contains {
            $0.routes.contains { $0.traefikRouterPrecedence?.scheme == .https }
        }
        for builderIndex in routeAndPoolBuilders.indices {
            for (index, route) in routeAndPoolBuilders[builderIndex].routes.enumerated()
            where route.listeners == [listener] {
                guard let router = route.traefikRouterPrecedence else { continue }
                var tier = router.isHTTPOnlyCopyToPreventAuthBypass ? PrecedenceTier.plaintextCopy : .normal
                if usesTLS, router.scheme == .http, router.priorityTieBreaker != .redirect,
                    hasHTTPSRouter || route.failsClosed
                {
                    tier = .plaintextOnTLS
                }
                if route.lacksBackends, !router.restrictsAccess { tier = .unready }
                var entry = RankedRoute(
                    builderIndex: builderIndex,
                    index: index,
                    scope: RouteHostsAndPaths(route),
                    router: router,
                    isRedirect: route.isRedirect
                )
                entry.placement.tieBreakPrecedence = [
                    tier.rawValue, router.priority, router.priorityTieBreaker.rawValue,
                ]
                entry.placement.allowsSharedHostAndPath = true
                traefikRoutes.append(entry)
            }
        }
        if usesTLS { preventBypassOfTLSRouterAccessChecks() }
        traefikRoutes.sort {
            $1.placement.tieBreakPrecedence.lexicographicallyPrecedes($0.placement.tieBreakPrecedence)
        }
    }

    /// Keeps a Traefik router without `tls` from bypassing the access checks of an overlapping router with `tls`.
    ///
    /// Labels do not show whether Traefik would give the former any TLS requests, since that depends on its entry
    /// point. To be safe, it is moved behind the `tls` router if it has no access checks, and responds 503 if it has
    /// different ones.
    private mutating func preventBypassOfTLSRouterAccessChecks() {
        let protected = traefikRoutes.filter { $0.router.requiresTLS && $0.router.mayHaveAccessChecks }
        for (position, entry) in traefikRoutes.enumerated() where !entry.router.requiresTLS && !entry.isRedirect {
            let bypassed = protected.filter {
                !entry.placement.tieBreakPrecedence.lexicographicallyPrecedes($0.placement.tieBreakPrecedence)
                    && $0.scope.overlaps(entry.scope) && !entry.router.includesAccessChecks(of: $0.router)
            }
            guard let lowest = bypassed.map(\.router.priority).min() else { continue }
            if entry.router.mayHaveAccessChecks {
                routeAndPoolBuilders[entry.builderIndex].blockRoute(
                    at: entry.index,
                    label: entry.router.ruleLabel,
                    "would bypass the access control of a router with tls, so its route responds 503 over TLS; "
                        + "set tls=true if this router serves HTTPS, or else entrypoints=web"
                )
                continue
            }
            let limit = [
                PrecedenceTier.normal.rawValue, lowest, TraefikRouterPrecedence.TieBreak.yieldsToHTTPS.rawValue,
            ]
            traefikRoutes[position].placement.tieBreakPrecedence = limit + entry.placement.tieBreakPrecedence
            routeAndPoolBuilders[entry.builderIndex].warnOfTraefikDifference(
                entry.router.ruleLabel,
                "a router with tls and access control takes precedence over this router; set tls=true if this router serves HTTPS"
            )
        }
    }

    /// The higher-precedence routes that may match the same requests as `scope`.
    private func overlappingRoutes(of scope: RouteHostsAndPaths, beforeIndex end: Int) -> [RankedRoute] {
        let sameHost = Set(scope.exactHosts.flatMap { routeIndicesByHost[$0] ?? [] })
        let positions = scope.exactHosts.isEmpty ? Array(0..<end) : sameHost.sorted() + routeIndicesWithoutExactHost
        return positions.filter { traefikRoutes[$0].scope.overlaps(scope) }.map { traefikRoutes[$0] }
    }

    private mutating func assignMatchOrder(toRouteAt position: Int) {
        var entry = traefikRoutes[position]
        let higher = overlappingRoutes(of: entry.scope, beforeIndex: position).filter {
            $0.router.restrictsAccess
                || !routeAndPoolBuilders[$0.builderIndex].routes[$0.index].existsOnlyToBlockFallthrough
        }
        for other in higher where other.lastRank > entry.firstRank {
            let isOwnRedirect =
                other.isRedirect
                && (other.hasSameRouter(as: entry)
                    || other.router.priorityTieBreaker == .redirect && other.builderIndex == entry.builderIndex)
            if other.router.restrictsAccess || other.placement.maxSpecificity != nil || isOwnRedirect {
                entry.placement.maxSpecificity = other.lastRank
            }
        }
        let isDormant = routeAndPoolBuilders[entry.builderIndex].routes[entry.index].existsOnlyToBlockFallthrough
        for other in higher where !other.hasSameRouter(as: entry) && (!isDormant || entry.router.restrictsAccess) {
            if entry.router.restrictsAccess {
                routeAndPoolBuilders[other.builderIndex].routes[other.index].requireSlashAfterPathPrefix()
            }
            guard !isDormant else { continue }
            routeAndPoolBuilders[other.builderIndex].routes[other.index].existsOnlyToBlockFallthrough = false
            if entry.router.isHTTPOnlyCopyToPreventAuthBypass == other.router.isHTTPOnlyCopyToPreventAuthBypass {
                warnOfTraefikDifferences(for: entry, rankedBelow: other)
            }
        }
        traefikRoutes[position] = entry
        for host in entry.scope.exactHosts { routeIndicesByHost[host, default: []].append(position) }
        if entry.scope.exactHosts.isEmpty { routeIndicesWithoutExactHost.append(position) }
    }

    /// Keeps routes from `apus.*` labels behind the more specific Traefik routes that were moved down to honor priorities.
    private mutating func restoreApusLabelRouteOrder(onListener listener: String) {
        var deferred = traefikRoutes.filter { $0.placement.maxSpecificity != nil }.map {
            (site: $0.builderIndex, scope: $0.scope, rank: $0.lastRank)
        }
        guard !deferred.isEmpty else { return }
        let routes = routeAndPoolBuilders.indices.flatMap { builderIndex in
            routeAndPoolBuilders[builderIndex].routes.enumerated().filter {
                $1.traefikRouterPrecedence == nil && $1.listeners == [listener]
            }
            .map { (site: builderIndex, index: $0, scope: RouteHostsAndPaths($1)) }
        }
        for route in routes.sorted(by: {
            $0.scope.matchSpecificityRange.lowerBound < $1.scope.matchSpecificityRange.lowerBound
        }) {
            let ahead = deferred.filter {
                ($0.scope.matchSpecificityRange.lowerBound, $0.site) <= (
                    route.scope.matchSpecificityRange.upperBound, route.site
                )
                    && $0.scope.overlaps(route.scope)
            }
            guard let rank = ahead.map(\.rank).max(), rank > route.scope.matchSpecificityRange.lowerBound else {
                continue
            }
            routeAndPoolBuilders[route.site].routes[route.index].orderingOptions.maxSpecificity = rank
            routeAndPoolBuilders[route.site].routes[route.index].orderingOptions.tieBreakPrecedence = [
                PrecedenceTier.apusLabels.rawValue, -deferred.count,
            ]
            deferred.append((route.site, route.scope, rank))
        }
    }

    private mutating func warnOfTraefikDifferences(for rankedRoute: RankedRoute, rankedBelow higherRoute: RankedRoute) {
        let name = DiagnosticFormatter.quoted(
            routeAndPoolBuilders[higherRoute.builderIndex].routes[higherRoute.index].name
        )
        let rival = "the router \(name) of \(routeAndPoolBuilders[higherRoute.builderIndex].displayName)"
        let message: String
        if Set([rankedRoute.router.scheme, higherRoute.router.scheme]) == [.http, .https] {
            guard !rankedRoute.isRedirect, !higherRoute.isRedirect else { return }
            message =
                "HTTP and HTTPS requests may go to this router or to \(rival); give each entry point a listener of the same name"
        } else if routeAndPoolBuilders[rankedRoute.builderIndex].routes[rankedRoute.index].lacksBackends
            || higherRoute.router.priorityTieBreaker == .redirect
        {
            return
        } else if rankedRoute.router.priority == higherRoute.router.priority {
            message =
                rankedRoute.scope.matchSettings == higherRoute.scope.matchSettings
                ? "the same rule is already used by \(rival); change the rule or the priority"
                : "\(rival) has the same priority and may match the same requests; set different priorities"
        } else if rankedRoute.firstRank < higherRoute.lastRank {
            message =
                "this router is more specific, so it precedes \(rival) despite a lower priority; narrow its rule or raise its priority"
        } else {
            return
        }
        routeAndPoolBuilders[rankedRoute.builderIndex].warnOfTraefikDifference(rankedRoute.router.ruleLabel, message)
    }
}

extension LabelDefinedRoute {
    /// Stops a route for Traefik's ``PathPrefix(`/a/`)`` from also matching `/a`, which could bypass a protected router.
    fileprivate mutating func requireSlashAfterPathPrefix() {
        guard let prefix = labelSettings.settings["match.path_prefix"]?.text,
            traefikRouterPrecedence?.slashTerminatedPathPrefixes.contains(prefix) == true
        else { return }
        labelSettings.replaceValue(
            at: ["match", "path_regex"],
            with: .text(RegexEscaper.escaped(prefix) + "/(.*)")
        )
        labelSettings.replaceValue(at: ["match", "path_prefix"], with: nil)
        traefikPathPrefix = prefix
        guard let replacement = labelSettings.settings["rewrite.path_prefix"]?.text else { return }
        labelSettings.replaceValue(
            at: ["rewrite", "path"],
            with: .text(replacement + (replacement.hasSuffix("/") ? "${1}" : "/${1}"))
        )
        labelSettings.replaceValue(at: ["rewrite", "path_prefix"], with: nil)
    }
}
