import ConfigurationReader

// HAProxy's `dst_port` is the listening port, whereas `${port}` is the port that the client requested.

extension ImportedConfig.Listener {
    /// Replaces `${port}`, the translation of HAProxy's `dst_port`, with the listening port in all routes.
    ///
    /// `${port}` is the port that the client requested. It is kept for listeners on port 80 or 443, where the two
    /// normally agree.
    mutating func substituteListenPort(_ port: Int?) {
        for index in routes.indices {
            let path = ["request_headers", "set", "X-Forwarded-Port"]
            guard let port, ![80, 443].contains(port) else {
                // Apus sets X-Forwarded-Port automatically.
                if routes[index].settings[path] == "${port}" { routes[index].settings[path] = nil }
                continue
            }
            routes[index].settings = Setting.mapping(routes[index].settings).substitutingPort(port).settings
            routes[index].actionSettings = Setting.mapping(routes[index].actionSettings).substitutingPort(port).settings
        }
    }
}

extension Setting {
    fileprivate func substitutingPort(_ port: Int) -> Setting {
        switch self {
        case .text(let text): .text(text.replacing("${port}", with: "\(port)"))
        case .list(let elements): .list(elements.map { $0.substitutingPort(port) })
        case .mapping(let settings):
            .mapping(
                Settings(entries: settings.entries.map { .init(key: $0.key, value: $0.value.substitutingPort(port)) })
            )
        }
    }
}
