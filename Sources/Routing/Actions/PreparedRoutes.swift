package import ApusConfiguration

/// Prepares the texts and settings of a listener's routes, once for all that differ only in their hosts and their pool.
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
        (route.match.hosts, route.countedAs) = ([], nil)
        if case .pool = route.target { route.target = .pool(0) }
        let key = Key(path: route.match.path, options: route.options.identity)
        if let known = self.known[key], known.route == route { return known.prepared }
        let rules = try AnswerRules(route.answers.over(self.answers), for: route, shelf: self.shelf)
        let prepared = (RouteTemplates(route), RouteSettings(route, answers: rules))
        self.known[key] = (route, prepared)
        return prepared
    }
}
