package import ApusConfiguration

/// Compiles route templates and settings once for all routes that differ only in hosts, path and pool.
///
/// A configuration source such as Kubernetes may generate thousands of routes that share a few variants.
package struct RouteSettingsCache {
    typealias Prepared = (templates: RouteTemplates?, settings: RouteSettings)

    /// The cache key: the route properties that differ most often.
    private struct Key: Hashable {
        var path: Route.Path?
        /// The identity of the options object, which similar routes share.
        var options: ObjectIdentifier
    }

    /// The listener's response settings.
    private let responses: ResponseSettings
    private let pageCache: ErrorPageCache
    /// The most recently compiled route for each cache key, with its compiled settings.
    private var cached: [Key: (route: Route, prepared: Prepared)] = [:]

    package init(responses: ResponseSettings, pageCache: ErrorPageCache) {
        (self.responses, self.pageCache) = (responses, pageCache)
    }

    mutating func prepare(_ route: Route) throws(ErrorPageLoadError) -> Prepared {
        var route = route
        let path = route.match.path
        (route.match.hosts, route.match.path, route.limitScope) = ([], nil, nil)
        if case .pool = route.target { route.target = .pool(0) }
        if !route.replacesPath {
            let prepared = try self.lookUp(route)
            guard prepared.templates?.usesCaptures == true else { return prepared }
        }
        route.match.path = path
        return try self.lookUp(route)
    }

    private mutating func lookUp(_ route: Route) throws(ErrorPageLoadError) -> Prepared {
        let key = Key(path: route.match.path, options: route.options.storageIdentifier)
        if let cached = self.cached[key], cached.route == route { return cached.prepared }
        let rules = try ResponsePolicy(
            route.responseSettings.inheriting(self.responses),
            for: route,
            pageCache: self.pageCache
        )
        let prepared = (RouteTemplates(route), RouteSettings(route, responsePolicy: rules))
        self.cached[key] = (route, prepared)
        return prepared
    }
}

extension Route {
    /// Whether the route rewrites or redirects the path, so that the result may depend on the matched path.
    fileprivate var replacesPath: Bool {
        if case .redirect(let redirect) = self.target, redirect.path != nil { true } else { self.rewrite.path != nil }
    }
}
