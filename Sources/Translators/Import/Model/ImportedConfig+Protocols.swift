import ConfigurationReader

extension ImportedConfig {
    /// Removes the pool keys that have no effect because only TCP or UDP listeners use the pool.
    ///
    /// The source proxies ignore these settings too, or the importer has applied them to the listener.
    mutating func removeIneffectivePoolKeys() {
        var protocolsByPool: [String: Set<String>] = [:]
        for listener in listeners {
            let helpers: [String] = ([listener.settings] + listener.routes.map(\.settings)).flatMap { settings in
                ["mirror.pool", "forward_auth.pool"].compactMap { settings[$0]?.text }
            }
            for name in listener.routes.flatMap(\.poolNames) + helpers {
                protocolsByPool[name, default: []].insert(listener.kind.rawValue)
            }
        }
        var removedPaths: Set<String> = []
        for index in pools.indices {
            guard let used = protocolsByPool[pools[index].name], !used.contains("http") else { continue }
            for key in PoolKeys.all where used.isDisjoint(with: key.protocols.map(\.rawValue)) {
                let path: String = String(key.name.dropFirst("pools.".count))
                guard pools[index].settings[path] != nil else { continue }
                pools[index].settings[path] = nil
                removedPaths.insert(path)
            }
            // The remaining options mean nothing without a cookie or table.
            if pools[index].settings["sticky.table"] == nil { pools[index].settings["sticky"] = nil }
            guard let reasons = pools[index].settings["retries.on"]?.elements else { continue }
            let others: [Setting] = reasons.filter { $0.text.flatMap { Int($0) } == nil }
            guard others.count < reasons.count else { continue }
            pools[index].settings[others.isEmpty ? "retries" : "retries.on"] = others.isEmpty ? "off" : .list(others)
        }
        for path in removedPaths { forgetSourceProxyDefaultIfUnused(path) }
    }
}
