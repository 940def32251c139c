import ApusConfiguration

/// Warns about the keys of a pool that none of the listeners which use it supports.
enum IneffectivePoolKeyChecker {
    private static let remedies: [String: String] = [
        "pools.timeouts.idle": "set timeouts.idle on the listener instead",
        "pools.sticky.cookie": stickyRemedy, "pools.sticky.app_cookie": stickyRemedy,
        "pools.sticky.app_header": stickyRemedy, "pools.hash_key": "remove it, since the client address is hashed",
    ]
    private static let stickyRemedy: String = "use sticky.table to keep a client address on one backend"

    static func check(_ field: ConfigurationValue?, pools: [Pool], listeners: [Listener]) {
        var protocolsByPool: [Int: Set<ListenerProtocol>] = [:]
        for listener in listeners {
            let kind: ListenerProtocol =
                listener.tcpRoutes != nil ? .tcp : listener.udpSessionLimits != nil ? .udp : .http
            // A map can select any pool.
            let usesMap: Bool = listener.routes.contains { if case .named = $0.target { true } else { false } }
            let indices: [Int] =
                usesMap
                ? Array(pools.indices)
                : listener.tcpRoutes?.map(\.poolIndex) ?? listener.routes.flatMap(\.usedPoolIndices)
            for index in indices { protocolsByPool[index, default: []].insert(kind) }
        }
        for (index, pool) in pools.enumerated() {
            guard let protocols = protocolsByPool[index], !protocols.contains(.http),
                let entry = field?.entry(pool.name)?.replacing(schemaPath: "pools")
            else { continue }
            check(entry, PoolKeys.pool, for: protocols)
            guard protocols.contains(.tcp), let reasons = entry.entry("retries")?.entry("on"),
                pool.retries?.retriableStatuses.isEmpty == false
            else { continue }
            warn("statuses have", at: reasons, for: protocols, remedy: "list only connect_failure and reset")
        }
    }

    private static func check(
        _ section: ConfigurationValue,
        _ keys: [ConfigurationKey],
        for protocols: Set<ListenerProtocol>
    ) {
        for key in keys {
            guard let field = section.entry(key.name) else { continue }
            if !key.protocols.isDisjoint(with: protocols) {
                for case .section(let keys) in key.type.alternatives { check(field, keys, for: protocols) }
            } else if !field.isKeyword("client_ip") {
                // `hash_key: client_ip` says what TCP and UDP do anyway.
                warn("has", at: field, for: protocols, remedy: remedies[field.schemaPath] ?? "remove it")
            }
        }
    }

    private static func warn(
        _ subject: String,
        at field: ConfigurationValue,
        for protocols: Set<ListenerProtocol>,
        remedy: String
    ) {
        let names: String = protocols.map { $0.rawValue.uppercased() }.sorted().joined(separator: " and ")
        field.report.warnUnlessErrors(
            "\(subject) no effect, because only \(names) listeners use this pool; \(remedy)",
            path: field.keyPath,
            at: field.location
        )
    }
}

extension Route {
    /// The pools that the route names, also for mirroring, for authentication or with a weight of 0.
    fileprivate var usedPoolIndices: [Int] {
        var indices: [Int] = targetPoolIndices
        if case .split(let shares, _) = target { indices = shares.compactMap(\.poolIndex) }
        if let mirror = self.mirror { indices.append(mirror.poolIndex) }
        if case .forwardAuth(let service) = self.authentication { indices.append(service.poolIndex) }
        return indices
    }
}
