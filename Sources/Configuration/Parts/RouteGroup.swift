/// Some of the routes that a listener gets from outside of the file, in their order.
///
/// Routes for one exact host are in one bucket, by a hash of that host, and a last bucket has those for wildcards and for every host. A
/// request is compared with the groups of two buckets. A bucket is one group unless it has hundreds of routes, and a change makes only
/// the groups of its routes again.
package final class RouteGroup: Equatable, Sendable {
    /// A host that a certificate is to be ordered for, and the age of the oldest object that names it.
    struct OrderedHost: Comparable {
        var age: PartAge
        var host: String

        static func < (one: Self, other: Self) -> Bool { (one.age, one.host) < (other.age, other.host) }
    }

    /// The index of the last bucket; also how many there are for exact hosts.
    package static let widerBucket = 256

    package let bucket: Int
    package let routes: [Route]
    /// Why routes of objects, or hosts of these, are left out.
    let refusals: [AgedFault]
    /// Empty unless the listener orders certificates for the hosts of its routes.
    let orderedHosts: [OrderedHost]

    init(bucket: Int, routes: [Route], refusals: [AgedFault] = [], orderedHosts: [OrderedHost] = []) {
        (self.bucket, self.routes, self.refusals, self.orderedHosts) = (bucket, routes, refusals, orderedHosts)
    }

    package static func == (one: RouteGroup, other: RouteGroup) -> Bool { one === other || one.routes == other.routes }

    /// The index of the bucket for a host, however it is written; the same on all nodes, whose reports number routes alike.
    package static func bucket(ofHost name: UnsafeRawBufferPointer) -> Int {
        var hash: UInt32 = 0
        // The bit 0x20 makes letters lower case; a name may end with a dot.
        for byte in name where byte != UInt8(ascii: ".") { hash = (hash ^ UInt32(byte | 0x20)) &* 0x9E37_79B1 }
        return Int(hash >> 16) % widerBucket
    }

    /// `host`: Nil for every host.
    static func bucket(of host: Route.Host?) -> Int {
        guard case .exact(var name)? = host else { return widerBucket }
        return name.withUTF8 { bucket(ofHost: UnsafeRawBufferPointer($0)) }
    }
}

extension Listener {
    /// All its routes, in their order.
    package var routeGroups: [[Route]] { [leadingGroup] + added.map(\.routes) }

    /// The file's routes that come before the ``added`` ones; all of them without these.
    package var leadingGroup: [Route] { added.isEmpty ? routes : leadingRoutes }

    /// The file's routes but for a last one that takes every request, which keeps what no added route wants.
    var leadingRoutes: [Route] { routes.last?.takesTheRest == true ? routes.dropLast() : routes }
}

extension Route {
    /// Whether its target is looked up in a map, so that it may match nothing.
    var isNamedByMap: Bool { if case .named = target { true } else { false } }

    /// Whether it takes every request that comes so far.
    fileprivate var takesTheRest: Bool { match == Match() && schemeItLeadsTo == nil && !isNamedByMap }
}
