/// Puts the routes that a listener gets from outside of the file among its own.
///
/// The file's routes come first, but for a last one that takes every request, which keeps what nobody else wants. In between, the
/// more exact route comes first: an exact host before a pattern before none, then the longer path.
///
/// On an ``OpenedListener`` the order is that of Gateway API, and objects may share a host and path.
///
/// Routes of different exact hosts never match the same request, so each ``RouteBucket`` is put in order by itself.
struct AddedRoutes {
    /// Routes of a listener, the added ones included.
    static let limit = 65_536

    private let listener: String
    private let isOpened: Bool
    private let ordersCertificates: Bool
    /// The file's route for all requests that no other one takes; empty without one.
    private var last: [RouteGroup] = []
    /// What the file's routes take wholly, whatever else a request has.
    private var taken: Set<RouteClaim> = []
    private var buckets = [RouteBucket](repeating: RouteBucket(), count: RouteGroup.widerBucket + 1)
    /// Indices of the buckets that have changed.
    private var stale: Set<Int> = []
    /// By host, how many parts want a certificate for it.
    private var wanted = ShardedTable<Int>()
    /// The hosts whose entries there were changed since the last update, and whether they were wanted then.
    private var wantedBefore: [String: Bool] = [:]
    private var addedCount = 0
    /// How many routes may be added.
    private let room: Int

    /// `listener`: As the file has it, or as an ``OpenedListener`` begins.
    init(to listener: Listener, isOpened: Bool) {
        (self.listener, self.isOpened, room) = (listener.name, isOpened, Self.limit - listener.routes.count)
        ordersCertificates = listener.tls?.followsRoutes == true
        let first = listener.leadingRoutes
        if var route = listener.routes.dropFirst(first.count).first {
            // The others change its place, and differ from node to node.
            route.countedAs = "\(first.count)"
            last = [RouteGroup(bucket: RouteGroup.widerBucket, routes: [route])]
        }
        for route in first where route.match.hasOnlyPlace && route.schemeItLeadsTo == nil && !route.isNamedByMap {
            taken.formUnion(RouteClaim.all(of: route.match))
        }
    }

    /// As of the last ``update(poolIndex:)``; see ``Listener/added``.
    var groups: [RouteGroup] { addedCount == 0 ? [] : buckets.flatMap(\.groups) + last }

    // MARK: Parts

    func hasRoom(for part: ReadPart) -> Bool { addedCount + count(of: part) <= room }

    mutating func add(_ part: ReadPart) {
        addedCount += count(of: part)
        countWishes(of: part, by: 1)
        change(part) { $0.insert($1) }
    }

    /// Removes a part that was added.
    mutating func remove(_ part: ReadPart) {
        addedCount -= count(of: part)
        countWishes(of: part, by: -1)
        change(part) { $0.remove($1) }
    }

    /// A pool of a part that was added has another index.
    mutating func renumber(_ part: ReadPart) { change(part) { $0.outdate($1) } }

    /// Calls `body` for each host of each route that a part has for this listener.
    private mutating func change(_ read: ReadPart, _ body: (inout RouteBucket, RouteBucket.Entry) -> Void) {
        for (number, (name, route)) in read.content.routes.enumerated() where name == listener {
            for (host, claim) in RouteClaim.all(of: route.match, writtenPaths: read.part.writtenPaths).enumerated() {
                let entry = RouteBucket.Entry(
                    part: read,
                    claim: claim.hashValue,
                    rank: isOpened ? RouteRank(claim, opened: route.match, of: read.part) : RouteRank(claim),
                    route: Int32(number),
                    host: Int32(host)
                )
                let index = RouteGroup.bucket(of: claim.host)
                body(&buckets[index], entry)
                stale.insert(index)
            }
        }
    }

    private mutating func countWishes(of read: ReadPart, by step: Int) {
        for host in read.part.orderedHosts ?? [] where ordersCertificates {
            let count = wanted[host] ?? 0
            wantedBefore[host] = wantedBefore[host] ?? (count > 0)
            wanted[host] = count + step > 0 ? count + step : nil
        }
    }

    /// A route counts once for all its exact hosts, and once for each wildcard.
    private func count(of part: ReadPart) -> Int {
        part.content.routes.filter { $0.listener == listener }.reduce(0) { sum, added in
            let hosts = added.route.match.hosts
            let wildcards = hosts.count { RouteGroup.bucket(of: $0) == RouteGroup.widerBucket }
            return sum + wildcards + (hosts.isEmpty || wildcards < hosts.count ? 1 : 0)
        }
    }

