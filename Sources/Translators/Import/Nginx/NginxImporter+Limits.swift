import ApusConfiguration
import ConfigurationReader

// Imports rate limits and per-client concurrency limits.
extension NginxImporter {
    /// The longest `max_delay`, in seconds.
    private static let maxDelay: Int = Int(RateLimit.delayRange.upperBound.components.seconds)

    /// Translates each `limit_req` into an entry of `rate_limit`.
    func rateLimitSetting(in scope: NginxScope) -> Setting? {
        var settings: Settings = Settings()
        for limit in scope.allDirectives("limit_req") where !scope.isOn("limit_req_dry_run") {
            reportRejectionStatus(setBy: "limit_req_status", for: limit, in: scope)
            if let rate = rateLimit(limit, in: scope) { settings.addRateLimit(.mapping(rate)) }
        }
        return settings["rate_limit"]
    }

    private func rateLimit(_ limit: NginxDirective, in scope: NginxScope) -> Settings? {
        guard let zone = scope.zone("limit_req_zone", named: limit.zoneName),
            let rate = zone.option("rate"), let requests = Int(rate.prefix(while: \.isNumber)), requests > 0
        else {
            diagnostics.add(.unprotected, limit.origin, "undefined limit_req_zone; set rate_limit")
            return nil
        }
        var settings: Settings = Settings()
        settings["requests"] = .text("\(requests)")
        if rate.hasSuffix("m") { settings["per"] = "1m" }
        // A key such as `$server_name` is constant within a server, and gets one bucket for each value.
        let text: String =
            scope.peek("server_name").isEmpty
            ? zone.firstArgument.replacing("$server_name", with: "") : zone.firstArgument
        let constant: String? = NginxVariableTranslator(scope: scope).translateVariables(in: text).flatMap {
            $0.contains("${") ? nil : $0
        }
        if constant == "" { return nil }
        if constant == nil { settings["key"] = limitKey(text, of: zone, in: scope) }
        settings = importedConfig.limits.naming(
            settings,
            counter: zone.zoneName,
            variant: constant ?? "",
            origin: limit.origin
        )
        let burst: Int = Int(Int32(clamping: limit.option("burst").flatMap(Int.init) ?? 0))
        settings["burst"] = .text("\(burst + 1)")
        let undelayed: Int = limit.arguments.contains("nodelay") ? burst : limit.option("delay").flatMap(Int.init) ?? 0
        guard undelayed < burst else { return settings }
        guard undelayed == 0 else {
            reportBehaviorDifference(
                limit,
                "Apus forwards the whole burst at once: set max_delay to delay all of it",
                losesProtection: true
            )
            return settings
        }
        let seconds: Int = (burst * (rate.hasSuffix("m") ? 60 : 1) - 1) / requests + 1
        if seconds > Self.maxDelay {
            reportBehaviorDifference(limit, "requests that would wait for over a minute get 429")
        }
        settings["max_delay"] = .text(UnitConverter.formattedDuration(min(seconds, Self.maxDelay)))
        return settings
    }

    private func limitKey(_ text: String, of zone: NginxDirective, in scope: NginxScope) -> Setting {
        switch scope.subject(ofKey: text) {
        case .client: return "client_ip"
        case .path: return "path"
        case .header(let name): return ["header": .text(name)]
        case .cookie(let name): return ["cookie": .text(name)]
        default:
            if let key = NginxVariableTranslator(scope: scope).hashKeyTemplate(text) { return .text(key) }
            diagnostics.add(.unprotected, zone.origin, "unsupported rate limit key: Apus uses the client IP")
            return "client_ip"
        }
    }

    /// Gives a fallback's routes the limits of the location that leads to it, since nginx applies only the first that it meets.
    func applyingLimits(of scope: NginxScope, to steps: [RoutingTreeNode]) -> [RoutingTreeNode] {
        let (rate, clients): (Setting?, Setting?) = (rateLimitSetting(in: scope), clientLimitSetting(in: scope))
        return steps.map {
            $0.changingRoutes { route in
                guard route.isProxied else { return }
                // A limit with an empty key does not count as met, so the fallback's limits may apply too.
                let mayBeSkipped: Bool =
                    rate?.elements.allSatisfy { ![nil, "client_ip", "path"].contains($0.settings["key"]) } ?? true
                let names: [Setting?] = rate?.elements.map { $0.settings["name"] } ?? []
                let own: [Setting] = mayBeSkipped ? route.settings["rate_limit"]?.elements ?? [] : []
                route.settings["rate_limit"] = rate
                for limit in own where !names.contains(limit.settings["name"]) { route.settings.addRateLimit(limit) }
                route.settings["client_limit"] = clients ?? route.settings["client_limit"]
            }
        }
    }

