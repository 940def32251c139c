import ApusConfiguration

// If a `server` has no port, HAProxy uses the destination port of the client's connection.

extension ImportedConfig {
    /// Resolves relative server ports, creating one pool per listening port.
    mutating func resolvePorts() {
        for index in pools.indices where pools[index].usesListenPort {
            let pool = pools[index]
            var names: [Int: String] = [:]
            for listener in listeners.indices {
                let port = listeners[listener].port ?? 80
                for route in listeners[listener].routes.indices
                where listeners[listener].routes[route].pools.contains(pool.name) {
                    if names[port] == nil {
                        let isFirst = names.isEmpty
                        let name =
                            isFirst
                            ? pool.name : NameSanitizer.uniqueName("\(pool.name)-\(port)", taken: pools.map(\.name))
                        names[port] = name
                        if !isFirst {
                            pools.append(
                                Pool(name: name, settings: pool.settingsResolvingPorts(port), comments: pool.comments)
                            )
                        }
                    }
                    listeners[listener].routes[route].replacePool(pool.name, names[port] ?? pool.name)
                }
            }
            let first = names.first { $0.value == pool.name }?.key ?? 80
            pools[index].settings = pool.settingsResolvingPorts(first)
        }
    }
}

extension ImportedConfig.Listener {
    /// The listening port, or nil for a Unix socket.
    fileprivate var port: Int? { address.lastIndex(of: ":").flatMap { Int(address[address.index(after: $0)...]) } }
}

extension ImportedConfig.Pool {
    fileprivate var usesListenPort: Bool {
        Setting.mapping(settings).allStrings.contains { $0.contains(HAProxyServer.portOffsetMarker) }
    }

    /// The settings with relative ports resolved against `port`.
    fileprivate func settingsResolvingPorts(_ port: Int) -> Settings {
        func resolvingPort(_ setting: Setting) -> Setting {
            switch setting {
            case .text(let text):
                guard let mark = text.firstRange(of: HAProxyServer.portOffsetMarker),
                    let offset = Int(text[mark.upperBound...])
                else { return setting }
                return .text("\(text[..<mark.lowerBound]):\(min(max(port + offset, 1), 65_535))")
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
    fileprivate mutating func replacePool(_ old: String, _ new: String) {
        if target["pool"]?.text == old { target["pool"] = .text(new) }
        guard case .list(let shares)? = target["pools"] else { return }
        target["pools"] = .list(
            shares.map { share in
                var settings = share.settings
                if settings["pool"]?.text == old { settings["pool"] = .text(new) }
                return .mapping(settings)
            }
        )
    }
}
