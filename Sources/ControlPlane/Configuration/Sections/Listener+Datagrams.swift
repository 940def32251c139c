// Parses listeners with `protocol: udp`.

extension Listener {
    /// The maximum number of routes, since each new client is matched against them linearly.
    private static let maxUDPRoutes = 256

    /// Parses a listener with `protocol: udp`; nil if it has no usable address.
    static func readUDPListener(named name: String, _ section: ConfigurationSection, pools: PoolNameResolver)
        -> Listener?
    {
        let none =
            ["limits", "tls", "http2", "http3", "upgrades", "traces", "max_connections", "max_requests", "rebalance"]
            + ["purge_from"] + downstreamProxyKeys
            + ResponseSettings.configurationKeys + AccessSettings.configurationKeys
        for key in none {
            section.field(key)?.reportError("is not supported with protocol: udp; remove it")
        }
        let sessions = section.read("sessions", default: .defaults, Sessions.read)
        let timeouts = section.read("timeouts", default: .defaults, Timeouts.readUDP)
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
        listener.readClientLimits(section, countKey: "sessions")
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
        var catchAll: String?
        return list.list(of: "routes", limit: maxUDPRoutes).compactMap { field in
            if let catchAll {
                field.reportError("never matches, because \(catchAll) matches every client; move that route to the end")
            }
            guard let route = ConfigurationSection(field, keys: ["match", "pool"]),
                let pool = route.requiredField("pool", hintIfMissing: "the route's target").flatMap({
                    readPoolIndex($0, pools: pools)
                })
            else { return nil }
            var match = Route.Match()
            if let conditions = route.field("match") {
                match.clientAddress = ConfigurationSection(conditions, keys: ["client"])?.readOptional(
                    "client",
                    Route.Client.read
                )
            }
            if route.field("match") == nil, catchAll == nil { catchAll = field.keyPath }
            return Route(match: match, pool: pool).withDefinitionLocation(of: field)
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
        if pool.stickySessions?.taggedName != nil { unsupported.append("sticky") }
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
    private static let sessionLimitRange = 1...1_000_000
    private static let responseCountRange = 0...100

    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, keys: ["limit", "responses"]) else { return nil }
        return Self(
            maxConcurrentSessions: section.read("limit", default: defaults.maxConcurrentSessions) {
                $0.integer(in: sessionLimitRange)
            },
            expectedResponsesPerDatagram: section.readOptional("responses") { $0.integer(in: responseCountRange) }
        )
    }

    /// Reports an error if a non-UDP listener sets `sessions`.
    static func rejectOnNonUDPListener(_ section: ConfigurationSection) {
        guard let field = section.field("sessions") else { return }
        _ = read(field)
        field.reportError("applies only to listeners with protocol: udp; remove it")
    }
}

extension Listener.Timeouts {
    /// Parses the timeouts of a UDP listener.
    fileprivate static func readUDP(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, keys: ["idle"]) else { return nil }
        var timeouts = defaults
        timeouts.idle = section.read("idle", default: timeouts.idle) { $0.duration(in: .validTimeouts) }
        return timeouts
    }
}
