// Parses listeners with `protocol: udp`.

import ApusConfiguration
import Base

extension Listener {
    /// The maximum number of routes, since each new client is matched against them linearly.
    private static let maxUDPRoutes = 256

    /// Parses a listener with `protocol: udp`; nil if it has no usable address.
    static func readUDPListener(
        named name: String,
        _ section: ConfigurationSection,
        sessions: Sessions,
        pools: PoolNameResolver
    ) -> Listener? {
        let timeouts = Timeouts(section, for: .udp)
        let routes = readUDPRoutes(section, pools: pools)
        let (socket, endpoint) = section.readSocketAndAddress(
            hintIfMissing: "the address to listen on, such as 0.0.0.0:5353"
        )
        if case .unix = endpoint {
            section.field("address")?.reportExpected(
                "an IP address with a port",
                remedy: "a UDP listener cannot use a Unix socket"
            )
        }
        if socket != nil, sessions.expectedResponsesPerDatagram == nil {
            section.field("socket")?.reportError(
                "is shared by all instances, which would each get some of a client's datagrams; "
                    + "set sessions.responses if datagrams are independent, or use 'address' without 'socket'"
            )
        }
        guard socket != nil || endpoint != nil else { return nil }
        var listener = Listener(
            name: name,
            systemdSocketName: socket,
            address: endpoint,
            routes: routes,
            limits: .defaults,
            timeouts: timeouts,
            tls: nil
        )
        listener.udpSessionLimits = sessions
        listener.readLimits(section, for: .udp)
        return listener
    }

    /// Parses routes, which can match only the client address; `pool` is a catch-all route.
    private static func readUDPRoutes(_ section: ConfigurationSection, pools: PoolNameResolver) -> [Route] {
        guard let list = section.field("routes") else {
            let pool = section.requiredField("pool", hintIfMissing: "name the target pool, or set 'routes'")
            guard let pool, let index = readPoolIndex(pool, pools: pools) else { return [] }
            return [Route(catchAllTo: index).withDefinitionLocation(of: pool)]
        }
        section.field("pool")?.reportError(
            "'pool' and 'routes' are mutually exclusive; move the pool into a final route"
        )
        return list.readRoutes(limit: maxUDPRoutes, matching: "client") { field -> (route: Route, isCatchAll: Bool)? in
            guard let route = ConfigurationSection(field, RouteKeys.route, for: .udp),
                let pool = route.requiredField("pool", hintIfMissing: "the route's target").flatMap({
                    readPoolIndex($0, pools: pools)
                })
            else { return nil }
            var match = Route.Match()
            let conditions = route.field("match").flatMap { ConfigurationSection($0, RouteKeys.match, for: .udp) }
            match.clientAddress = conditions?.readOptional("client", Route.Client.read)
            return (Route(match: match, pool: pool).withDefinitionLocation(of: field), route.field("match") == nil)
        }
    }

    /// Returns the index of the named pool, and reports settings that UDP does not support.
    private static func readPoolIndex(_ field: ConfigurationValue, pools: PoolNameResolver) -> Int? {
        guard let index = pools.poolIndex(field) else { return nil }
        guard pools.pools.indices.contains(index) else { return index }
        let pool = pools.pools[index]
        var unsupported: [String] = []
        if pool.tls != nil { unsupported.append("tls") }
        if pool.proxyProtocolVersion != nil { unsupported.append("send_proxy") }
        pools.requireAddressKey(ofPool: index, at: field)
        switch pool.stickySessions?.kind {
        case .cookie: unsupported.append("sticky.cookie")
        case .appCookie: unsupported.append("sticky.app_cookie")
        case .appHeader: unsupported.append("sticky.app_header")
        case .table, nil: break
        }
        if pool.isHTTP2 { unsupported.append("protocol: h2") }
        if !unsupported.isEmpty {
            let keys = unsupported.joined(separator: " and ")
            field.reportError("\(field.value.displayText) has \(keys), which UDP does not support; use another pool")
        }
        if pool.backends.contains(where: { if case .unix = $0.address { true } else { false } }) {
            field.reportError(
                "\(field.value.displayText) has a backend on a Unix socket, which datagrams cannot reach; use another pool"
            )
        }
        return index
    }
}

extension Listener.Sessions {
    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, ListenerKeys.sessions) else { return nil }
        return Self(
            maxConcurrentSessions: section.integer("limit") ?? defaults.maxConcurrentSessions,
            expectedResponsesPerDatagram: section.integer("responses")
        )
    }
}
