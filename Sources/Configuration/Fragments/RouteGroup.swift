/// A sorted subset of a listener's dynamic routes.
///
/// Routes for exact hosts are bucketed by host hash, and a final bucket holds wildcard and any-host routes, so a
/// request searches two buckets. A bucket is one group unless it has hundreds of routes, and a change rebuilds only the
/// affected groups.
package final class RouteGroup: Equatable, Sendable {
    /// A host that needs an ACME certificate, with the age of the oldest object that uses it.
    struct ACMEHost: Comparable {
        var age: FragmentAge
        var host: String

        static func < (one: Self, other: Self) -> Bool { (one.age, one.host) < (other.age, other.host) }
    }

    /// The index of the last bucket, which equals the number of exact-host buckets.
    package static let wildcardBucket = 256

    package let bucket: Int
    package let routes: [Route]
    /// The errors of rejected routes and hosts.
    let rejections: [SortableFragmentError]
    /// Empty unless the listener orders certificates for the hosts of its routes.
    let acmeHosts: [ACMEHost]

    init(bucket: Int, routes: [Route], rejections: [SortableFragmentError] = [], acmeHosts: [ACMEHost] = []) {
        (self.bucket, self.routes, self.rejections, self.acmeHosts) = (bucket, routes, rejections, acmeHosts)
    }

    package static func == (one: RouteGroup, other: RouteGroup) -> Bool { one === other || one.routes == other.routes }

    /// The bucket index for a host, ignoring case; deterministic, so that all nodes number routes alike.
    package static func bucket(ofHost name: UnsafeRawBufferPointer) -> Int {
        var hash: UInt32 = 0
        // The bit 0x20 makes letters lower case; a name may end with a dot.
        for byte in name where byte != UInt8(ascii: ".") { hash = (hash ^ UInt32(byte | 0x20)) &* 0x9E37_79B1 }
        return Int(hash >> 16) % wildcardBucket
    }

    /// Returns the bucket index for a route's host; nil means that the route matches any host.
    static func bucket(of host: Route.Host?) -> Int {
        guard case .exact(var name)? = host else { return wildcardBucket }
        return name.withUTF8 { bucket(ofHost: UnsafeRawBufferPointer($0)) }
    }
}

extension Listener {
    /// All routes, in matching order.
    package var routeGroups: [[Route]] { [routesBeforeDynamicRoutes] + dynamicRoutes.map(\.routes) }

    /// The static routes that precede the ``dynamicRoutes``; all static routes if there are no dynamic ones.
    package var routesBeforeDynamicRoutes: [Route] { dynamicRoutes.isEmpty ? routes : routesWithoutCatchAll }

    /// The static routes except for a final catch-all, which goes after the dynamic routes.
    var routesWithoutCatchAll: [Route] { routes.last?.isCatchAll == true ? routes.dropLast() : routes }
}

extension Route {
    /// Whether the route's pool is looked up in a map, so that the route may not match.
    var selectsPoolFromMap: Bool { if case .named = target { true } else { false } }

    /// Whether the route matches every request that reaches it.
    fileprivate var isCatchAll: Bool { match == Match() && schemeOnlyRedirect == nil && !selectsPoolFromMap }
}
