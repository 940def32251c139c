import ApusConfiguration
import ConfigurationReader

// If a `server` has no port, HAProxy uses the destination port of the client's connection.

extension ImportedConfig {
    /// Resolves HAProxy `server` ports that depend on the port the client connected to, creating one pool per listening port.
    mutating func resolveRelativeServerPorts() {
        for index in pools.indices where pools[index].hasRelativeServerPorts {
            let pool = pools[index]
            var names: [Int: String] = [:]
            for listener in listeners.indices {
                let port = listeners[listener].port ?? 80
                for route in listeners[listener].routes.indices
                where listeners[listener].routes[route].poolNames.contains(pool.name) {
                    if names[port] == nil {
                        let isFirst = names.isEmpty
                        var copy: Pool = pool
                        if !isFirst { copy.name = unusedPoolName("\(pool.name)-\(port)") }
                        copy.settings = pool.settingsResolvingRelativePorts(listenerPort: port)
                        names[port] = copy.name
                        pools[findOrAddPool(named: copy.name)] = copy
                    }
                    listeners[listener].routes[route].replacePool(named: pool.name, with: names[port] ?? pool.name)
                }
            }
            let first = names.first { $0.value == pool.name }?.key ?? 80
            pools[index].settings = pool.settingsResolvingRelativePorts(listenerPort: first)
        }
    }
}

extension ImportedConfig.Listener {
    /// The listening port, or nil for a Unix socket.
    fileprivate var port: Int? { address.lastIndex(of: ":").flatMap { Int(address[address.index(after: $0)...]) } }
}

extension ImportedConfig.Pool {
    fileprivate var hasRelativeServerPorts: Bool {
        Setting.mapping(settings).allStrings.contains { $0.contains(HAProxyServer.portOffsetMarker) }
    }

    /// Returns the pool's settings with each backend port offset, such as HAProxy's `+1`, added to the given listening port.
    fileprivate func settingsResolvingRelativePorts(listenerPort: Int) -> Settings {
        func resolvingPort(_ setting: Setting) -> Setting {
            switch setting {
            case .text(let text):
                guard let mark = text.firstRange(of: HAProxyServer.portOffsetMarker),
                    let offset = Int(text[mark.upperBound...])
                else { return setting }
                let (port, overflow) = listenerPort.addingReportingOverflow(offset)
                // Validation reports port 0.
                return .text("\(text[..<mark.lowerBound]):\(overflow ? 0 : min(max(port, 1), 65_535))")
            case .list(let elements): return .list(elements.map(resolvingPort))
            case .mapping(let settings):
                return .mapping(
                    Settings(entries: settings.entries.map { .init(key: $0.key, value: resolvingPort($0.value)) })
                )
            }
        }
        return resolvingPort(.mapping(settings)).settings
    }
}

extension ImportedRoute {
    fileprivate mutating func replacePool(named oldName: String, with newName: String) {
        if actionSettings["pool"]?.text == oldName { actionSettings["pool"] = .text(newName) }
        guard case .list(let shares)? = actionSettings["pools"] else { return }
        actionSettings["pools"] = .list(
            shares.map { share in
                var settings = share.settings
                if settings["pool"]?.text == oldName { settings["pool"] = .text(newName) }
                return .mapping(settings)
            }
        )
    }
}
