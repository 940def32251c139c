import ApusConfiguration

// HAProxy's `dst_port` is the listening port, whereas `${port}` is the port that the client requested.

extension ImportedConfig.Listener {
    /// Replaces `${port}` in templates with the listening port, unless that is 80 or 443.
    mutating func substituteListenPort(_ port: Int?) {
        for index in routes.indices {
            let path = ["request_headers", "set", "X-Forwarded-Port"]
            guard let port, ![80, 443].contains(port) else {
                // Apus sets this header automatically.
                if routes[index].settings[path] == "${port}" { routes[index].settings[path] = nil }
                continue
            }
            routes[index].settings = Setting.mapping(routes[index].settings).substitutingPort(port).settings
            routes[index].target = Setting.mapping(routes[index].target).substitutingPort(port).settings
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
