import ApusConfiguration
import ConfigurationReader

/// Translates the filters and timeouts of a rule.
extension GatewayRouteBuilder {
    /// The maximum timeout in milliseconds, also used for "no timeout".
    private static let maxTimeoutMilliseconds = 86_400_000
    /// Long timeouts for gRPC: a GRPCRoute cannot set any, calls have deadlines, and streams are often idle.
    private static let grpcTimeouts: Setting = ["response": "1h", "idle": "1h", "body": "1h"]

    /// Translates everything in a rule except its matches.
    func translateActions(of spec: RouteSpec.Rule) throws(GatewayError) -> TranslatedRule {
        let backends = (spec.backendRefs ?? []).filter { $0.weight ?? 1 > 0 }
        guard backends.contains(where: { $0.filters ?? [] != backends[0].filters ?? [] }) else {
            return try translateActions(of: spec, for: backends)
        }
        var rule = TranslatedRule()
        for backend in backends {
            let share = try translateActions(of: spec, for: [backend])
            rule.weightedBackends.append(WeightedBackend(rule: share, weight: backend.weight ?? 1))
            rule.backendsByPoolName.merge(share.backendsByPoolName) { first, _ in first }
            rule.warnings += share.warnings.filter { !rule.warnings.contains($0) }
            guard share.routeSettings["cors"] == rule.weightedBackends[0].rule.routeSettings["cors"] else {
                throw .unsupported("the rule's backends have different CORS filters; move the filter to the rule")
            }
        }
        return rule
    }

    /// Translates a rule's actions for backends that have the same filters.
    private func translateActions(of spec: RouteSpec.Rule, for backends: [RouteSpec.Backend]) throws(GatewayError)
        -> TranslatedRule
    {
        let filters = (spec.filters ?? []) + (backends.first?.filters ?? [])
        let known = [
            "RequestHeaderModifier", "ResponseHeaderModifier", "RequestRedirect", "URLRewrite", "RequestMirror", "CORS",
        ]
        if let other = filters.first(where: { !known.contains($0.type) }) {
            throw .unsupported("unsupported filter type \(other.type)")
        }
        var rule = TranslatedRule()
        rule.routeSettings["response_headers"] = try Self.headerChanges(filters.compactMap(\.responseHeaderModifier))
        if let cors = filters.compactMap(\.cors).last { Self.applyCORS(cors, in: &rule) }
        if let redirect = filters.compactMap(\.requestRedirect).first {
            try Self.rejectTemplateVariables(redirect)
            rule.redirect = redirect
            return rule
        }
        addBackends(to: &rule, from: backends)
        guard rule.routeSettings["respond"] == nil else { return rule }
        rule.routeSettings["request_headers"] = try Self.headerChanges(filters.compactMap(\.requestHeaderModifier))
        for rewrite in filters.compactMap(\.urlRewrite) {
            try Self.rejectTemplateVariables(rewrite)
            if let host = rewrite.hostname { rule.routeSettings["rewrite.host"] = .text(host) }
            guard let (key, path) = rewrite.path?.pathSetting else { continue }
            (rule.routeSettings["rewrite.path"], rule.routeSettings["rewrite.path_prefix"]) = (nil, nil)
            rule.routeSettings[["rewrite", key]] = path
        }
        for mirror in filters.compactMap(\.requestMirror) { add(mirror, to: &rule) }
        rule.routeSettings["timeouts"] =
            route.isGRPC ? Self.grpcTimeouts : try spec.timeouts.flatMap(Self.timeoutsSetting)
        if spec.retry != nil { rule.warnings.append("'retry' has no effect; the pool's default retries apply") }
        if spec.sessionPersistence != nil { rule.warnings.append("sessionPersistence has no effect") }
        return rule
    }

    /// Rejects a string that Apus would expand as a template, because values from Kubernetes objects must stay literal.
    private static func rejectTemplateVariables(_ text: String?) throws(GatewayError) {
        guard let text, Template(text).hasVariables else { return }
        throw .unsupported("route values must not contain ${} variables")
    }

    private static func rejectTemplateVariables(_ destination: RouteSpec.RedirectOrRewriteTarget) throws(GatewayError) {
        try rejectTemplateVariables(destination.hostname)
        try rejectTemplateVariables(destination.path?.pathSetting?.value.text)
    }

    /// Merges header modifier filters in order.
    private static func headerChanges(_ filters: [RouteSpec.HeaderModifier]) throws(GatewayError) -> Setting? {
        // For each header: whether existing values are dropped, and the values to add.
        var headers: [String: (isDropped: Bool, values: [Setting])] = [:]
        for filter in filters {
            for header in (filter.set ?? []) + (filter.add ?? []) { try rejectTemplateVariables(header.value) }
            for name in filter.remove ?? [] { headers[name.lowercased()] = (true, []) }
            // If a name is listed more than once, the first value wins.
            for header in (filter.set ?? []).reversed() {
                headers[header.name.lowercased()] = (true, [.text(header.value)])
            }
            var added: Set<String> = []
            for header in filter.add ?? [] where added.insert(header.name.lowercased()).inserted {
                headers[header.name.lowercased(), default: (false, [])].values.append(.text(header.value))
            }
        }
        // Reject `*` as a header name, because Apus would treat it as a wildcard for all headers.
        guard headers["*"] == nil else { throw .unsupported("* is not a supported header name") }
        var changes = Settings()
        for (name, header) in headers.sorted(by: { $0.key < $1.key }) {
            if header.values.isEmpty {
                changes.append([.text(name)], to: ["remove"])
            } else {
                changes[[header.isDropped ? "set" : "add", name]] = .list(header.values)
            }
        }
        return changes.isEmpty ? nil : .mapping(changes)
    }

