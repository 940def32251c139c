import ApusConfiguration

// Imports per-client concurrency limits.

extension NginxImporter {
    /// Translates `limit_conn`, if present, into a `client_limit` setting.
    ///
    /// `unit` is what the limit counts: `connections`, or `sessions` for UDP.
    func clientLimitSetting(in scope: NginxScope, limitUnit unit: String = "connections") -> Setting? {
        let zones = scope.definitions("limit_conn_zone")
        var found: Settings?
        let limits = scope.isOn("limit_conn_dry_run") ? [] : scope.allDirectives("limit_conn")
        for limit in limits where limit.arguments.count == 2 {
            if unit == "connections", scope.enclosingBlocks.joined().contains(where: { $0.name == "location" }) {
                reportRejectionStatus(setBy: "limit_conn_status", for: limit, in: scope)
            }
            let name = "zone=\(limit.firstArgument)"
            let zone = zones.last { zone in zone.arguments.contains { $0.split(separator: ":").first == name[...] } }
            guard let key = zone?.firstArgument.filter({ !"${}".contains($0) }) else {
                diagnostics.add(
                    .notImported,
                    limit.text,
                    at: limit.position,
                    "undefined limit_conn_zone; set client_limit"
                )
                continue
            }
            var settings = Settings()
            settings[unit] = .text(limit.arguments[1])
            switch NginxBuiltinVariables.conditionSubject(forVariable: key) {
            case .client: break
            case .header(let name) where unit == "connections": settings["key.header"] = .text(name)
            case .cookie(let name) where unit == "connections": settings["key.cookie"] = .text(name)
            default:
                let advice = "unsupported limit_conn_zone key: set max_connections or max_requests on the listener"
                diagnostics.add(.notImported, limit.text, at: limit.position, advice)
                continue
            }
            if found == nil {
                found = settings
            } else {
                diagnostics.add(
                    .notImported,
                    limit.text,
                    at: limit.position,
                    "Apus supports only one client_limit per route"
                )
            }
        }
        return found.map { .mapping($0) }
    }
}
