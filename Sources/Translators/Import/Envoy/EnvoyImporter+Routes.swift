import ApusConfiguration
import ConfigurationReader

// Imports virtual hosts and their routes.

extension EnvoyImporter {
    /// The routing steps for all virtual hosts, most specific domain first.
    func virtualHostSteps(_ config: EnvoyValue, _ listener: ImportedConfig.Listener) -> [RoutingTreeNode] {
        let hosts = config["virtual_hosts"]?.elements ?? []
        func domainMatchOrder(_ host: EnvoyValue) -> Int {
            let domains = host["domains"]?.elements.compactMap(\.text) ?? []
            return domains.map { $0 == "*" ? 2_000 : $0.contains("*") ? 1_000 - $0.count : 0 }.max() ?? 2_000
        }
        let ordered = hosts.enumerated().sorted {
            (domainMatchOrder($0.element), $0.offset) < (domainMatchOrder($1.element), $1.offset)
        }.map(
            \.element
        )
        return ordered.map { host in
            let comments = reportUnsupportedFields(in: host, messageType: "virtual_host")
            let domains = host["domains"]?.elements.compactMap(\.text) ?? []
            let isAny = domains.isEmpty || domains.contains("*")
            var steps: [RoutingTreeNode] = []
            if let required = host["require_tls"], required.text != "NONE" {
                if required.text != "ALL" {
                    diagnostics.add(
                        .changed,
                        "require_tls",
                        at: filePosition(ofLine: required.line),
                        "Apus also requires TLS for internal clients"
                    )
                }
                var route = ImportedRoute(actionSettings: Settings())
                route.actionSettings["redirect"] = ["scheme": "https", "status": "301"]
                steps.append(.route(.not(.secure), route))
            }
            for route in host["routes"]?.elements ?? [] {
                steps.append(routingStep(forRoute: route, virtualHost: host, routeConfig: config, listener: listener))
            }
            // Respond with 404 if no route of the virtual host matches, instead of falling through to other hosts.
            if !isAny { steps.append(.route(.constant(true), .responding(withStatus: 404))) }
            return .group(
                isAny
                    ? .constant(true)
                    : .condition(
                        .host,
                        StringMatchPattern.hostMatchPatterns(fromHostHeaderPatterns: domains.map(Self.domainPattern))
                    ),
                NginxImporter.addingComments(to: steps, comments: comments)
            )
        }
    }