    /// Translates a redirect.
    ///
    /// The port defaults to that of the given scheme, or else that of the listener.
    static func redirectSetting(to destination: RouteSpec.RedirectOrRewriteTarget, at port: ManagedGateway.Port)
        -> Setting
    {
        var redirect = Settings()
        redirect["scheme"] = destination.scheme.map(Setting.text)
        // Apus skips a redirect that sets only the scheme if the request already uses that scheme, to avoid a loop
        // behind a load balancer that terminates TLS. Keep that behavior for a redirect to the other scheme. For any
        // other redirect, set the host explicitly so that it is never skipped.
        let leavesScheme = destination.scheme == (port.isSecure ? "http" : "https")
        redirect["host"] = destination.hostname.map(Setting.text) ?? (leavesScheme ? nil : "${host}")
        // Leave the listener's port out of the redirect if it is the default (80 or 443). Behind a proxy that
        // terminates TLS, it would not match the client's scheme.
        let listenerPort = port.number == (port.isSecure ? 443 : 80) ? nil : port.number
        let number = destination.port ?? destination.scheme.map { $0 == "https" ? 443 : 80 } ?? listenerPort
        redirect["port"] = number.map { "\($0)" }
        if let (key, path) = destination.path?.pathSetting { redirect[key] = path }
        redirect["status"] = "\(destination.statusCode ?? 302)"
        return .mapping(redirect)
    }

    private func add(_ mirror: RouteSpec.Mirror, to rule: inout TranslatedRule) {
        let numerator = Int(mirror.fraction?.numerator ?? mirror.percent ?? 100)
        let denominator = max(1, Int(mirror.fraction?.denominator ?? 100))
        guard numerator > 0 else { return }
        guard rule.routeSettings["mirror"] == nil else {
            return rule.warnings.append("only the first mirror of a rule is used")
        }
        guard let pool = addPool(for: mirror.backendRef, to: &rule) else { return }
        let perMillion = max(1, (1_000_000 * numerator + denominator / 2) / denominator)
        rule.routeSettings["mirror"] = ["pool": .text(pool), "percent": "\(Double(perMillion) / 10_000)"]
    }

    /// Translates a rule's timeouts.
    ///
    /// `request` limits the whole exchange, and `backendRequest` each attempt.
    private static func timeoutsSetting(_ spec: RouteSpec.Timeouts) throws(GatewayError) -> Setting? {
        var limits: [Int] = []
        var timeouts = Settings()
        for case (let key, let text?) in [("request", spec.request), ("attempt", spec.backendRequest)] {
            guard text.wholeMatch(of: #/(?:[0-9]{1,5}(?:h|ms|m|s)){1,4}/#) != nil else {
                throw .unsupported("invalid timeout; use a duration such as 10s")
            }
            let units: [Substring: Int] = ["h": 3_600_000, "m": 60_000, "s": 1_000, "ms": 1]
            let sum = text.matches(of: #/([0-9]+)([a-z]+)/#).reduce(0) { $0 + (Int($1.1) ?? 0) * (units[$1.2] ?? 0) }
            limits.append(sum == 0 ? maxTimeoutMilliseconds : min(sum, maxTimeoutMilliseconds))
            if (1..<maxTimeoutMilliseconds).contains(sum) { timeouts[key] = "\(sum)ms" }
        }
        guard let limit = limits.min() else { return nil }
        timeouts["response"] = "\(limit)ms"
        if Duration.milliseconds(limit) > Pool.Timeouts.defaults.idle { timeouts["idle"] = "\(limit)ms" }
        return .mapping(timeouts)
    }

    private static func applyCORS(_ spec: RouteSpec.CORS, in rule: inout TranslatedRule) {
        guard let origins = spec.allowOrigins, !origins.isEmpty else { return }
        var cors = Settings()
        // If a CORS list is omitted, Apus allows any value, but Gateway API allows only the CORS-safelisted ones.
        func add(_ key: String, _ named: [String]?, otherwise usual: [String]) {
            let names = named.flatMap { $0.isEmpty ? nil : $0 } ?? usual
            if !names.isEmpty, !names.contains("*") { cors[key] = .list(names.map(Setting.text)) }
        }
        // Browsers omit the default port from the Origin header.
        add(
            "origins",
            origins.map { $0.replacing($0.hasPrefix("https:") ? #/:443$/# : #/:80$/#, with: "") },
            otherwise: []
        )
        add("methods", spec.allowMethods, otherwise: ["GET", "HEAD", "POST"])
        add("headers", spec.allowHeaders, otherwise: ["Accept"])
        add("expose_headers", spec.exposeHeaders, otherwise: [])
        if spec.exposeHeaders?.contains("*") == true {
            rule.warnings.append("exposeHeaders has no effect with *; list the headers by name")
        }
        if cors["origins"] == nil { cors["origins"] = "*" }
        if origins.contains(where: { $0 == "*" || ($0 + ":").contains("://*:") }) {
            if spec.allowCredentials == true {
                rule.warnings.append(
                    "allowCredentials has no effect with the origin *, because any site could then use a visitor's credentials"
                )
            }
        } else if spec.allowCredentials == true {
            cors["credentials"] = "true"
        }
        cors["max_age"] = "\(min(spec.maxAge ?? 5, 7 * 86_400))s"
        rule.routeSettings["cors"] = .mapping(cors)
    }
}

extension RouteSpec.PathModifier {
    /// The key and value to set under `rewrite` or `redirect`.
    fileprivate var pathSetting: (key: String, value: Setting)? {
        guard let path = replaceFullPath ?? replacePrefixMatch else { return nil }
        return (replaceFullPath == nil ? "path_prefix" : "path", .text(path.isEmpty ? "/" : path))
    }
}
