import ApusConfiguration

// Imports the settings of proxy routes.

extension NginxImporter {
    /// The settings of a proxy route.
    ///
    /// `pool`: The target pool, or nil if there are several.
    func proxyRouteSettings(in scope: NginxScope, target: NginxTarget, pool: String?) -> Settings {
        var settings = mappedSettings(of: .route, in: scope)
        importedConfig.addDefaults(["timeouts.response": "60s", "limits.body_size": "1MiB"], to: &settings)
        if let wait = scope.lastDirective("proxy_read_timeout") ?? scope.lastDirective("grpc_read_timeout") {
            let time = ValueConversion.seconds.convert(wait.arguments)
            settings["timeouts.idle"] = time
            let headers = scope.allDirectives("proxy_set_header").map { $0.firstArgument.lowercased() }
            if headers.contains("upgrade") { settings["timeouts.tunnel"] = time }
        }
        readRequestHeaders(&settings, in: scope, target: target)
        settings.addMissingEntries(from: responseHeaders(in: scope))
        settings.addMissingEntries(from: responseSettings(in: scope, rewritesHost: settings["rewrite.host"] != nil))
        let mayRetry = importedConfig.pools.first { $0.name == pool }.map(mayHaveMultipleBackends) ?? true
        settings["retries"] = retrySetting(in: scope, within: mayRetry ? settings["timeouts.response"] : nil)
        if let limit = rateLimit(in: scope) { settings["rate_limit"] = limit }
        settings["client_limit"] = clientLimit(in: scope)
        settings["mirror"] = mirrorSetting(in: scope)
        return settings
    }

    /// The Apus settings to which the directive table maps the directives in effect.
    func mappedSettings(
        of owner: DirectiveRule.TargetSection,
        in scope: NginxScope,
        table: (String) -> DirectiveRule? = NginxDirectiveTable.rule
    ) -> Settings {
        var settings = Settings()
        var seen: Set<String> = []
        for directive in scope.enclosingBlocks.joined() where seen.insert(directive.name).inserted {
            guard case .mappedKey(owner, let path, let conversion)? = table(directive.name),
                let last = scope.lastDirective(directive.name)
            else {
                continue
            }
            guard let value = conversion.convert(last.arguments) else {
                if last.firstArgument != "0" {
                    remarks.add(.notImported, last.text, at: last.position, "unsupported value")
                }
                continue
            }
            settings[path] = value
        }
        return settings
    }

    // MARK: Retries and mirroring

    /// The retry policy.
    ///
    /// `time` is the response timeout, or nil if there is no other backend to try.
    private func retrySetting(in scope: NginxScope, within time: Setting?) -> Setting? {
        let directive = scope.lastDirective("proxy_next_upstream") ?? scope.lastDirective("grpc_next_upstream")
        let reasons = directive?.arguments ?? ["error", "timeout"]
        if reasons.first == "off" { return "off" }
        var settings = Settings()
        let statuses = reasons.compactMap { $0.hasPrefix("http_") ? String($0.dropFirst(5)) : nil }
        if !statuses.isEmpty {
            settings["on"] = .list(["connect_failure", "reset"] + statuses.map { .text($0) })
        }
        if let tries = mappedSettings(of: .route, in: scope)["retries.attempts"] {
            settings["attempts"] = tries
            let limit =
                scope.lastDirective("proxy_next_upstream_tries") ?? scope.lastDirective("grpc_next_upstream_tries")
            if let limit, Int(limit.firstArgument) ?? 0 > ValueConversion.maxAttempts {
                remarks.add(.changed, limit.text, at: limit.position, ValueConversion.maxAttemptsAdvice)
            }
        }
        // nginx treats a timeout as a failure and tries the next backend.
        if reasons.contains("timeout") { settings["per_try_timeout"] = time.flatMap(Self.slightlyShorterTimeout) }
        if reasons.contains("non_idempotent") { settings["non_idempotent"] = "true" }
        return settings.isEmpty ? nil : .mapping(settings)
    }

    /// A slightly shorter timeout, so that the retry starts before the response timeout fires.
    private static func slightlyShorterTimeout(_ time: Setting) -> Setting? {
        guard let all = time.text.flatMap({ UnitConverter.parseDuration($0, unit: 1) }) else { return nil }
        return UnitConverter.formatted(all - (all < 10_000 ? min(100, all / 2) : 1_000))
    }

    /// Translates `mirror`, using the pool that its location proxies to.
    private func mirrorSetting(in scope: NginxScope) -> Setting? {
        guard let mirror = scope.lastDirective("mirror"), mirror.firstArgument != "off" else { return nil }
        let location = scope.enclosingBlocks.joined().last {
            $0.name == "location" && $0.arguments.last == mirror.firstArgument
        }
        guard let pass = location?.block?.last(where: { $0.name == "proxy_pass" }),
            let target = NginxTarget(pass.firstArgument, isGRPC: false), let pool = pool(for: target, in: scope)
        else {
            remarks.add(.notImported, mirror.text, at: mirror.position, "set mirror: {pool: NAME} for the route")
            return nil
        }
        return ["pool": .text(pool)]
    }

    // MARK: Rates

    /// Translates `limit_req` into `rate_limit`, if present.
    func rateLimit(in scope: NginxScope) -> Setting? {
        let limits = scope.isOn("limit_req_dry_run") ? [] : scope.allDirectives("limit_req")
        guard let limit = limits.first else { return nil }
        for other in limits.dropFirst() {
            remarks.add(.notImported, other.text, at: other.position, "Apus supports only one rate_limit per route")
        }
        reportLimitStatus("limit_req_status", of: limit, in: scope)
        func value(_ key: String, of directive: NginxDirective) -> String? {
            directive.arguments.first { $0.hasPrefix(key + "=") }.map { String($0.dropFirst(key.count + 1)) }
        }
        let zone = value("zone", of: limit)?.split(separator: ":").first
        let zones = scope.enclosingBlocks.joined().filter { $0.name == "limit_req_zone" }
        guard let definition = zones.last(where: { value("zone", of: $0)?.split(separator: ":").first == zone }),
            let rate = value("rate", of: definition), let requests = Int(rate.prefix(while: \.isNumber))
        else {
            remarks.add(.notImported, limit.text, at: limit.position, "undefined zone; set rate_limit")
            return nil
        }
        var settings = Settings()
        settings["requests"] = .text("\(requests)")
        if rate.hasSuffix("m") { settings["per"] = "1m" }
        settings["burst"] = .text("\((value("burst", of: limit).flatMap(Int.init) ?? 0) + 1)")
        switch NginxVariable.subject(String(definition.firstArgument.filter { !"${}".contains($0) })) {
        case .client: settings["key"] = "client_ip"
        case .path: settings["key"] = "path"
        case .header(let name): settings["key.header"] = .text(name)
        case .cookie(let name): settings["key.cookie"] = .text(name)
        default:
            let key = NginxTemplate(scope: scope).hashKeyTemplate(definition.firstArgument)
            if key == nil {
                remarks.add(
                    .changed,
                    definition.text,
                    at: definition.position,
                    "unsupported key: Apus uses the client IP"
                )
            }
            settings["key"] = .text(key ?? "client_ip")
        }
        return .mapping(settings)
    }

    /// Reports a rejection status other than 429.
    ///
    /// The default in nginx is 503.
    func reportLimitStatus(_ name: String, of limit: NginxDirective, in scope: NginxScope) {
        let status = scope.lastDirective(name)?.firstArgument ?? "503"
        guard status != "429" else { return }
        remarks.add(.changed, limit.text, at: limit.position, "requests over the limit get 429, not \(status)")
    }
}