    private func routingStep(
        forRoute document: EnvoyValue,
        virtualHost: EnvoyValue,
        routeConfig: EnvoyValue,
        listener: ImportedConfig.Listener
    ) -> RoutingTreeNode {
        for level in [routeConfig, virtualHost, document] { reportPerFilterConfig(of: level) }
        let comments =
            reportUnsupportedFields(in: document, messageType: "route")
            + (document["match"].map { reportUnsupportedFields(in: $0, messageType: "match") } ?? [])
        var route = ImportedRoute(actionSettings: Settings())
        if let response = document["direct_response"] {
            route = .responding(withStatus: response["status"]?.text.flatMap(Int.init) ?? 200)
            route.actionSettings["respond.body"] =
                response["body", "inline_string"]?.text.map { .text($0) }
                ?? response["body", "filename"]?.text.map { .text("${file:\($0)}") }
            if route.actionSettings["respond.body"] != nil {
                route.actionSettings["respond.headers.content-type"] = "text/plain"
            }
        } else if let redirect = document["redirect"] {
            route.actionSettings["redirect"] = Self.redirectSetting(redirect)
            route.comments = reportUnsupportedFields(in: redirect, messageType: "redirect")
            if let prefix = document["match", "prefix"]?.text, !prefix.hasSuffix("/") {
                route.actionSettings["redirect.path_prefix"] = redirect["prefix_rewrite"]?.text.map { .text($0) }
            } else {
                route.pathCaptures.replacedPrefix =
                    (document["match", "prefix"] ?? document["match", "path_separated_prefix"])?.text
            }
        } else if let action = document["route"] {
            route = self.readRouteAction(action, virtualHost: virtualHost, match: document["match"], into: &route)
        } else {
            let position: FilePosition = filePosition(ofLine: document.line)
            route = .notImplemented(diagnostics.add(.returns501, "route", at: position, "unsupported action"))
        }
        // The last header mutation wins. By default Envoy applies those of the route configuration last.
        let isInnerLast = routeConfig["most_specific_header_mutations_wins"]?.isTrue ?? false
        for level in isInnerLast ? [routeConfig, virtualHost, document] : [document, virtualHost, routeConfig] {
            readHeaderMutations(from: level, isProxied: route.isProxied, into: &route.settings)
        }
        // A configured Content-Type header overrides Envoy's default.
        let named = ["set", "add"].flatMap { route.settings[["response_headers", $0]]?.settings.entries ?? [] }
        if named.contains(where: { $0.key.lowercased() == "content-type" }), route.actionSettings["respond.body"] != nil
        {
            route.actionSettings["respond.headers"] = nil
        }
        if isAuthDisabled([document, virtualHost], listener) { route.settings["basic_auth"] = "off" }
        if route.isProxied, hasCORSFilter {
            let ofAction = document["route", "cors"]
            let policy = [document, virtualHost].lazy.compactMap { $0["typed_per_filter_config"]?.filterConfig("cors") }
                .first
            route.settings["cors"] = (policy ?? ofAction ?? virtualHost["cors"]).flatMap(corsSetting)
        }
        route.comments = comments + route.comments
        route.origin = ImportedRoute.SourceDirective(directive: "route", position: filePosition(ofLine: document.line))
        let when = routeCondition(document["match"])
        if when.hasUnknownCondition, !route.deniesRequests {
            let advice = "the match has no equivalent in Apus: add the route manually"
            let comment = diagnostics.add(.returns501, "match", at: filePosition(ofLine: document.line), advice)
            return .route(when, .notImplemented(comment))
        }
        let denials: [RoutingTreeNode] = [
            (routeConfig, "route_config"), (virtualHost, "virtual_host"), (document, "route"),
        ]
        .flatMap { unknownAccessDenials(in: $0, messageType: $1) }
        guard denials.isEmpty else { return .group(when, denials) }
        return routingStepWithJWTRules(for: route, when: when, routeAndAncestors: [document, virtualHost, routeConfig])
    }

    /// Reports unsupported `typed_per_filter_config`: everything except CORS, JWT and disabled authentication.
    private func reportPerFilterConfig(of document: EnvoyValue) {
        for entry in document["typed_per_filter_config"]?.entries ?? [] {
            let name = entry.key.split(separator: ".").last ?? ""
            let isOff =
                ["basic_auth", "ext_authz"].contains(name) && entry.document["disabled"]?.isTrue == true
            guard name != "cors", name != "jwt_authn", !isOff else { continue }
            diagnostics.add(
                AccessControlNames.severity(ofIgnoring: entry.key),
                entry.key,
                at: filePosition(ofLine: entry.line),
                "per-route filter overrides are ignored: the listener's settings apply"
            )
        }
    }

    // MARK: Conditions

