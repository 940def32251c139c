import ApusConfiguration
import ConfigurationReader

extension ContainerLabelConfiguration {
    /// Traefik's conventional entry point names, which map to the default listener if no listener has the same name.
    private static let conventionalEntryPoints: Set<String> = ["web", "websecure", "http", "https"]
    /// The most routes that the routers of one container may expand to.
    private static let maxRoutesPerContainer = 1_000

    /// Parses the labels that begin with `traefik.`.
    ///
    /// - Parameters:
    ///   - labels: The labels of one container.
    ///   - middlewares: The middlewares of all containers.
    ///   - listeners: The listeners that accept container routes.
    init(traefik labels: TraefikLabels, middlewares: TraefikLabels.OptionsByName, listeners: [String]) {
        for label in labels.nonHTTPLabels {
            reportIgnoredLabel(
                label,
                "is for a protocol other than HTTP; add a listener for it to the configuration file"
            )
        }
        let services = labels.services.keys.sorted()
        for name in services {
            readTraefikService(poolName: services.count == 1 ? "" : name, options: labels.services[name] ?? [])
        }
        let routers = labels.routers.map {
            TraefikRouter(name: $0.key, options: $0.value, traefikServiceNames: services)
        }
        var routeCount = 0
        for router in routers.sorted(by: { ($1.priority, $0.name) < ($0.priority, $1.name) }) {
            let more = router.routes(
                middlewares: middlewares,
                among: routers,
                listeners: listeners,
                reportingTo: &self
            )
            routeCount += more.count
            guard routeCount <= Self.maxRoutesPerContainer else {
                routes = []
                reportIgnoredLabel(
                    "",
                    "expands to more than \(Self.maxRoutesPerContainer) routes and is not served; simplify its rules"
                )
                return
            }
            let omitted = warnOfListenersMissingRouter(
                router,
                servingListeners: more.first?.listeners ?? listeners,
                allListeners: listeners
            )
            for var route in more {
                for listener in route.listeners
                    + (route.traefikRouterPrecedence?.restrictsAccess == true ? omitted : [])
                {
                    (route.listeners, route.existsOnlyToBlockFallthrough) = ([listener], omitted.contains(listener))
                    routes.append(route)
                }
            }
        }
        sortHTTPSRoutesBeforeHTTPRoutes()
        if labels.routers.isEmpty {
            reportIgnoredLabel("", "has no router; add the label traefik.http.routers.NAME.rule")
        }
    }

    /// Warns about and returns the listeners on which Traefik would serve the router but Apus does not.
    private mutating func warnOfListenersMissingRouter(
        _ router: TraefikRouter,
        servingListeners: [String],
        allListeners: [String]
    )
        -> [String]
    {
        let label = "traefik.http.routers.\(DiagnosticFormatter.sanitized(router.name)).entrypoints"
        let mapped = router.entryPoints?.map { allListeners.contains($0) ? $0 : allListeners[0] } ?? allListeners
        let omitted = allListeners.filter { mapped.contains($0) && !servingListeners.contains($0) }
        guard !omitted.isEmpty else { return [] }
        warnOfTraefikDifference(
            label,
            "the router is served only on \(servingListeners.joined(separator: ", ")); list its listeners in this label"
        )
        // An unknown Traefik entry point with a custom name may be private, so do not map it to the default listener.
        return router.entryPoints?.contains {
            !allListeners.contains($0) && Self.conventionalEntryPoints.contains($0.lowercased())
        } == false ? [] : omitted
    }