    // MARK: Groups

    /// Makes the groups again whose parts have changed; returns whether these have other refusals, and other hosts for certificates.
    ///
    /// `poolIndex`: The index in the whole configuration, by a pool's name.
    mutating func update(poolIndex: (String) -> Int) -> (refusals: Bool, orderedHosts: Bool) {
        for (host, wasWanted) in wantedBefore where wasWanted != (wanted[host] != nil) {
            let index = RouteGroup.bucket(of: .exact(host))
            buckets[index].outdateAll()
            stale.insert(index)
        }
        var differ = (refusals: false, orderedHosts: false)
        for index in stale {
            var bucket = buckets[index]
            bucket.update { makeGroup(of: $0, in: index, owners: $1, poolIndex: poolIndex) }
            let (before, after) = (buckets[index].groups, bucket.groups)
            if before.flatMap(\.refusals) != after.flatMap(\.refusals) { differ.refusals = true }
            if before.flatMap(\.orderedHosts) != after.flatMap(\.orderedHosts) { differ.orderedHosts = true }
            buckets[index] = bucket
        }
        (stale, wantedBefore) = ([], [:])
        return differ
    }

    /// `owners`: See ``RouteBucket/update(_:)``.
    private func makeGroup(
        of entries: [RouteBucket.Entry],
        in bucket: Int,
        owners: [Int: ReadPart],
        poolIndex: (String) -> Int
    ) -> RouteGroup {
        var (routes, refusals, ordered) = ([Route](), [AgedFault](), [String: PartAge]())
        routes.reserveCapacity(entries.count)
        var rest = entries[...]
        while let first = rest.first {
            // A wide pattern must not come before other objects' narrow ones for the sake of another host of its route.
            let own = bucket == RouteGroup.widerBucket ? rest.prefix(1) : rest.prefix(while: first.hasSameRoute)
            rest = rest.dropFirst(own.count)
            let read = first.part
            var route = read.renumbered(read.content.routes[Int(first.route)].route, by: poolIndex)
            let claims = RouteClaim.all(of: route.match, writtenPaths: read.part.writtenPaths)
            var (free, reason) = ([Route.Host?](), String?.none)
            for entry in own {
                let claim = claims[Int(entry.host)]
                let other = refusal(of: claim, by: read, oldest: owners[entry.claim])
                if other == nil { free.append(claim.host) } else { reason = reason ?? other }
            }
            if let reason {
                refusals.append(
                    AgedFault(PartFault(origin: read.part.origin, path: "", message: reason), of: read.part)
                )
            }
            guard !free.isEmpty else { continue }
            if free.count < claims.count { route.match.hosts = free.compactMap(\.self) }
            routes.append(route)
            guard ordersCertificates else { continue }
            for case .exact(let host) in route.match.hosts where read.part.orderedHosts == nil || wanted[host] != nil {
                ordered[host] = min(read.part.age, ordered[host] ?? read.part.age)
            }
        }
        let hosts = ordered.map { RouteGroup.OrderedHost(age: $1, host: $0) }.sorted()
        return RouteGroup(bucket: bucket, routes: routes, refusals: refusals, orderedHosts: hosts)
    }

    /// Why a part does not get a host and path; nil where it does.
    private func refusal(of claim: RouteClaim, by part: ReadPart, oldest: ReadPart?) -> String? {
        guard !isOpened else { return nil }
        let owner = isTaken(claim) ? "the node's own configuration" : oldest === part ? nil : oldest?.part.origin
        return owner.map { "\(claim.text) belongs to \($0), which was there first; change one of them" }
    }

    /// Whether the file has a host and path; its route for a whole host has all paths, too.
    private func isTaken(_ claim: RouteClaim) -> Bool {
        guard !taken.isEmpty else { return false }
        let whole = RouteClaim(host: claim.host, expression: claim.expression, path: nil)
        return [claim, whole, RouteClaim(host: nil, path: claim.path)].contains(where: taken.contains)
    }
}

extension Route.Match {
    /// Whether it has no condition but on host and path.
    fileprivate var hasOnlyPlace: Bool { self == Self(hosts: hosts, path: path) }
}