    /// Translates an Envoy route's `match` into a condition.
    func routeCondition(_ match: EnvoyValue?) -> ConditionExpression {
        guard let match else { return .constant(true) }
        let ignoresCase = match["case_sensitive"]?.text == "false"
        var parts: [ConditionExpression] = []
        func addPathCondition(_ kind: StringMatchPattern.Kind, _ text: String?) {
            guard let text, !(kind == .prefix && text == "/") else { return }
            parts.append(.condition(.path, [StringMatchPattern(kind: kind, text: text, ignoresCase: ignoresCase)]))
        }
        addPathCondition(.prefix, match["prefix"]?.text)
        if let path = match["path_separated_prefix"]?.text {
            parts.append(
                .condition(
                    .path,
                    [
                        .init(kind: .prefix, text: path + "/", ignoresCase: ignoresCase),
                        .init(kind: .exact, text: path, ignoresCase: ignoresCase),
                    ]
                )
            )
        }
        addPathCondition(.exact, match["path"]?.text)
        addPathCondition(.whole, (match["safe_regex", "regex"] ?? match["regex"])?.text)
        if match["grpc"] != nil {
            parts.append(
                .condition(.header("content-type"), [StringMatchPattern(kind: .prefix, text: "application/grpc")])
            )
        }
        for header in match["headers"]?.elements ?? [] {
            guard let patterns = Self.matcherPatterns(header), let name = header["name"]?.text else {
                diagnostics.add(
                    .notImported,
                    "headers",
                    at: filePosition(ofLine: header.line),
                    "unsupported header matcher: set match.headers"
                )
                parts.append(.unknown("headers"))
                continue
            }
            let subjects: [String: RequestCondition.Subject] = [
                ":authority": .host, "host": .host, ":method": .method, ":path": .path,
            ]
            var part = ConditionExpression.condition(subjects[name.lowercased()] ?? .header(name), patterns)
            if name == ":scheme" { part = patterns.first?.text == "http" ? .not(.secure) : .secure }
            let isNegated = (header["invert_match"]?.isTrue ?? false) != (header["present_match"]?.text == "false")
            parts.append(isNegated ? .not(part) : part)
        }
        for parameter in match["query_parameters"]?.elements ?? [] {
            guard let name = parameter["name"]?.text else { continue }
            parts.append(.condition(.query(name), Self.matcherPatterns(parameter) ?? [.anything]))
        }
        return .all(parts)
    }

    /// The patterns of a header or query parameter matcher, or nil if the match type is unsupported.
    static func matcherPatterns(_ matcher: EnvoyValue) -> [StringMatchPattern]? {
        let text = matcher["string_match"] ?? matcher
        let ignoresCase = text["ignore_case"]?.isTrue ?? false
        let kinds: [(String, StringMatchPattern.Kind)] = [
            ("exact", .exact), ("exact_match", .exact), ("value", .exact), ("prefix", .prefix),
            ("prefix_match", .prefix),
            ("suffix", .suffix), ("suffix_match", .suffix), ("contains", .substring), ("contains_match", .substring),
        ]
        for (key, kind) in kinds {
            if let value = text[key]?.text {
                return [StringMatchPattern(kind: kind, text: value, ignoresCase: ignoresCase)]
            }
        }
        if let expression = (text["safe_regex", "regex"] ?? text["safe_regex_match", "regex"])?.text {
            return [StringMatchPattern(kind: .whole, text: expression, ignoresCase: ignoresCase)]
        }
        let keys = matcher.entries.map(\.key).filter { $0 != "name" && $0 != "invert_match" }
        return keys.isEmpty || keys == ["present_match"] ? [.anything] : nil
    }

    // MARK: Actions