    /// Orders the routes of Traefik routers that share a listener: HTTP redirects, then HTTPS routes, then other HTTP routes.
    private mutating func sortHTTPSRoutesBeforeHTTPRoutes() {
        let others = routes.filter { $0.traefikRouterPrecedence?.scheme != .http && !$0.existsOnlyToBlockFallthrough }
            .map {
                (route: $0, scope: RouteHostsAndPaths($0))
            }
        let redirecting = Set(routes.filter(\.isRedirect).map(\.name))
        // A lone router that names its hosts still serves HTTPS for them.
        let upgrades: [LabelDefinedRoute] = routes.filter {
            let redirect: Settings = $0.labelSettings.settings["redirect"]?.settings ?? Settings()
            return redirect["scheme"] == "https" && redirect["host"] == nil
                && RouteHostsAndPaths($0).matchesUnknownHosts
        }
        var (first, middle, last): ([LabelDefinedRoute], [LabelDefinedRoute], [LabelDefinedRoute]) = ([], [], [])
        for var route in routes {
            // An HTTP-only Traefik router that redirects must not proxy HTTPS requests, so drop its proxy route. If
            // that route has access control, keep it where its requests would otherwise reach a lower-priority router.
            if route.traefikRouterPrecedence?.scheme == .http, redirecting.contains(route.name), !route.isRedirect,
                !others.isEmpty
                    || upgrades.contains(where: {
                        $0.name == route.name
                            && $0.labelSettings.settings["match"] == route.labelSettings.settings["match"]
                    })
            {
                guard route.traefikRouterPrecedence?.restrictsAccess == true else { continue }
                route.existsOnlyToBlockFallthrough = true
            }
            let scope = RouteHostsAndPaths(route)
            // An HTTP-only Traefik router with working access control is moved behind HTTPS-only routers, but not
            // behind those that serve both schemes.
            let isProtected = route.traefikRouterPrecedence?.priorityTieBreaker == .restricted
            let priorities = others.filter {
                route.traefikRouterPrecedence?.scheme == .http && $0.route.listeners == route.listeners
                    && ($0.route.traefikRouterPrecedence?.scheme == .https
                        || !isProtected
                            && ($0.route.traefikRouterPrecedence?.restrictsAccess == true || route.failsClosed
                                || redirecting.contains(route.name)))
                    && $0.scope.overlaps(scope)
            }.compactMap { $0.route.traefikRouterPrecedence?.priority }
            guard var router = route.traefikRouterPrecedence, let lowest = priorities.min(),
                let highest = priorities.max()
            else {
                middle.append(route)
                continue
            }
            (router.priority, router.priorityTieBreaker) =
                route.isRedirect
                ? (max(router.priority, highest), .redirect) : (min(router.priority, lowest), .yieldsToHTTPS)
            route.traefikRouterPrecedence = router
            if route.isRedirect {
                first.append(route)
            } else {
                last.append(route)
            }
        }
        routes = first + middle + last
    }

    /// Maps a Traefik router's entry points to Apus listeners.
    ///
    /// Reports an error and returns nil if falling back to the default listener could expose the route more widely.
    mutating func listenerNames(forEntryPoints option: TraefikLabels.Option, among listeners: [String]) -> [String]? {
        let names = option.value.commaSeparatedValues
        let known = names.filter(listeners.contains)
        if !known.isEmpty || names.allSatisfy({ Self.conventionalEntryPoints.contains($0.lowercased()) }) {
            return known
        }
        reportIgnoredLabel(
            option.label,
            "names no listener that accepts container routes, so its router is ignored; use one of: "
                + listeners.joined(separator: ", ")
        )
        return nil
    }

    // MARK: Services

    /// Maps Traefik service options to pool keys.
    private static let poolKeysByTraefikOption = [
        "healthcheck.path": "health_check.path", "healthcheck.interval": "health_check.interval",
        "healthcheck.timeout": "health_check.timeout", "healthcheck.port": "health_check.port",
        "healthcheck.hostname": "health_check.host", "healthcheck.method": "health_check.method",
        "healthcheck.status": "health_check.expected_statuses", "sticky.cookie.name": "sticky.cookie.name",
        "sticky.cookie.secure": "sticky.cookie.secure", "sticky.cookie.samesite": "sticky.cookie.same_site",
        "sticky.cookie.path": "sticky.cookie.path", "sticky.cookie.domain": "sticky.cookie.domain",
    ]
    /// Traefik service options that need no translation, because Apus behaves that way by default.
    private static let serviceOptionsNeedingNoTranslation: Set<String> = ["passhostheader", "sticky.cookie.httponly"]

    private mutating func readTraefikService(poolName pool: String, options: [TraefikLabels.Option]) {
        let index = self.findOrAddPool(named: pool)
        for option in options {
            let key = option.firstKeyComponent == "loadbalancer" ? option.subkey : ""
            switch key {
            case "server.port": setPort(option.value, ofPoolAt: index, fromLabel: option.label)
            case "server.scheme" where option.value.lowercased() == "http": break
            case "server.scheme" where option.value.lowercased() == "h2c":
                pools[index].labelSettings.set(["protocol"], "h2", fromLabel: option.label)
            case "server.scheme":
                // An empty mapping enables TLS with default settings.
                pools[index].labelSettings.set(["tls"], .mapping(Settings()), fromLabel: option.label)
            case "sticky", "sticky.cookie":
                if option.isTrue, pools[index].labelSettings.settings["sticky"] == nil {
                    pools[index].labelSettings.set(["sticky", "cookie"], .mapping(Settings()), fromLabel: option.label)
                }
            case _ where Self.serviceOptionsNeedingNoTranslation.contains(key) && option.isTrue: break
            default:
                guard let path = Self.poolKeysByTraefikOption[key] else {
                    reportIgnoredLabel(option.label, "is not supported; remove it, or use an Apus label")
                    continue
                }
                let isDuration = ["healthcheck.interval", "healthcheck.timeout"].contains(key)
                guard let value = literalSetting(isDuration ? option.duration : option.value, fromLabel: option.label)
                else {
                    continue
                }
                pools[index].labelSettings.set(
                    path.split(separator: ".").map(String.init),
                    value,
                    fromLabel: option.label
                )
            }
        }
    }
}
