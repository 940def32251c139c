import ConfigurationReader

// Imports the settings of proxy routes.

extension NginxImporter {
    /// The settings of a proxy route.
    ///
    /// `pool`: The target pool, or nil if there are several.
    func proxyRouteSettings(in scope: NginxScope, target: NginxProxyPassTarget, pool: String?) -> Settings {
        var settings = directlyMappedSettings(for: .route, in: scope)
        importedConfig.addSourceProxyDefaults(["timeouts.response": "60s", "limits.body_size": "1MiB"], to: &settings)
        if let wait = scope.lastDirective("proxy_read_timeout") ?? scope.lastDirective("grpc_read_timeout") {
            let time = DirectiveValueConverter.nginxDuration.convert(wait.arguments)
            settings["timeouts.idle"] = time
            let headers = scope.allDirectives("proxy_set_header").map { $0.firstArgument.lowercased() }
            if headers.contains("upgrade") { settings["timeouts.tunnel"] = time }
        }
        if !target.isFastCGI { readRequestHeaders(&settings, in: scope, target: target) }
        if scope.possibleValuesByVariable["args"] != nil {
            settings["rewrite.query"] = NginxVariableTranslator(scope: scope).translateVariables(in: "$args").map {
                .text($0)
            }
        }
        settings.addMissingEntries(from: commonRouteSettings(in: scope))
        settings.addMissingEntries(from: responseSettings(in: scope, rewritesHost: settings["rewrite.host"] != nil))
        addErrorPages(to: &settings, in: scope)
        if !target.isFastCGI { addDefaultProxyRedirect(to: &settings, in: scope, target: target) }
        let mayRetry = pool.flatMap { importedConfig.pool(named: $0) }.map(mayHaveMultipleBackends) ?? true
        settings["retries"] = retrySetting(
            in: scope,
            attempts: settings["retries.attempts"],
            responseTimeout: mayRetry ? settings["timeouts.response"] : nil
        )
        if let limit = rateLimitSetting(in: scope) { settings["rate_limit"] = limit }
        settings["client_limit"] = clientLimitSetting(in: scope)
        settings["mirror"] = mirrorSetting(in: scope)
        settings["protected_files"] = protectedFilesSetting(in: scope)
        return settings
    }

    /// Translates the nginx directives in scope that correspond one-to-one to an Apus setting in the given section.
    func directlyMappedSettings(
        for targetSection: DirectiveImportRule.TargetSection,
        in scope: NginxScope,
        ruleForDirective: (String) -> DirectiveImportRule? = NginxDirectiveTable.rule
    ) -> Settings {
        var settings = Settings()
        var seen: Set<String> = []
        for name in scope.mappedNames where seen.insert(name).inserted {
            guard case .mappedKey(targetSection, let path, let conversion)? = ruleForDirective(name),
                let last = scope.lastDirective(name)
            else {
                continue
            }
            guard let value = conversion.convert(last.arguments) else {
                // Zero tries is the default of nginx.
                if last.firstArgument != "0" || !last.name.hasSuffix("_tries") {
                    diagnostics.add(.notImported, last.text, at: last.position, "unsupported value")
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
    /// `responseTimeout` is the response timeout, or nil if there is no other backend to try.
    private func retrySetting(in scope: NginxScope, attempts: Setting?, responseTimeout: Setting?) -> Setting? {
        let directive = scope.lastDirective("proxy_next_upstream") ?? scope.lastDirective("grpc_next_upstream")
        let reasons = directive?.arguments ?? ["error", "timeout"]
        if reasons.first == "off" { return "off" }
        var settings = Settings()
        let statuses = reasons.compactMap { $0.hasPrefix("http_") ? String($0.dropFirst(5)) : nil }
        if !statuses.isEmpty {
            settings["on"] = .list(["connect_failure", "reset"] + statuses.map { .text($0) })
        }
        if let attempts {
            settings["attempts"] = attempts
            let limit =
                scope.lastDirective("proxy_next_upstream_tries") ?? scope.lastDirective("grpc_next_upstream_tries")
            if let limit, Int(limit.firstArgument) ?? 0 > DirectiveValueConverter.maxAttemptsPerRequest {
                diagnostics.add(.changed, limit.text, at: limit.position, DirectiveValueConverter.maxAttemptsAdvice)
            }
        }
        // nginx treats a timeout as a failure and tries the next backend.
        if reasons.contains("timeout") {
            settings["per_try_timeout"] = responseTimeout.flatMap(Self.slightlyShorterTimeout)
        }
        if reasons.contains("non_idempotent") { settings["non_idempotent"] = "true" }
        return settings.isEmpty ? nil : .mapping(settings)
    }

    /// A slightly shorter timeout, so that the retry starts before the response timeout fires.
    private static func slightlyShorterTimeout(than timeout: Setting) -> Setting? {
        guard var all = timeout.text.flatMap({ UnitConverter.parseMilliseconds($0, defaultUnitMilliseconds: 1) }) else {
            return nil
        }
        all = min(all, Int(ClosedRange<Duration>.validTimeouts.upperBound / .milliseconds(1)))
        return UnitConverter.timeoutSetting(milliseconds: all - (all < 10_000 ? min(100, all / 2) : 1_000))
    }

    /// Translates `mirror`, using the pool that its location proxies to.
    private func mirrorSetting(in scope: NginxScope) -> Setting? {
        guard let mirror = scope.lastDirective("mirror"), mirror.firstArgument != "off" else { return nil }
        let location = scope.definitions("location").last {
            $0.arguments.last == mirror.firstArgument
        }
        guard let pass = location?.block?.last(where: { $0.name == "proxy_pass" }),
            let target = NginxProxyPassTarget(pass.firstArgument, isGRPC: false),
            let pool = findOrCreatePool(for: target, in: scope.serverScope.entering(location?.block ?? []))
        else {
            diagnostics.add(
                .notImported,
                mirror.text,
                at: mirror.position,
                "unsupported mirror target: set mirror: {pool: NAME} for the route"
            )
            return nil
        }
        pass.receipt.consume()
        return ["pool": .text(pool)]
    }

}
