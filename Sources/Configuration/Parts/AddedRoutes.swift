/// Puts the routes that a listener gets from outside of the file among its own.
///
/// The file's routes come first, but for a last one that takes every request, which keeps what nobody else wants. In between, the
/// more exact route comes first: an exact host before a pattern before none, then the longer path.
///
/// On an ``OpenedListener`` the order is that of Gateway API, and objects may share a host and path.
struct AddedRoutes {
    /// A host and a path, which one object has alone.
    private struct Claim: Hashable {
        var host: Route.Host?
        /// An expression for hosts, which stands among the conditions on header fields; nil without one.
        var expression: String?
        /// nil for all paths.
        var path: Route.Path?

        /// How people write it.
        var text: String {
            let host =
                switch self.host {
                case .exact(let name): name
                case .wildcard(let suffix): "*.\(suffix)"
                case nil: expression.map { "every host like \(Shown.line($0))" } ?? "every host"
                }
            return switch path {
            case .exact(let path), .prefix(let path), .regex(let path): "\(host) with the path \(Shown.line(path))"
            case nil: host
            }
        }
    }

    /// How exactly a route says which requests it is for; the lowest comes first.
    private struct Rank: Comparable {
        /// 0 for an exact host, then patterns by their length, then expressions, then none.
        var host: Int
        /// The longer, the lower.
        var path: Int
        /// The more there are on method, header fields and parameters, the lower; 0 on the file's listeners.
        var conditions = 0
        /// In which order they came: older objects first, each with its routes in its own order.
        var number: Int

        static func < (one: Self, other: Self) -> Bool {
            (one.host, one.path, one.conditions, one.number) < (other.host, other.path, other.conditions, other.number)
        }
    }

    /// Routes of a listener, the added ones included.
    private static let limit = 65_536

    private let isOpened: Bool
    private let first: [Route]
    /// The file's route for all requests that no other one takes.
    private let last: Route?
    /// What the file's routes take wholly, whatever else a request has.
    private var taken: Set<Claim> = []
    /// By whom other hosts and paths are taken.
    private var owners: [Claim: String] = [:]
    private var added: [(rank: Rank, route: Route)] = []

    /// For an ``OpenedListener``.
    init() { (first, last, isOpened) = ([], nil, true) }

    /// `listener`: As the file has it.
    init(to listener: Listener) {
        isOpened = false
        let isRest = listener.routes.last?.takesTheRest == true
        last = isRest ? listener.routes.last : nil
        first = listener.routes.dropLast(isRest ? 1 : 0)
        for route in first where route.match.hasOnlyPlace && route.schemeItLeadsTo == nil && !route.isNamedByMap {
            taken.formUnion(Self.claims(of: route.match, path: route.match.path))
        }
    }

    var routes: [Route] {
        guard !added.isEmpty else { return first + [last].compactMap(\.self) }
        var rest = last
        // The others change its place, and differ from node to node.
        rest?.countedAs = "\(first.count)"
        var routes = first
        routes.reserveCapacity(first.count + added.count + 1)
        // Routes are large, so that their indices are sorted.
        for index in added.indices.sorted(by: { added[$0].rank < added[$1].rank }) { routes.append(added[index].route) }
        if let rest { routes.append(rest) }
        return routes
    }

    /// Adds a route of an object that is younger than those before it; gives why it, or a host of it, is left out.
    mutating func add(_ route: Route, of part: ConfigurationPart) -> String? {
        var (free, refusal) = ([Route.Host?](), String?.none)
        var path = route.match.path
        if case .regex(let expression) = path, let written = part.writtenPaths[expression] { path = .prefix(written) }
        let origin = part.origin
        for claim in Self.claims(of: route.match, path: path) {
            if isOpened {
                free.append(claim.host)
            } else if let owner = owner(of: claim), owner != origin {
                refusal = refusal ?? "\(claim.text) belongs to \(owner), which was there first; change one of them"
            } else {
                owners[claim] = origin
                free.append(claim.host)
            }
        }
        let exact = free.filter { if case .exact? = $0 { true } else { false } }
        // A pattern must not come before other objects' exact hosts for the sake of another host of its route.
        let groups = [exact].filter { !$0.isEmpty } + free.filter { !exact.contains($0) }.map { [$0] }
        guard first.count + added.count + groups.count < Self.limit else {
            return "is left out: a listener has at most \(Self.limit) routes"
        }
        for hosts in groups {
            var route = route
            route.match.hosts = hosts.compactMap(\.self)
            let host = Self.rank(hosts.first ?? nil, like: isOpened ? nil : route.match.hostExpression)
            var rank = Rank(host: host, path: Self.rank(path), number: added.count)
            if isOpened { Self.adjust(&rank, for: route.match, path: path, of: part) }
            added.append((rank, route))
        }
        return refusal
    }

    /// Puts whole paths before expressions before prefixes; then a method counts, then header fields, then parameters.
    ///
    /// The routes of the object that opens the listener come last for their hosts.
    private static func adjust(
        _ rank: inout Rank,
        for match: Route.Match,
        path: Route.Path?,
        of part: ConfigurationPart
    ) {
        switch path {
        case .exact: rank.path = .min
        case .regex: rank.path = .min + 1
        case .prefix, nil: if !part.openedListeners.isEmpty { rank.path = .max }
        }
        // A route has at most 64 conditions of each kind.
        rank.conditions = -((match.methods.isEmpty ? 0 : 1 << 16) + match.headers.count << 8 + match.query.count)
    }

    /// Whose a host and path is; a route of the file for a whole host has all its paths, too.
    private func owner(of claim: Claim) -> String? {
        let whole = Claim(host: claim.host, expression: claim.expression, path: nil)
        let wider = [claim, whole, Claim(host: nil, path: claim.path)]
        return wider.contains(where: taken.contains) ? "the node's own configuration" : owners[claim]
    }

    private static func claims(of match: Route.Match, path: Route.Path?) -> [Claim] {
        (match.hosts.isEmpty ? [nil] : match.hosts.map(Optional.some)).map { host in
            Claim(host: host, expression: match.hostExpression, path: path == .prefix("/") ? nil : path)
        }
    }

    private static func rank(_ host: Route.Host?, like expression: String?) -> Int {
        switch host {
        case .exact: 0
        // A domain has at most 253 bytes.
        case .wildcard(let suffix): 1_000 - suffix.utf8.count
        case nil: expression == nil ? 1_001 : 1_000
        }
    }

    private static func rank(_ path: Route.Path?) -> Int {
        switch path {
        // Of one length the exact one comes first.
        case .exact(let text): -2 * text.utf8.count - 1
        case nil, .prefix("/"): 0
        case .prefix(let text), .regex(let text): -2 * text.utf8.count
        }
    }
}

extension Route {
    /// Whether its target is looked up in a map, so that it may match nothing.
    fileprivate var isNamedByMap: Bool { if case .named = target { true } else { false } }

    /// Whether it takes every request that comes so far.
    fileprivate var takesTheRest: Bool { match == Match() && schemeItLeadsTo == nil && !isNamedByMap }
}

extension Route.Match {
    /// The expression that the host has to match; nil without one.
    fileprivate var hostExpression: String? {
        for field in headers where field.name == "host" {
            if case .regex(let expression) = field.value { return expression }
        }
        return nil
    }

    /// Whether it has no condition but on host and path.
    fileprivate var hasOnlyPlace: Bool { self == Self(hosts: hosts, path: path) }
}