    /// Lowers the body limits of an internal redirect's routes to that of `scope`, since nginx checks both.
    func applyingBodyLimit(of scope: NginxScope, to steps: [RoutingTreeNode]) -> [RoutingTreeNode] {
        guard let limit = scope.bodyLimit else { return steps }
        return steps.map {
            $0.changingRoutes { route in
                if route.isProxied, limit.bytes < route.settings["limits.body_size"]?.bytes ?? .max {
                    route.settings["limits.body_size"] = limit
                }
            }
        }
    }

    /// Gives a named location's routes the body limit of `scope`, which is the only one that checks `Content-Length`.
    ///
    /// A lower limit in the named location itself is kept.
    func applyingBodyLimit(of scope: NginxScope, to steps: [RoutingTreeNode], ofNamed location: NginxLocation)
        -> [RoutingTreeNode]
    {
        let named: NginxScope = scope.serverScope.entering(location)
        guard let first = scope.bodyLimit, let second = named.bodyLimit, first != second,
            let directive = scope.peek("client_max_body_size").last ?? named.peek("client_max_body_size").last
        else { return steps }
        let hasOwn: Bool = location.directive.block?.contains { $0.name == "client_max_body_size" } == true
        let limit: Setting = hasOwn && second.bytes < first.bytes ? second : first
        reportBehaviorDifference(
            directive,
            "all bodies for \(location.pathPattern) are limited to \(limit.text ?? ""), whereas nginx applies "
                + "\(first.text ?? "") to those with Content-Length and \(second.text ?? "") to others"
        )
        return steps.map {
            $0.changingRoutes { route in
                if route.isProxied, route.settings["limits.body_size"] == second {
                    route.settings["limits.body_size"] = limit
                }
            }
        }
    }

    /// Warns if an nginx limit rejects requests with a status other than 429.
    private func reportRejectionStatus(setBy name: String, for limit: NginxDirective, in scope: NginxScope) {
        let status: String = scope.lastDirective(name)?.firstArgument ?? "503"
        if status != "429" {
            reportBehaviorDifference(limit, "in Apus, requests over the limit get 429, not \(status)")
        }
    }

    /// Translates `limit_conn`, if present, into a `client_limit` setting.
    ///
    /// `unit` is what the limit counts: `connections`, or `sessions` for UDP.
    func clientLimitSetting(in scope: NginxScope, limitUnit unit: String = "connections") -> Setting? {
        var found: Settings?
        for limit in scope.allDirectives("limit_conn")
        where limit.arguments.count == 2 && !scope.isOn("limit_conn_dry_run") {
            if unit == "connections", !scope.peek("location").isEmpty {
                reportRejectionStatus(setBy: "limit_conn_status", for: limit, in: scope)
            }
            let zone = scope.zone("limit_conn_zone", named: limit.firstArgument)
            guard let key = zone?.firstArgument.filter({ !"${}".contains($0) }) else {
                diagnostics.add(
                    .unprotected,
                    limit.text,
                    at: limit.position,
                    "undefined limit_conn_zone; set client_limit"
                )
                continue
            }
            var settings = importedConfig.limits.naming(Settings(), counter: limit.firstArgument, origin: limit.origin)
            settings[unit] = .text(limit.arguments[1])
            switch NginxBuiltinVariables.conditionSubject(forVariable: key) {
            case .client: break
            case .header(let name) where unit == "connections": settings["key.header"] = .text(name)
            case .cookie(let name) where unit == "connections": settings["key.cookie"] = .text(name)
            default:
                let advice = "unsupported limit_conn_zone key: set max_connections or max_requests on the listener"
                diagnostics.add(.unprotected, limit.text, at: limit.position, advice)
                continue
            }
            if found == nil {
                found = settings
            } else {
                diagnostics.add(
                    .unprotected,
                    limit.text,
                    at: limit.position,
                    "Apus supports only one client_limit per route"
                )
            }
        }
        return found.map { .mapping($0) }
    }
}

extension NginxScope {
    /// The effective `client_max_body_size`, or nil if it is invalid.
    fileprivate var bodyLimit: Setting? {
        DirectiveValueConverter.byteSize.convert(lastDirective("client_max_body_size")?.arguments ?? ["1m"])
    }
}

extension Setting {
    /// The value of a size such as `1MiB` or `unlimited`.
    fileprivate var bytes: Int { text.flatMap(UnitConverter.parseFormattedSize) ?? .max }
}

extension NginxDirective {
    /// The value of an argument such as `burst=5`.
    func option(_ name: String) -> String? {
        arguments.first { $0.hasPrefix(name + "=") }.map { String($0.dropFirst(name.count + 1)) }
    }

    var zoneName: String { String(option("zone")?.prefix { $0 != ":" } ?? "") }
}
