import ApusConfiguration
import ConfigurationReader
import Import

/// Applies the request headers and redirects of the Ingress's snippets and the ConfigMap's.
extension IngressRouteBuilder {
    typealias SnippetRedirect = NginxSnippetTranslator.Redirect

    /// Adds the `proxy_set_header` directives, which take precedence over the headers that the route already has.
    func addSnippetRequestHeaders(to route: inout Settings) {
        let snippets: [Settings] = [translationInputs.defaults.locationSnippet, locationSnippet].map(\.requestHeaders)
        guard snippets.contains(where: { !$0.isEmpty }) else { return }
        for entry in snippets.flatMap({ $0["set"]?.settings.entries ?? [] }) {
            route[["request_headers", "set", entry.key]] = entry.value
        }
        // In nginx, an empty value does not undo another directive for the same header.
        let names: [Setting] = ([route["request_headers.remove"]] + snippets.map { $0["remove"] }).flatMap {
            $0?.elements ?? []
        }
        let removed: Set<String> = Set(names.compactMap(\.text)).filter {
            route[["request_headers", "set", $0]] == nil
        }
        route["request_headers.remove"] = removed.isEmpty ? nil : .list(removed.sorted().map(Setting.text))
    }

    /// The redirects for every path of a host, in the order in which nginx tests them.
    private func hostRedirects(_ hostSettings: IngressSharedHostnameSettings) -> [SnippetRedirect] {
        let own: [SnippetRedirect] = managedIngress.hostRedirects
        return translationInputs.defaults.serverSnippet.redirects + hostSettings.redirects
            + (own == hostSettings.redirects ? [] : own)
    }

    /// The routes that redirect requests for a path before its other routes see them.
    func snippetRoutes(for path: ManagedIngress.Path, match: Settings, _ hostSettings: IngressSharedHostnameSettings)
        -> [PlainAndTLSRoutes]
    {
        let redirects: [SnippetRedirect] =
            hostRedirects(hostSettings) + translationInputs.defaults.locationSnippet.redirects
            + locationSnippet.redirects
        return routes(for: redirects, of: path, match: match)
    }

    /// The routes that redirect the paths that no Ingress serves, which the host's oldest Ingress adds.
    func snippetRoutes(forOtherPathsOf host: String, match: Settings, _ hostSettings: IngressSharedHostnameSettings)
        -> [PlainAndTLSRoutes]
    {
        guard hostSettings.isOldestIngressOnHost, !host.isEmpty, !hostSettings.hostHasCatchAllPath,
            !hostSettings.hostHasDefaultBackend
        else { return [] }
        let rest = ManagedIngress.Path(host: host, text: "/", kind: .prefix, backend: Ingress.Backend())
        return routes(for: hostRedirects(hostSettings), of: rest, match: match)
    }

    /// Builds one route for each redirect, restricted to the requests that `match` selects for `path`.
    private func routes(for redirects: [SnippetRedirect], of path: ManagedIngress.Path, match: Settings)
        -> [PlainAndTLSRoutes]
    {
        var redirects: [SnippetRedirect] = redirects
        let pathCount: Int = max(1, managedIngress.paths.count) * (1 + managedIngress.aliases.count)
        // Leave half of the routes to the paths themselves.
        if redirects.count * pathCount > ApusConfiguration.Listener.maxFragmentRoutes / 2 {
            annotations.warn("spec.rules", "the rewrites in snippets are ignored; use fewer rewrites, paths or aliases")
            redirects = Array(redirects.filter(\.upgradesToHTTPS).prefix(1))
        }
        return redirects.map { redirect in
            let own: Settings = redirect.pathRegex.map { narrowing(match, of: path, to: $0) } ?? match
            let route: Settings = Self.makeRoute(match: own, settings: .mapping(redirect.action))
            return (route, redirect.upgradesToHTTPS ? nil : route)
        }
    }

    /// Adds a regex to a path's match, and keeps the path's precedence among the routes of other Ingresses.
    private func narrowing(_ match: Settings, of path: ManagedIngress.Path, to regex: String) -> Settings {
        let prefix: String = String(path.text.dropLast(path.text.hasSuffix("/") ? 1 : 0))
        let (location, rankedAs): (String, String) =
            if let own = match["path_regex"]?.text {
                (own, path.text)
            } else if path.kind == .exact {
                // A regex ranks like a prefix, which an exact path of the same length would precede.
                (RegexEscaper.escaped(path.text), path.text + "$")
            } else {
                (RegexEscaper.escaped(prefix) + "(?:/.*)?", prefix.isEmpty ? "/" : prefix)
            }
        // The redirect's regex comes first, so that its groups keep their numbers.
        let both: String = "(?=(?:\(regex))\\z)\(location)"
        originalPathsByRegex[both] = rankedAs
        var match: Settings = match
        (match["path"], match["path_prefix"], match["path_regex"]) = (nil, nil, .text(both))
        return match
    }
}
