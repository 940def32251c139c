package import ApusConfiguration

/// Prepares the texts and settings of a listener's routes, once for all that differ only in their hosts, path and pool.
///
/// Thousands of routes that a source makes by the same rules have few such differences.
package struct PreparedRoutes {
    typealias Prepared = (templates: RouteTemplates?, settings: RouteSettings)

    /// What routes differ in most often.
    private struct Key: Hashable {
        var path: Route.Path?
        /// Such routes share their options.
        var options: ObjectIdentifier
    }

    /// Those of the listener.
    private let answers: Answers
    private let shelf: PageShelf
    /// The last route with each key.
    private var known: [Key: (route: Route, prepared: Prepared)] = [:]

    package init(answers: Answers, shelf: PageShelf) { (self.answers, self.shelf) = (answers, shelf) }

    mutating func prepare(_ route: Route) throws(PageFault) -> Prepared {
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

    private mutating func lookUp(_ route: Route) throws(PageFault) -> Prepared {
        let key = Key(path: route.match.path, options: route.options.identity)
        if let known = self.known[key], known.route == route { return known.prepared }
        let rules = try AnswerRules(route.answers.over(self.answers), for: route, shelf: self.shelf)
        let prepared = (RouteTemplates(route), RouteSettings(route, answers: rules))
        self.known[key] = (route, prepared)
        return prepared
    }
}

extension Route {
    /// Whether backends or clients get another path, which may be made of the one that it matches.
    fileprivate var replacesPath: Bool {
        if case .redirect(let redirect) = self.target, redirect.path != nil { true } else { self.rewrite.path != nil }
    }
}
