package import ApusConfiguration

/// Compiles route templates and settings once for all routes that differ only in hosts, path and pool.
///
/// A configuration source such as Kubernetes may generate thousands of routes that share a few variants.
package struct RouteSettingsCache {
    typealias CompiledSettings = (templates: RouteInterpolationTemplates?, settings: RouteSettings)

    /// The cache key: the route properties that differ most often.
    private struct Key: Hashable {
        var path: Route.Path?
        /// The object identity of the route's options, which similar routes share.
        var options: ObjectIdentifier
    }

    /// The listener's response settings.
    let listenerResponseSettings: ResponseSettings
    private let pageCache: ErrorPageCache
    /// The most recently compiled route for each cache key, with its compiled settings.
    private var compiledRoutesByKey: [Key: (route: Route, prepared: CompiledSettings)] = [:]

    package init(responses: ResponseSettings, pageCache: ErrorPageCache) {
        (self.listenerResponseSettings, self.pageCache) = (responses, pageCache)
    }

    mutating func compiledSettings(_ route: Route) -> CompiledSettings {
        var route = route
        let path = route.match.path
        (route.match.hosts, route.match.path, route.limitCounterName) = ([], nil, nil)
        if case .pool = route.target { route.target = .pool(0) }
        if !route.replacesPath {
            let prepared = self.lookUpOrCompile(route)
            guard prepared.templates?.usesCaptures == true else { return prepared }
        }
        route.match.path = path
        return self.lookUpOrCompile(route)
    }

    private mutating func lookUpOrCompile(_ route: Route) -> CompiledSettings {
        let key = Key(path: route.match.path, options: route.options.storageIdentifier)
        if let compiledRoutesByKey = self.compiledRoutesByKey[key], compiledRoutesByKey.route == route {
            return compiledRoutesByKey.prepared
        }
        let rules = CompiledResponseSettings(
            route.responseSettings.inheriting(from: self.listenerResponseSettings),
            for: route,
            pageCache: self.pageCache
        )
        let prepared = (RouteInterpolationTemplates(route), RouteSettings(route, responsePolicy: rules))
        self.compiledRoutesByKey[key] = (route, prepared)
        return prepared
    }
}

extension Route {
    /// Whether the route rewrites or redirects the path, so that the result may depend on the matched path.
    fileprivate var replacesPath: Bool {
        if case .redirect(let redirect) = self.target, redirect.path != nil { true } else { self.rewrite.path != nil }
    }
}
