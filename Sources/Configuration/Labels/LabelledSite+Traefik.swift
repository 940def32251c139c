extension LabelledSite {
    /// Listeners as Traefik's manual calls its entry points; they stand for the usual one where there is none of that name.
    private static let usualEntrances: Set<String> = ["web", "websecure", "http", "https"]
    /// The most routes that the routers of one container may expand to.
    private static let routeLimit = 1_000

    /// Reads the labels that begin with `traefik.`.
    ///
    /// - Parameters:
    ///   - labels: A container's.
    ///   - middlewares: Those of all containers.
    ///   - listeners: Those that take routes.
    init(traefik labels: TraefikLabels, middlewares: TraefikLabels.Objects, listeners: [String]) {
        for label in labels.others {
            leaveOut(label, "is for another protocol than HTTP; write a listener for it into the node's configuration")
        }
        let services = labels.services.keys.sorted()
        for name in services { readService(services.count == 1 ? "" : name, labels.services[name] ?? []) }
        let routers = labels.routers.map { TraefikRouter(name: $0.key, options: $0.value, services: services) }
        let plain = Set(routers.filter { $0.isPlain(among: routers) }.map(\.name))
        var (redirects, unprotected): ([LabelledRoute], [LabelledRoute]) = ([], [])
        var routeCount = 0
        for router in routers.sorted(by: { ($1.priority, $0.name) < ($0.priority, $1.name) }) {
            let more = router.routes(middlewares, listeners: listeners, of: &self)
            routeCount += more.count
            guard routeCount <= Self.routeLimit else {
                routes = []
                leaveOut("", "expands to more than \(Self.routeLimit) routes and is not served; simplify its rules")
                return
            }
            if plain.contains(router.name), plain.count < routers.count {
                // Both may be on one listener here, where requests with TLS must not pass by what the other one asks.
                let own = more.filter(\.isRedirect)
                redirects += own
                if own.isEmpty { unprotected += more }
            } else {
                routes.addBehind(more)
            }
        }
        routes.addBehind(unprotected)
        routes = redirects + routes
        if labels.routers.isEmpty {
            leaveOut("", "has no router; say which requests are for it, by traefik.http.routers.NAME.rule")
        }
    }

    /// The listeners that a router's entry points stand for; nil, after a report, where one could be open to more clients.
    mutating func entrances(_ option: TraefikLabels.Option, among listeners: [String]) -> [String]? {
        let names = option.value.labelElements
        let known = names.filter(listeners.contains)
        if !known.isEmpty || names.allSatisfy({ Self.usualEntrances.contains($0.lowercased()) }) { return known }
        leaveOut(
            option.label,
            "names no listener that takes containers' routes, so its router is left out; those that do are "
                + listeners.joined(separator: ", ")
        )
        return nil
    }

    // MARK: Services

    /// What options of a service are called in a pool.
    private static let poolKeys = [
        "healthcheck.path": "health_check.path", "healthcheck.interval": "health_check.interval",
        "healthcheck.timeout": "health_check.timeout", "healthcheck.port": "health_check.port",
        "healthcheck.hostname": "health_check.host", "healthcheck.method": "health_check.method",
        "healthcheck.status": "health_check.expected_statuses", "sticky.cookie.name": "sticky.cookie.name",
        "sticky.cookie.secure": "sticky.cookie.secure", "sticky.cookie.samesite": "sticky.cookie.same_site",
        "sticky.cookie.path": "sticky.cookie.path", "sticky.cookie.domain": "sticky.cookie.domain",
    ]
    /// Options that say what Apus does anyway.
    private static let poolDefaults: Set<String> = ["passhostheader", "sticky.cookie.httponly"]

    private mutating func readService(_ pool: String, _ options: [TraefikLabels.Option]) {
        let index = self.pool(pool)
        for option in options {
            let key = option.kind == "loadbalancer" ? option.rest : ""
            switch key {
            case "server.port": setPort(option.value, of: index, by: option.label)
            case "server.scheme" where option.value.lowercased() == "http": break
            case "server.scheme" where option.value.lowercased() == "h2c":
                pools[index].keys.set(["protocol"], "h2", by: option.label)
            case "server.scheme":
                // Without any key of its own, it is spoken as by default.
                pools[index].keys.set(["tls"], .mapping(Settings()), by: option.label)
            case "sticky", "sticky.cookie":
                if option.isTrue, pools[index].keys.settings["sticky"] == nil {
                    pools[index].keys.set(["sticky", "cookie"], .mapping(Settings()), by: option.label)
                }
            case _ where Self.poolDefaults.contains(key) && option.isTrue: break
            default:
                guard let path = Self.poolKeys[key] else {
                    leaveOut(option.label, "has no counterpart; remove it, or use a label of Apus")
                    continue
                }
                let isDuration = ["healthcheck.interval", "healthcheck.timeout"].contains(key)
                guard let value = literal(isDuration ? option.duration : option.value, of: option.label) else {
                    continue
                }
                pools[index].keys.set(path.split(separator: ".").map(String.init), value, by: option.label)
            }
        }
    }
}
