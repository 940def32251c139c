/// The way in which routes make content available under more than one path.
protocol PathAliasRule: Hashable {
    /// What a route does with its content, for messages.
    static var verb: String { get }

    /// Whether a route must also match the protected path itself to expose its content.
    static var requiresProtectedPath: Bool { get }

    /// Returns paths that a regex may protect, given `samples` of what it matches.
    func guessPaths(from samples: [String]) -> [String]

    /// Returns the other paths that reach the same content as `path`.
    func aliases(of path: String) -> [String]
}

/// Finds routes that expose, under another path, what an earlier route protects.
///
/// The work is limited in proportion to the size of the routes.
struct AccessBypassSearch<Rule: PathAliasRule> {
    private struct Bypass {
        let open: Int
        let protecting: Int
        let path: String
        let alias: String
    }

    private static var maxWarnings: Int { 100 }
    /// The work limit in steps, each a comparison of a path with a route.
    private static var stepLimit: (base: Int, perRoute: Int, perPath: Int) { (200_000, 200, 30) }
    /// The steps charged for making a path, or for an operation on sets of routes.
    private static var stepsPerLookup: Int { 4 }

    private let index: RouteLookup
    private let fields: [ConfigurationValue]
    private var remainingSteps: Int
    private var bypasses: [Bypass] = []

    /// Creates a search; `fields` has the entry of each route.
    init(_ index: RouteLookup, fields: [ConfigurationValue]) {
        (self.index, self.fields) = (index, fields)
        self.remainingSteps = Self.stepLimit.base + Self.stepLimit.perRoute * fields.count
    }

    private var isStopped: Bool { self.remainingSteps < 0 || self.bypasses.count >= Self.maxWarnings }

    /// Looks for routes with one of the `rules` that bypass the route at `protecting`.
    mutating func search(_ protecting: Int, among candidates: RouteSet, rules: RouteGroups<Rule>) {
        guard self.index.routes[protecting].match.path != nil else { return }
        var remaining: RouteSet = candidates.intersection(self.index.routes(sharingHostWith: protecting))
        var samples: [String]?
        while !self.isStopped, let next = remaining.first {
            let (rule, routes): (Rule, RouteSet) = rules.group(of: next)
            let isFirstRule: Bool = samples == nil
            let paths: [String] = self.paths(of: protecting, for: rule, samples: &samples)
            if isFirstRule { self.remainingSteps += Self.stepLimit.perPath * paths.count }
            self.remainingSteps -= Self.stepsPerLookup * (1 + paths.count)
            self.search(paths, of: protecting, among: remaining.intersection(routes), rule: rule)
            remaining = remaining.subtracting(routes)
            if self.remainingSteps < 0 {
                self.fields[protecting].reportWarning(
                    "too many routes overlap to check whether other paths bypass the access control of this and later "
                        + "routes; give the routes distinct hosts or path prefixes"
                )
            }
        }
    }

    /// Returns the paths to try for a route; `samples` keeps what all rules share.
    private func paths(of protecting: Int, for rule: Rule, samples: inout [String]?) -> [String] {
        switch self.index.routes[protecting].match.path {
        case .exact(let path), .prefix(let path), .startsWith(let path):
            samples = [path]
            return [path]
        case .regex(let regex):
            let known: [String] = samples ?? RegexSampler.samples(of: regex)
            samples = known
            return rule.guessPaths(from: known)
        case nil:
            return []
        }
    }

    private mutating func search(_ paths: [String], of protecting: Int, among routes: RouteSet, rule: Rule) {
        var open: RouteSet = routes
        for path in paths where self.matches(protecting, path) {
            for alias in rule.aliases(of: path) where !self.matches(protecting, alias) {
                for route in self.routes(serving: alias, among: open)
                where !Rule.requiresProtectedPath || self.matches(route, path) {
                    self.bypasses.append(Bypass(open: route, protecting: protecting, path: path, alias: alias))
                    open.remove(route)
                }
            }
        }
    }

    /// Returns those of the `open` routes that are the first for their hosts to match a path.
    private mutating func routes(serving path: String, among open: RouteSet) -> [Int] {
        var candidates: RouteSet = self.index.candidates(forPath: Array(path.utf8)[...])
        var found: [Int] = []
        self.remainingSteps -= Self.stepsPerLookup
        for route in candidates.intersection(open) {
            guard !self.isStopped, found.count < Self.maxWarnings else { break }
            guard self.matches(route, path) else { continue }
            self.remainingSteps -= Self.stepsPerLookup
            for first in candidates.intersection(self.index.routes(sharingHostWith: route)) {
                guard self.matches(first, path) else {
                    candidates.remove(first)
                    continue
                }
                if first == route { found.append(route) }
                // A route for all hosts takes the path from all later routes.
                if self.index.routes[first].match.hosts.isEmpty { return found }
                break
            }
        }
        return found
    }

    private mutating func matches(_ route: Int, _ path: String) -> Bool {
        self.remainingSteps -= 1
        return self.index.matches(route, path: path)
    }

    /// Warns about each bypass, at the open route's entry or at its `key`.
    func report(at key: String? = nil) {
        let sorted: [Bypass] = self.bypasses.sorted { ($0.open, $0.protecting) < ($1.open, $1.protecting) }
        for bypass in sorted.prefix(Self.maxWarnings) {
            let field: ConfigurationValue = self.fields[bypass.open]
            (key.flatMap(field.entry) ?? field).reportWarning(
                "\(Rule.verb) \(DiagnosticFormatter.sanitized(bypass.path)) as \(DiagnosticFormatter.sanitized(bypass.alias)) "
                    + "without the access control of \(self.fields[bypass.protecting].keyPath); protect both paths"
            )
        }
    }
}

/// The routes without access control, grouped by a rule so that each distinct rule is examined once.
struct RouteGroups<Rule: Hashable> {
    private(set) var all: RouteSet = RouteSet()
    private var groups: [(rule: Rule, routes: RouteSet)] = []
    private var groupByRoute: [Int: Int] = [:]

    /// Groups the routes for which `rule` is not nil.
    init(_ routes: [Route], rule: (Route) -> Rule?) {
        var groupByRule: [Rule: Int] = [:]
        for (index, route) in routes.enumerated() where !route.restrictsAccess {
            guard let rule = rule(route) else { continue }
            let group: Int = groupByRule[rule] ?? self.groups.count
            if group == self.groups.count { self.groups.append((rule, RouteSet())) }
            (groupByRule[rule], self.groupByRoute[index]) = (group, group)
            self.groups[group].routes.insert(index)
            self.all.insert(index)
        }
    }

    /// Returns the group of one of ``all``.
    func group(of route: Int) -> (rule: Rule, routes: RouteSet) { self.groups[self.groupByRoute[route, default: 0]] }
}

extension Route {
    var restrictsAccess: Bool {
        if case .respond(let response) = target, [401, 403].contains(response.status) { return true }
        if case .open? = self.authentication { return false }
        return self.authentication != nil
    }
}
