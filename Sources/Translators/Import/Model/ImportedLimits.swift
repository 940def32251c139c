import ConfigurationReader

/// Names limits after their nginx zone or HAProxy stick table, so that routes share the buckets that they shared before.
final class ImportedLimits {
    private var namesByIdentity: [[String]: String] = [:]
    private(set) var originsByName: [String: ImportedRoute.SourceDirective] = [:]

    /// Adds a name to a limit.
    ///
    /// Limits share a name if their counter, `variant` and settings are equal.
    func naming(_ limit: Settings, counter: String, variant: String = "", origin: ImportedRoute.SourceDirective)
        -> Settings
    {
        let identity: [String] = [counter, variant, YAMLWriter.renderInFlowStyle(.mapping(limit))]
        let name: String = namesByIdentity[identity] ?? NameSanitizer.uniqueName(counter) { originsByName[$0] != nil }
        namesByIdentity[identity] = name
        originsByName[name] = originsByName[name] ?? origin
        return Settings(entries: [.init(key: "name", value: .text(name))] + limit.entries)
    }
}

extension Settings {
    mutating func addRateLimit(_ limit: Setting) {
        if self["rate_limit"]?.elements.contains(limit) != true { append([limit], to: ["rate_limit"]) }
    }
}

extension ImportedConfig {
    /// Removes and reports what limits cannot have in Apus: a name for `client_limit`, and a fixed response as their route.
    mutating func finishLimits(_ diagnostics: ImportDiagnosticCollector) {
        let origins: [String: ImportedRoute.SourceDirective] = limits.originsByName
        var counters: Set<String> = []
        func removeCounterName(from settings: inout Settings) {
            guard let name = settings["client_limit.name"]?.text else { return }
            settings["client_limit.name"] = nil
            guard !counters.insert(name).inserted, let origin = origins[name] else { return }
            diagnostics.add(
                .unprotected,
                origin,
                "each route and listener counts its client_limit separately: lower the limits, or set one for the listener"
            )
        }
        for index in listeners.indices {
            removeCounterName(from: &listeners[index].settings)
            let common: [Setting] = listeners[index].settings["rate_limit"]?.elements ?? []
            for (number, var route) in listeners[index].routes.enumerated() {
                if !route.isProxied, route.actionSettings["files"] == nil {
                    for limit in route.settings["rate_limit"]?.elements ?? []
                    where !common.contains(limit) && !route.deniesRequests {
                        guard let origin = origins[limit.settings["name"]?.text ?? ""] else { continue }
                        diagnostics.add(
                            .unprotected,
                            origin,
                            "routes with a fixed response are not limited: set rate_limit for the listener"
                        )
                    }
                    (route.settings["rate_limit"], route.settings["client_limit"]) = (nil, nil)
                }
                removeCounterName(from: &route.settings)
                listeners[index].routes[number] = route
            }
        }
    }
}
