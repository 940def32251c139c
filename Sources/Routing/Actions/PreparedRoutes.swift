package import ApusConfiguration

/// Compiles route templates and settings once for all routes that differ only in hosts, path and pool.
///
/// The thousands of routes that a source may generate typically share a few variants.
package struct RouteSettingsCache {
    typealias Prepared = (templates: RouteTemplates?, settings: RouteSettings)

    /// The properties in which routes most often differ.
    private struct Key: Hashable {
        var path: Route.Path?
        /// The identity of the options object, which similar routes share.
        var options: ObjectIdentifier
    }

    /// The listener's response settings.
    private let answers: ResponseSettings
    private let shelf: ErrorPageCache
    /// The last route with each key.
    private var known: [Key: (route: Route, prepared: Prepared)] = [:]

    package init(answers: ResponseSettings, shelf: ErrorPageCache) { (self.answers, self.shelf) = (answers, shelf) }

    mutating func prepare(_ route: Route) throws(ErrorPageLoadError) -> Prepared {
        var route = route
        let path = route.match.path
        (route.match.hosts, route.match.path, route.countedAs) = ([], nil, nil)
        if case .pool = route.target { route.target = .pool(0) }
        if !route.replacesPath {
            let prepared = try self.lookUp(route)
            guard prepared.templates?.hasGroups == true else { return prepared }
        }
        route.match.path = path
        return try self.lookUp(route)
    }

    private mutating func lookUp(_ route: Route) throws(ErrorPageLoadError) -> Prepared {
        let key = Key(path: route.match.path, options: route.options.identity)
        if let known = self.known[key], known.route == route { return known.prepared }
        let rules = try ResponsePolicy(route.answers.over(self.answers), for: route, shelf: self.shelf)
        let prepared = (RouteTemplates(route), RouteSettings(route, answers: rules))
        self.known[key] = (route, prepared)
        return prepared
    }
}

extension Route {
    /// Whether the route rewrites or redirects the path, so that the result may depend on the matched path.
    fileprivate var replacesPath: Bool {
        if case .redirect(let redirect) = self.target, redirect.path != nil { true } else { self.rewrite.path != nil }
    }
}
