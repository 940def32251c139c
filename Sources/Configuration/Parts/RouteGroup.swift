/// Some of the routes that a listener gets from outside of the file, in their order.
///
/// Routes for one exact host are in one group, by a hash of that host, and a last group has those for wildcards and for every host. A
/// request is compared with two of the groups, and a change makes only the groups of its hosts again.
package final class RouteGroup: Equatable, Sendable {
    /// A host that a certificate is to be ordered for, and the age of the object that names it.
    struct OrderedHost: Equatable {
        var age: PartAge
        var host: Route.Host
    }

    /// How many groups there are for exact hosts; also the index of the last group.
    package static let hashedCount = 256
    static let empty = RouteGroup(routes: [], refusals: [], orderedHosts: [])

    package let routes: [Route]
    /// Why routes of objects, or hosts of these, are left out.
    let refusals: [AgedFault]
    /// Empty unless the listener orders certificates for the hosts of its routes.
    let orderedHosts: [OrderedHost]

    init(routes: [Route], refusals: [AgedFault], orderedHosts: [OrderedHost]) {
        (self.routes, self.refusals, self.orderedHosts) = (routes, refusals, orderedHosts)
    }

    package static func == (one: RouteGroup, other: RouteGroup) -> Bool { one === other || one.routes == other.routes }

    /// The index of the group for a host, however it is written; the same on all nodes, whose reports number routes alike.
    package static func index(ofHost name: UnsafeRawBufferPointer) -> Int {
        var hash: UInt32 = 0
        // The bit 0x20 makes letters lower case; a name may end with a dot.
        for byte in name where byte != UInt8(ascii: ".") { hash = (hash ^ UInt32(byte | 0x20)) &* 0x9E37_79B1 }
        return Int(hash >> 16) % hashedCount
    }

    /// `host`: Nil for every host.
    static func index(of host: Route.Host?) -> Int {
        guard case .exact(var name)? = host else { return hashedCount }
        return name.withUTF8 { index(ofHost: UnsafeRawBufferPointer($0)) }
    }
}

extension Listener {
    /// All its routes: the file's alone, or else those of them that come first and then the ``added`` groups.
    package var routeGroups: [[Route]] { added.isEmpty ? [routes] : [leadingRoutes] + added.map(\.routes) }

    /// The file's routes but for a last one that takes every request, which keeps what no added route wants.
    var leadingRoutes: [Route] { routes.last?.takesTheRest == true ? routes.dropLast() : routes }
}

extension Route {
    /// Whether its target is looked up in a map, so that it may match nothing.
    var isNamedByMap: Bool { if case .named = target { true } else { false } }

    /// Whether it takes every request that comes so far.
    fileprivate var takesTheRest: Bool { match == Match() && schemeItLeadsTo == nil && !isNamedByMap }
}
