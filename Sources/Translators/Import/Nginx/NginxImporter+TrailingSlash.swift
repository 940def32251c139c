import ConfigurationReader

// Routes requests for /path on servers that have a location /path/.

extension NginxImporter {
    /// Returns routing steps that handle /path as nginx does, for each location /path/ at any depth.
    ///
    /// The Apus prefix route for /path/ also matches /path, so these steps must precede those of all locations.
    func stepsForPathsWithoutTrailingSlash(inServer block: [NginxDirective], scope serverScope: NginxScope)
        -> [RoutingTreeNode]
    {
        var redirects: [(headers: Settings, paths: [String])] = []
        var groups: [(steps: [RoutingTreeNode], paths: [String])] = []
        var groupIndexByLocation: [[String]: Int] = [:]
        for path in serverScope.serverIndex.pathsWithoutTrailingSlash {
            let match: NginxLocationMatch = NginxLocationMatch(path: path, in: serverScope.serverIndex)
            let scope: NginxScope = match.locations.reduce(serverScope) { self.scope(inside: $1, enclosedBy: $0) }
            if match.kind == .redirect, !scope.isOn("internal") {
                let headers: Settings = commonRouteSettings(in: scope, status: 301)
                if !scope.isOn("absolute_redirect", default: true),
                    var route = NginxVariableTranslator(scope: scope).redirect(
                        to: RouteMatchBuilder.percentEncoded(path) + "/",
                        status: 301,
                        keepsQuery: true
                    )
                {
                    route.settings = headers
                    groups.append(([.route(.constant(true), route)], [path]))
                } else if let index = redirects.firstIndex(where: { $0.headers == headers }) {
                    redirects[index].paths.append(path)
                } else {
                    redirects.append((headers, [path]))
                }
                continue
            }
            // The routes of a server's exact locations already precede its prefix routes.
            if match.kind == .exactOrRegex, match.locations[0].kind == .exact { continue }
            let key: [String] = match.locations.map(\.directive.text)
            if let index = groupIndexByLocation[key] {
                groups[index].paths.append(path)
            } else {
                groupIndexByLocation[key] = groups.count
                let steps: [RoutingTreeNode]? = match.locations.last.map { handlerSteps(of: $0, in: scope) }
                groups.append((steps ?? fallbackSteps(ofServer: block, in: scope), [path]))
            }
        }
        return redirects.flatMap { Self.trailingSlashRedirects(for: $0.paths, headers: $0.headers) }
            + groups.map { .group(.condition(.path, $0.paths.map(StringMatchPattern.exact)), $0.steps) }
    }

    private static func trailingSlashRedirects(for paths: [String], headers: Settings) -> [RoutingTreeNode] {
        var route: ImportedRoute = ImportedRoute(actionSettings: Settings())
        route.settings = headers
        route.actionSettings["redirect"] = ["path": "${path}/", "status": "301"]
        guard paths.count > 1 else {
            route.actionSettings["redirect.path"] = .text(RouteMatchBuilder.percentEncoded(paths[0]) + "/")
            return [.route(.condition(.path, [.exact(paths[0])]), route)]
        }
        return StringMatchPattern.regexes(matchingAnyOf: paths.map { .exact($0) }).map {
            .route(.condition(.path, [StringMatchPattern(kind: .whole, text: $0)]), route)
        }
    }
}

extension NginxBlockIndex {
    /// The path /path of each location /path/ that is a prefix or that nginx redirects to.
    var pathsWithoutTrailingSlash: [String] {
        let directories: [String] =
            allLocations
            .filter { $0.isPrefix || $0.kind == .exact && $0.redirectsToTrailingSlash }
            .map(\.pathPattern).filter { $0.count > 1 && $0.hasSuffix("/") }
        return Set(directories).map { String($0.dropLast()) }.sorted()
    }
}
