/// Puts the routes that a listener gets from outside of the file among its own.
///
/// The file's routes come first, but for a last one that takes every request, which keeps what nobody else wants. In between, the
/// more exact route comes first: an exact host before a pattern before none, then the longer path.
///
/// On an ``OpenedListener`` the order is that of Gateway API, and objects may share a host and path.
///
/// Routes of different exact hosts never match the same request, so each ``RouteGroup`` is put in order by itself.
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

    /// What one group has while it is made.
    private struct Draft {
        let index: Int
        /// By whom hosts and paths are taken.
        var owners: [Claim: String] = [:]
        var routes: [(rank: Rank, route: Route)] = []
        var refusals: [AgedFault] = []
    }

    /// Routes of a listener, the added ones included.
    static let limit = 65_536

    private let listener: String
    private let isOpened: Bool
    private let ordersCertificates: Bool
    /// The file's route for all requests that no other one takes.
    private var last: Route?
    /// What the file's routes take wholly, whatever else a request has.
    private var taken: Set<Claim> = []
    /// By group, the parts that name any of its hosts, the oldest first.
    private var members = [[ReadPart]](repeating: [], count: RouteGroup.hashedCount + 1)
    /// Indices of the groups that have to be made again.
    private var stale: Set<Int> = [RouteGroup.hashedCount]
    private var made = [RouteGroup](repeating: .empty, count: RouteGroup.hashedCount + 1)
    private var addedCount = 0
    /// How many routes may be added.
    private let room: Int

    /// `listener`: As the file has it, or as an ``OpenedListener`` begins.
    init(to listener: Listener, isOpened: Bool) {
        (self.listener, self.isOpened, room) = (listener.name, isOpened, Self.limit - listener.routes.count)
        ordersCertificates = listener.tls?.followsRoutes == true
        let first = listener.leadingRoutes
        last = listener.routes.dropFirst(first.count).first
        // The others change its place, and differ from node to node.
        last?.countedAs = "\(first.count)"
        for route in first where route.match.hasOnlyPlace && route.schemeItLeadsTo == nil && !route.isNamedByMap {
            taken.formUnion(Self.claims(of: route.match, path: route.match.path))
        }
    }

    /// As of the last ``update(poolIndex:)``; see ``Listener/added``.
    var groups: [RouteGroup] { addedCount == 0 ? [] : made }

    // MARK: Parts

    func hasRoom(for part: ReadPart) -> Bool { addedCount + count(of: part) <= room }

    mutating func add(_ part: ReadPart) {
        addedCount += count(of: part)
        for index in groupIndices(of: part) {
            let older = members[index].lastIndex { $0.part.age < part.part.age }
            members[index].insert(part, at: older.map { $0 + 1 } ?? 0)
            stale.insert(index)
        }
    }

    mutating func remove(_ part: ReadPart) {
        addedCount -= count(of: part)
        for index in groupIndices(of: part) {
            members[index].removeAll { $0 === part }
            stale.insert(index)
        }
    }

    /// A pool of the part has another index.
    mutating func renumber(_ part: ReadPart) { stale.formUnion(groupIndices(of: part)) }

    private func routes(of part: ReadPart) -> [Route] {
        part.content.routes.filter { $0.listener == listener }.map(\.route)
    }

    /// A route counts once for all its exact hosts, and once for each wildcard.
    private func count(of part: ReadPart) -> Int {
        routes(of: part).reduce(0) { sum, route in
            let hosts = route.match.hosts
            let wildcards = hosts.count { RouteGroup.index(of: $0) == RouteGroup.hashedCount }
            return sum + wildcards + (hosts.isEmpty || wildcards < hosts.count ? 1 : 0)
        }
    }

    private func groupIndices(of part: ReadPart) -> Set<Int> {
        let routed = routes(of: part).flatMap { Self.claims(of: $0.match, path: nil).map(\.host) }
        let ordered: [Route.Host?] = ordersCertificates ? (part.part.orderedHosts ?? []).map { .exact($0) } : []
        return Set((routed + ordered).map(RouteGroup.index(of:)))
    }

    // MARK: Groups

    /// Makes the groups again whose parts have changed; returns whether these have other refusals, and other hosts for certificates.
    ///
    /// `poolIndex`: The index in the whole configuration, by a pool's name.
    mutating func update(poolIndex: (String) -> Int) -> (refusals: Bool, orderedHosts: Bool) {
        var differ = (refusals: false, orderedHosts: false)
        for index in stale {
            let group = makeGroup(index, poolIndex: poolIndex)
            if group.refusals != made[index].refusals { differ.refusals = true }
            if group.orderedHosts != made[index].orderedHosts { differ.orderedHosts = true }
            made[index] = group
        }
        stale = []
        return differ
    }

    private func makeGroup(_ index: Int, poolIndex: (String) -> Int) -> RouteGroup {
        var draft = Draft(index: index)
        var ordered: [RouteGroup.OrderedHost] = []
        let wanted = Set(members[index].flatMap { $0.part.orderedHosts ?? [] }.map(Route.Host.exact))
        for member in members[index] {
            let (part, first) = (member.part, draft.routes.count)
            for route in routes(of: member) { add(member.renumbered(route, by: poolIndex), of: part, to: &draft) }
            guard ordersCertificates else { continue }
            for host in draft.routes[first...].flatMap(\.route.match.hosts)
            where part.orderedHosts == nil || wanted.contains(host) {
                ordered.append(RouteGroup.OrderedHost(age: part.age, host: host))
            }
        }
        // Routes are large, so that their indices are sorted.
        var routes = draft.routes.indices.sorted { draft.routes[$0].rank < draft.routes[$1].rank }
            .map { draft.routes[$0].route }
        if let last, index == RouteGroup.hashedCount { routes.append(last) }
        return RouteGroup(routes: routes, refusals: draft.refusals, orderedHosts: ordered)
    }

    /// Adds a route, for its hosts of that group, of an object that is younger than those before it.
    private func add(_ route: Route, of part: ConfigurationPart, to draft: inout Draft) {
        var (free, refusal) = ([Route.Host?](), String?.none)
        var path = route.match.path
        if case .regex(let expression) = path, let written = part.writtenPaths[expression] { path = .prefix(written) }
        for claim in Self.claims(of: route.match, path: path) where RouteGroup.index(of: claim.host) == draft.index {
            if isOpened {
                free.append(claim.host)
            } else if let owner = isTaken(claim) ? "the node's own configuration" : draft.owners[claim],
                owner != part.origin
            {
                refusal = refusal ?? "\(claim.text) belongs to \(owner), which was there first; change one of them"
            } else {
                draft.owners[claim] = part.origin
                free.append(claim.host)
            }
        }
        if let refusal {
            draft.refusals.append(AgedFault(PartFault(origin: part.origin, path: "", message: refusal), of: part))
        }
        // A wide pattern must not come before other objects' narrow ones for the sake of another host of its route.
        for hosts in draft.index == RouteGroup.hashedCount ? free.map({ [$0] }) : [free] where !hosts.isEmpty {
            var route = route
            route.match.hosts = hosts.compactMap(\.self)
            let host = Self.rank(hosts[0], like: isOpened ? nil : route.match.hostExpression)
            var rank = Rank(host: host, path: Self.rank(path), number: draft.routes.count)
            if isOpened { Self.adjust(&rank, for: route.match, path: path, of: part) }
            draft.routes.append((rank, route))
        }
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

    /// Whether the file has a host and path; its route for a whole host has all paths, too.
    private func isTaken(_ claim: Claim) -> Bool {
        let whole = Claim(host: claim.host, expression: claim.expression, path: nil)
        return [claim, whole, Claim(host: nil, path: claim.path)].contains(where: taken.contains)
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
