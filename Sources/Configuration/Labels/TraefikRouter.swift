/// A router of Traefik, which becomes one or more routes.
struct TraefikRouter {
    typealias Option = TraefikLabels.Option

    let name: String
    let options: [Option]
    /// The names of the container's services.
    let services: [String]

    private func option(_ key: String) -> Option? { options.first { $0.key == key } }

    /// Which router decides first where several match: the highest, and by default the one with the longest rule.
    var priority: Int {
        let written = option("priority").flatMap { Quantity.integer($0.value) } ?? 0
        return written != 0 ? written : option("rule")?.value.count ?? 0
    }

    /// Whether it is for HTTPS alone.
    var isSecure: Bool { options.contains { $0.kind == "tls" && $0.value.lowercased() != "false" } }

    /// Whether it is for HTTP without TLS alone.
    ///
    /// `others`: All routers of the container: where one of them has TLS, those that say nothing of it have none.
    func isPlain(among others: [Self]) -> Bool {
        guard !isSecure else { return false }
        guard let entrances = option("entrypoints")?.value.labelElements else {
            return others.contains(where: \.isSecure)
        }
        return entrances.allSatisfy { ["web", "http"].contains($0.lowercased()) }
    }

    /// The routes in their order.
    ///
    /// `site`: Gets the reports.
    func routes(
        _ middlewares: TraefikLabels.Objects,
        listeners: [String],
        of site: inout LabelledSite
    ) -> [LabelledRoute] {
        let rule = option("rule")
        var route = LabelledRoute(name: name, listeners: Array(listeners.prefix(1)))
        if let option = option("entrypoints") {
            guard let entrances = site.entrances(option, among: listeners) else { return [] }
            if !entrances.isEmpty { route.listeners = entrances }
        }
        for option in options { check(option, &route, &site) }
        if let rule { choosePool(for: &route, rule, &site) }
        var expression = Expression.constant(false)
        let matches: [Match]
        do throws(TraefikRule.Problem) {
            expression = try Self.expression(of: rule, named: name)
            matches = try Self.matches(of: expression)
        } catch {
            site.leaveOut(rule?.label ?? "", error.text)
            route.isLost = true
            matches = [Match()]
        }
        var restrictsAccess = false
        func expand(_ match: Match, _ site: inout LabelledSite) -> [LabelledRoute] {
            var chain = TraefikChain(route: route, match: match, rule: rule?.label ?? "")
            if let option = option("middlewares") { chain.apply(option.value, by: option.label, middlewares, &site) }
            if chain.route.isGuarded || chain.clients != nil { restrictsAccess = true }
            let routes = chain.routes(&site)
            return isIdle ? routes.filter(\.isRedirect) : routes
        }
        var routes = matches.flatMap { expand($0, &site) }
        guard restrictsAccess else { return routes }
        // The errors in these labels have been reported for the routes above.
        var unreported = site
        for (match, prefix) in Self.stringPrefixMatches(of: expression, beyond: matches) {
            for var route in expand(match, &unreported) {
                route.stringPrefix = prefix
                routes.append(route)
            }
        }
        return routes
    }

    /// Matches for the paths that Traefik's `PathPrefix` covers and `path_prefix` does not, such as `/admin.php` for `/admin`.
    private static func stringPrefixMatches(of rule: Expression, beyond matches: [Match]) -> [(Match, prefix: String?)]
    {
        let conditions = (rule.alternatives() ?? []).joined().compactMap(\.self)
        let prefixes = conditions.filter { $0.subject == .path }.flatMap(\.patterns).filter { $0.kind == .prefix }
        var found: [(Match, prefix: String?)] = []
        for var match in matches {
            guard case .prefix(let path) = match.path,
                let pattern = prefixes.first(where: { Matcher.encoded($0.text) == path })
            else { continue }
            match.path = .expression(pattern.expression)
            found.append((match, path))
        }
        // A prefix that is combined with another path condition has become part of a regex.
        guard matches.contains(where: { if case .expression = $0.path { true } else { false } }) else { return found }
        let known = matches + found.map(\.0)
        let exact = Matcher(refuses: true, writesOpposites: true).matches(rule) ?? []
        return found + exact.filter { !known.contains($0) }.map { ($0, nil) }
    }

    private static func expression(of rule: Option?, named name: String) throws(TraefikRule.Problem) -> Expression {
        guard let rule else {
            throw TraefikRule.Problem(
                text: "the router \(Shown.text(name)) has no rule; add traefik.http.routers.\(Shown.line(name)).rule"
            )
        }
        return try TraefikRule.expression(of: rule.value).resolved(Expression.Facts())
    }

    private static func matches(of expression: Expression) throws(TraefikRule.Problem) -> [Match] {
        guard let matches = Matcher(writesOpposites: true).matches(expression), !matches.isEmpty else {
            throw TraefikRule.Problem(
                text: "cannot be written as the match of a route; make it simpler, or several routers"
            )
        }
        return matches
    }

    private func check(_ option: Option, _ route: inout LabelledRoute, _ site: inout LabelledSite) {
        switch option.kind {
        case "rule", "entrypoints", "middlewares", "service", "priority", "rulesyntax", "observability": break
        // Whether a listener speaks TLS, and by which certificates, is in the file.
        case "tls" where option.rest != "options" || option.value.lowercased() == "default": break
        default:
            route.isClosed = true
            site.leaveOut(
                option.label,
                "has no counterpart and may keep somebody out, so its route answers 503; remove it"
            )
        }
    }

    /// Whether it has the service of Traefik's own that serves nothing, so that only its redirects count.
    private var isIdle: Bool { option("service")?.value.lowercased() == "noop@internal" }

    /// Has the route lead to the router's service; where that is none of the container's, no other route may get its requests.
    private func choosePool(for route: inout LabelledRoute, _ rule: Option, _ site: inout LabelledSite) {
        guard !isIdle else { return }
        guard let written = option("service") else {
            guard services.count > 1 else { return }
            route.isClosed = true
            site.leaveOut(
                rule.label,
                "could lead to several services, so its route answers 503; say which by traefik.http.routers.\(name).service"
            )
            return
        }
        let service = TraefikChain.name(written.value)
        guard services.contains(service) else {
            route.isClosed = true
            site.leaveOut(
                written.label,
                "names no service of this container, so its route answers 503; correct the name, or remove this"
            )
            return
        }
        // A single one is the main pool.
        if services.count > 1 { route.keys.set(["pool"], .text(service), by: written.label) }
    }
}