    private func readRouteAction(
        _ action: EnvoyValue,
        virtualHost: EnvoyValue,
        match: EnvoyValue?,
        into route: inout ImportedRoute
    )
        -> ImportedRoute
    {
        route.comments = reportUnsupportedFields(in: action, messageType: "action")
        if let cluster = action["cluster"]?.text {
            route.actionSettings["pool"] = .text(NameSanitizer.sanitize(cluster))
        }
        let shares = (action["weighted_clusters", "clusters"]?.elements ?? []).compactMap { share -> Setting? in
            guard let name = share["name"]?.text else { return nil }
            if let other = share.entries.first(where: { !["name", "weight"].contains($0.key) }) {
                diagnostics.add(
                    .notImported,
                    other.key,
                    at: filePosition(ofLine: other.line),
                    "only a weighted cluster's name and weight are imported: add a route for each cluster"
                )
            }
            return ["pool": .text(NameSanitizer.sanitize(name)), "weight": .text(share["weight"]?.text ?? "1")]
        }
        if !shares.isEmpty { route.actionSettings["pools"] = .list(shares) }
        guard !route.actionSettings.isEmpty else { return .responding(withStatus: 501, comments: route.comments) }
        // Envoy's default route timeout is 15 seconds, and 0 disables it.
        let time = action["timeout"]
        route.settings["timeouts.response"] = time.map { $0.durationSetting ?? UnitConverter.maxTimeout } ?? "15s"
        route.settings["timeouts.idle"] = action["idle_timeout"]?.timeoutSetting
        if let prefix = action["prefix_rewrite"]?.text {
            route.rewritePrefix(matchedBy: match, to: prefix)
        }
        if let rewrite = action["regex_rewrite"], let expression = rewrite["pattern", "regex"]?.text,
            let target = rewrite["substitution"]?.text
        {
            route.settings["rewrite.path"] =
                "${map:\(regexRewriteMapName(replacing: expression, with: target, line: rewrite.line))}"
        }
        if let name = (action["host_rewrite_literal"] ?? action["host_rewrite"])?.text {
            route.settings["rewrite.host"] = .text(name)
        }
        if action["auto_host_rewrite"]?.isTrue ?? false, let pool = route.poolNames.first,
            let backends = importedConfig.pools.first(where: { $0.name == pool })?.settings["backends"]?.elements
        {
            let addresses: [String] = backends.compactMap { $0.text ?? $0.settings["address"]?.text }
            let hosts: Set<String> = Set(addresses.map { String($0.prefix { $0 != ":" }) })
            route.settings["rewrite.host"] =
                hosts.count > 1 ? "${backend_host}" : hosts.first.map { .text($0) }
        }
        route.settings["upgrades"] = Self.allowedUpgrades(in: action)
        if let policy = action["retry_policy"] ?? virtualHost["retry_policy"] {
            route.settings["retries"] = retrySetting(policy)
        }
        if route.settings["timeouts.idle"] == nil { route.settings["timeouts.idle"] = streamIdleTimeout }
        importedConfig.addSourceProxyDefaults(["retries": "off", "timeouts.idle": "5m"], to: &route.settings)
        if let mirror = action["request_mirror_policies"]?.elements.first, let cluster = mirror["cluster"]?.text {
            route.settings["mirror"] = Self.mirrorSetting(
                to: cluster,
                share: mirror["runtime_fraction", "default_value"]
            )
        }
        readHashPolicy(action, route)
        return route
    }

