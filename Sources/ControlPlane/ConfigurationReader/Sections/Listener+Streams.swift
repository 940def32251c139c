// Parses listeners with `protocol: tcp`.

import ApusConfiguration

extension Listener {
    /// The maximum number of routes per listener.
    private static let maxTCPRoutes = 4_096

    /// Parses a listener with `protocol: tcp`; nil if it has no usable address.
    static func readTCPListener(named name: String, _ section: ConfigurationSection, pools: PoolNameResolver)
        -> Listener?
    {
        let routes = readTCPRoutes(section, pools: pools)
        let timeouts = Timeouts(section, for: .tcp)
        var tls = section.readOptional("tls") { TLS.read($0, routeHosts: routes.flatMap(\.sniPatterns)) }
        if tls?.hsts != nil {
            section.field("tls")?.reportError("'hsts' applies only to HTTP listeners; remove it")
        }
        tls?.isUsedByTCPListener = true
        let (socket, endpoint) = section.readSocketAndAddress(
            hintIfMissing: "the address to listen on, such as 0.0.0.0:5432"
        )
        guard socket != nil || endpoint != nil else { return nil }
        var listener = Listener(
            name: name,
            systemdSocketName: socket,
            address: endpoint,
            routes: [],
            limits: .defaults,
            timeouts: timeouts,
            tls: tls
        )
        listener.proxyProtocolSenders = section.field("accept_proxy")?.addressRanges() ?? []
        listener.readLimits(section, for: .tcp)
        listener.tcpRoutes = routes
        return listener
    }

    private static func readTCPRoutes(_ section: ConfigurationSection, pools: PoolNameResolver) -> [TCPListenerRoute] {
        if let pool = section.field("pool") {
            if section.field("routes") != nil {
                pool.reportError("'pool' and 'routes' are mutually exclusive; move the pool into a final route")
            }
            return pools.tcpPoolIndex(pool).map {
                [TCPListenerRoute(poolIndex: $0, source: RouteDefinitionLocation(pool))]
            } ?? []
        }
        guard let list = section.field("routes") else {
            section.field.reportError("must have either 'pool' or 'routes'")
            return []
        }
        return list.readRoutes(limit: maxTCPRoutes, matching: "connection") { TCPListenerRoute.read($0, pools: pools) }
    }
}

extension TCPListenerRoute {
    /// The maximum number of SNI names or ALPN protocols per route.
    private static let maxValuesPerCondition = 256

    /// Parses a TCP route, and returns whether it is a catch-all.
    static func read(_ field: ConfigurationValue, pools: PoolNameResolver) -> (route: Self, isCatchAll: Bool)? {
        guard let section = ConfigurationSection(field, RouteKeys.route, for: .tcp),
            let pool = section.requiredField("pool", hintIfMissing: "the route's target")
        else { return nil }
        var route = Self(poolIndex: pools.tcpPoolIndex(pool) ?? 0, source: RouteDefinitionLocation(field))
        guard let match = section.field("match") else { return (route, true) }
        guard let conditions = ConfigurationSection(match, RouteKeys.match, for: .tcp),
            case .mapping(let entries) = match.value
        else {
            return (route, false)
        }
        let names = conditions.field("sni")?.list(of: "names", limit: maxValuesPerCondition)
        let protocols = conditions.field("alpn")?.list(of: "protocols", limit: maxValuesPerCondition)
        route.sniPatterns = (names ?? []).compactMap(Route.Host.read)
        route.alpnProtocols = (protocols ?? []).compactMap(readALPNProtocol)
        route.clientUsesTLS = conditions.boolean("tls")
        route.clientAddress = conditions.readOptional("client", Route.Client.read)
        route.downPools = conditions.read("pools_down", default: [], pools.downPoolNames)
        return (route, entries.isEmpty)
    }

    /// Parses an ALPN protocol name of 1 to 255 bytes (RFC 7301 section 3.1).
    static func readALPNProtocol(_ field: ConfigurationValue) -> String? {
        let expected = "a protocol such as h2 or http/1.1"
        guard let text = field.text(expecting: expected) else { return nil }
        guard (1...255).contains(text.utf8.count), NameSyntax.isVisibleASCII(text) else {
            field.reportExpected(expected)
            return nil
        }
        return text
    }
}

extension [Pool] {
    /// Marks the pools that TCP listeners route to.
    mutating func markTCPPools(of listeners: [Listener]) {
        for route in listeners.flatMap({ $0.tcpRoutes ?? [] }) where indices.contains(route.poolIndex) {
            self[route.poolIndex].tls?.isUsedByTCPListener = true
            self[route.poolIndex].singleActive?.isUsedByTCPListener = true
        }
    }
}