    /// Generates a map that applies a regex substitution to the path, and returns its name.
    private func regexRewriteMapName(replacing expression: String, with target: String, line: Int) -> String {
        let isAtStart = expression.hasPrefix("^")
        if !isAtStart, !expression.contains(#/(\$|\.[*+]\)?)$/#) {
            diagnostics.add(
                .changed,
                "regex_rewrite",
                at: filePosition(ofLine: line),
                "Apus replaces only the first match in a path"
            )
        }
        // An unanchored regex gets an extra first group for the text before the match, which shifts the other group
        // numbers.
        let shift = isAtStart ? 0 : 1
        let text = target.replacing(#/\\(\d)/#) { "${\((Int($0.output.1) ?? 0) + shift)}" }
        let rest = "${\(RegexCaptureGroups.count(in: expression) + shift + 1)}"
        let start = isAtStart ? expression : "^(.*?)(?:\(expression))"
        let value = (isAtStart ? "" : "${1}") + text + rest
        return generatedMaps.registerMap(
            key: "${path}",
            matching: start + "(.*)$",
            value: value,
            default: "${path}",
            preferredName: "rewritten"
        )
    }

    private func readHashPolicy(_ action: EnvoyValue, _ route: ImportedRoute) {
        guard let policy = action["hash_policy"]?.elements.first, let pool = route.poolNames.first else { return }
        if policy["connection_properties", "source_ip"]?.isTrue == true { hashKeysByPool[pool] = "client_ip" }
        if let name = policy["header", "header_name"]?.text { hashKeysByPool[pool] = ["header": .text(name)] }
        if let name = policy["cookie", "name"]?.text { hashKeysByPool[pool] = ["cookie": .text(name)] }
        if let name = policy["query_parameter", "name"]?.text { hashKeysByPool[pool] = .text("${query:\(name)}") }
    }

    /// Returns the setting that mirrors a `FractionalPercent` of the requests, or nil if that share is zero.
    private static func mirrorSetting(to cluster: String, share: EnvoyValue?) -> Setting? {
        let pool: Setting = .text(NameSanitizer.sanitize(cluster))
        // Protobuf accepts the name or the number of an enum value.
        let units: [String: Double] = [
            "HUNDRED": 1, "0": 1, "TEN_THOUSAND": 100, "1": 100, "MILLION": 10_000, "2": 10_000,
        ]
        guard let share, let unit = units[share["denominator"]?.text?.uppercased() ?? "HUNDRED"] else {
            return ["pool": pool]
        }
        let percent: Double = (share["numerator"]?.text.flatMap(Double.init) ?? 0) / unit
        guard percent > 0 else { return nil }
        guard percent < 100 else { return ["pool": pool] }
        return ["pool": pool, "percent": .text(percent == percent.rounded() ? "\(Int(percent))" : "\(percent)")]
    }

    private func retrySetting(_ policy: EnvoyValue) -> Setting {
        var reasons: [Setting] = []
        for reason in (policy["retry_on"]?.text ?? "").split(separator: ",").map({ $0.drop { $0 == " " } }) {
            switch reason {
            case "5xx": reasons += ["connect_failure", "reset", "500", "502", "503", "504"]
            case "gateway-error": reasons += ["connect_failure", "reset", "502", "503", "504"]
            case "connect-failure", "refused-stream": reasons.append("connect_failure")
            case "reset": reasons += ["connect_failure", "reset"]
            case "retriable-4xx": reasons.append("409")
            case "retriable-status-codes":
                reasons += (policy["retriable_status_codes"]?.elements ?? []).compactMap { $0.text.map { .text($0) } }
            default:
                diagnostics.add(
                    .notImported,
                    "retry_on: \(reason)",
                    at: filePosition(ofLine: policy.line),
                    "unsupported retry condition"
                )
            }
        }
        var settings = Settings()
        let unique = reasons.reduce(into: [Setting]()) { if !$0.contains($1) { $0.append($1) } }
        if !unique.isEmpty { settings["on"] = .list(unique) }
        let count = policy["num_retries"]?.text.flatMap(Int.init) ?? 1
        settings["attempts"] = .text("\(min(count, DirectiveValueConverter.maxAttemptsPerRequest - 1) + 1)")
        if count >= DirectiveValueConverter.maxAttemptsPerRequest {
            let advice = DirectiveValueConverter.maxAttemptsAdvice
            diagnostics.add(.changed, "num_retries: \(count)", at: filePosition(ofLine: policy.line), advice)
        }
        settings["per_try_timeout"] = policy["per_try_timeout"]?.durationSetting
        return .mapping(settings)
    }

    private static func redirectSetting(_ redirect: EnvoyValue) -> Setting {
        var settings = Settings()
        settings["scheme"] =
            redirect["https_redirect"]?.isTrue ?? false ? "https" : redirect["scheme_redirect"]?.text.map { .text($0) }
        settings["host"] = redirect["host_redirect"]?.text.map { .text($0) }
        settings["port"] = redirect["port_redirect"]?.text.map { .text($0) }
        settings["path"] = redirect["path_redirect"]?.text.map { .text($0) }
        settings["path_prefix"] = redirect["prefix_rewrite"]?.text.map {
            .text(RouteMatchBuilder.withoutTrailingSlash($0))
        }
        let statuses = ["FOUND": "302", "SEE_OTHER": "303", "TEMPORARY_REDIRECT": "307", "PERMANENT_REDIRECT": "308"]
        settings["status"] = .text(redirect["response_code"]?.text.flatMap { statuses[$0] } ?? "301")
        if redirect["strip_query"]?.isTrue ?? false { settings["strip_query"] = "true" }
        return .mapping(settings)
    }
}

extension ImportedRoute {
    fileprivate mutating func rewritePrefix(matchedBy match: EnvoyValue?, to prefix: String) {
        if let whole = match?["path"]?.text, !whole.isEmpty {
            settings["rewrite.path"] = .text(prefix)
        } else if let path = match?["path_separated_prefix"]?.text {
            rewritePathPrefix(path + "/", to: prefix.withTrailingSlash)
        } else {
            rewritePathPrefix(match?["prefix"]?.text ?? "/", to: prefix)
        }
    }
}
