import ConfigurationReader

// Imports `upstream` blocks and inline backend addresses.

extension NginxImporter {
    /// Imports an nginx `upstream` block as a pool.
    func readUpstream(_ upstream: NginxDirective, _ enclosingScope: NginxScope) {
        let name = importedConfig.unusedPoolName(upstream.firstArgument)
        poolNamesByUpstream[upstream.firstArgument] = name
        let block = upstream.block ?? []
        let index = importedConfig.findOrAddPool(named: name)
        let table: (String) -> DirectiveImportRule? = { NginxDirectiveTable.upstreamRules[$0] }
        var pool = importedConfig.pools[index]
        pool.comments = reportUnsupportedDirectives(block, ruleForDirective: table)
        let own: NginxScope = NginxScope(enclosingBlocks: [block])
        pool.settings = directlyMappedSettings(
            for: .pool,
            in: own,
            ruleForDirective: table
        )
        if let queue = own.lastDirective("queue") {
            let time: Substring = queue.arguments.last { $0.hasPrefix("timeout=") }?.trimmingPrefix("timeout=") ?? "60s"
            pool.settings["queue.timeout"] = DirectiveValueConverter.nginxDuration.convert([String(time)])
        }
        if let hash = own.lastDirective("hash") { readHashBalancing(hash, enclosingScope, &pool) }
        if let sticky = own.lastDirective("sticky") { readStickySessions(sticky, &pool) }
        if let time = block.last(where: { $0.text.contains("least_time") && $0.text.contains("last_byte") }) {
            reportBehaviorDifference(
                time,
                "Apus measures only the time to the first byte of HTTP responses"
            )
        }
        var backends: [(Setting, ImportedRoute.SourceDirective)] = []
        for server in block where server.name == "server" {
            if let backend = backendSetting(server, &pool) { backends.append((backend, server.origin)) }
        }
        if pool.settings["sticky"] != nil, backends.contains(where: { $0.0.settings["max_connections"] != nil }) {
            pool.settings["sticky.on_full"] = "move"
        }
        let failureOptions: [Set<String>] = block.filter { $0.name == "server" }.map { server in
            Set(server.arguments.filter { $0.hasPrefix("max_fails=") || $0.hasPrefix("fail_timeout=") })
        }
        if Set(failureOptions).count > 1 {
            pool.comments.append(
                diagnostics.add(
                    .changed,
                    upstream.origin,
                    "the servers differ in max_fails or fail_timeout, but passive_health applies to all of them"
                )
            )
        }
        pool.setBackends(backends, diagnostics)
        importedConfig.pools[index] = pool
    }

    private func backendSetting(_ server: NginxDirective, _ pool: inout ImportedConfig.Pool) -> Setting? {
        var settings = Settings()
        var address = NginxProxyPassTarget.address(server.firstArgument, defaultPort: 80)
        for option in server.arguments.dropFirst() {
            let parts = option.split(separator: "=", maxSplits: 1).map(String.init)
            let (name, value) = (parts.first ?? option, parts.count > 1 ? parts[1] : "")
            switch name {
            case "weight":
                if settings["weight"] != "0" { settings["weight"] = .text("\(Int32(clamping: Int(value) ?? 1))") }
            case "max_conns": if value != "0" { settings["max_connections"] = .text(value) }
            case "backup": settings["backup"] = "true"
            case "down", "drain": settings["weight"] = "0"
            case "max_fails" where value == "0": pool.settings["passive_health"] = "off"
            case "max_fails":
                if pool.settings["passive_health"]?.text == nil {
                    pool.settings["passive_health.consecutive_failures"] = .text(value)
                }
            case "fail_timeout":
                if pool.settings["passive_health"]?.text == nil {
                    let time = DirectiveValueConverter.nginxDuration.convert([value])
                    if time == nil {
                        reportBehaviorDifference(
                            server,
                            "Apus still ejects failing backends; set passive_health: off to keep them"
                        )
                    }
                    pool.settings["passive_health.base_ejection"] = time
                    pool.settings["passive_health.max_ejection"] = time
                }
            case "slow_start":
                diagnostics.add(
                    .notImported,
                    server.text,
                    at: server.position,
                    ImportedConfig.Pool.slowStartAdvice
                )
            case "service": address = (value.contains(".") ? value : "_\(value)._tcp") + "." + server.firstArgument
            default: break
            }
        }
        let isService: Bool = address.hasPrefix("_") || server.arguments.contains { $0.hasPrefix("service=") }
        if settings.isEmpty, !isService { return .text(address) }
        settings.entries.insert(.init(key: isService ? "srv" : "address", value: .text(address)), at: 0)
        return .mapping(settings)
    }

    private func readHashBalancing(_ hash: NginxDirective, _ scope: NginxScope, _ pool: inout ImportedConfig.Pool) {
        let isConsistent = hash.arguments.contains("consistent")
        let subject = scope.subject(ofKey: hash.firstArgument)
        pool.settings["algorithm"] = subject == .client && !isConsistent ? "ip_hash" : "consistent_hash"
        switch subject {
        case .client: break
        case .path: pool.settings["hash_key"] = "path"
        case .header(let name): pool.settings["hash_key.header"] = .text(name)
        case .cookie(let name): pool.settings["hash_key.cookie"] = .text(name)
        default:
            if let key = NginxVariableTranslator(scope: scope).hashKeyTemplate(hash.firstArgument) {
                pool.settings["hash_key"] = .text(key)
                return
            }
            pool.comments.append(
                diagnostics.add(.changed, hash.text, at: hash.position, "unsupported hash key: Apus uses the client IP")
            )
        }
    }

    private func readStickySessions(_ sticky: NginxDirective, _ pool: inout ImportedConfig.Pool) {
        if sticky.firstArgument == "learn", let variable = sticky.option("lookup")?.dropFirst(),
            sticky.option("create")?.lowercased() == "$upstream_\(variable.lowercased())"
        {
            switch NginxBuiltinVariables.conditionSubject(forVariable: String(variable)) {
            case .header(let name):
                diagnostics.addGeneral(ImportedConfig.Pool.appHeaderDifference)
                return pool.settings["sticky.app_header.name"] = .text(name)
            case .cookie(let name):
                diagnostics.add(
                    .mayBreak,
                    sticky.origin,
                    "sticky.app_cookie.name is case-sensitive: spell it as the application does"
                )
                return pool.settings["sticky.app_cookie.name"] = .text(name)
            default: break
            }
        }
        guard sticky.firstArgument == "cookie", sticky.arguments.count > 1 else {
            let advice = "unsupported sticky mode: set sticky.app_cookie to the name of the application's cookie"
            pool.comments.append(diagnostics.add(.notImported, sticky.text, at: sticky.position, advice))
            return
        }
        pool.settings["sticky.cookie.name"] = .text(sticky.arguments[1])
        for option in sticky.arguments.dropFirst(2) {
            let parts = option.split(separator: "=", maxSplits: 1).map(String.init)
            switch parts.first ?? option {
            case "expires":
                pool.settings["sticky.cookie.ttl"] = parts.last.flatMap {
                    DirectiveValueConverter.nginxDuration.convert([$0 == "max" ? "10y" : $0])
                }
            case "domain":
                pool.settings["sticky.cookie.domain"] = parts.last.map { .text(String($0.drop { $0 == "." })) }
            case "path": pool.settings["sticky.cookie.path"] = parts.last.map { .text($0) }
            case "secure": pool.settings["sticky.cookie.secure"] = "true"
            case "samesite": pool.settings["sticky.cookie.same_site"] = parts.last.map { .text($0.lowercased()) }
            default: break
            }
        }
    }

    /// The name of the pool for a `proxy_pass` target: the upstream of that name, or a new pool.
    ///
    /// Nil if the target has no address. Stream servers pass a `streamVariant`, and get a pool for each value.
    func findOrCreatePool(for target: NginxProxyPassTarget, in scope: NginxScope, streamVariant: String? = nil)
        -> String?
    {
        let kind = (target.usesTLS ? "s" : "") + (target.isGRPC ? "c" : "") + (target.isFastCGI ? "f" : "")
        let source: Setting? = sourceAddress(scope.lastDirective(target.isGRPC ? "grpc_bind" : "proxy_bind"), in: scope)
        let tls: Setting? = target.usesTLS ? .mapping(backendTLSSettings(in: scope, target: target)) : nil
        let key: String = ([kind, streamVariant ?? "", source?.text ?? ""] + (tls?.allStrings ?? [])).joined(
            separator: "|"
        )
        let upstream = poolNamesByUpstream[target.authority]
        if let name = poolNamesByTarget[target.authority]?[key] {
            reportConflicts(inPool: upstream ?? name, with: scope)
            let index: Int = importedConfig.findOrAddPool(named: name)
            readHealthCheck(in: scope, &importedConfig.pools[index])
            if streamVariant == nil {
                let settings: Settings = addingHTTPDefaults(
                    to: importedConfig.pools[index].settings,
                    for: target,
                    in: scope
                )
                importedConfig.pools[index].settings = settings
            }
            return name
        }
        let isTaken: Bool = poolNamesByTarget[target.authority] != nil
        var pool = ImportedConfig.Pool(name: upstream ?? poolName(for: target))
        if let upstream, let own = importedConfig.pool(named: upstream) { pool = own }
        // Backends that are reached in two ways, such as with TLS and without, need two pools.
        if upstream == nil || isTaken {
            pool.name = importedConfig.unusedPoolName(pool.name)
        }
        if upstream == nil { pool.settings["backends"] = [.text(target.address)] }
        pool.settings.addMissingEntries(from: directlyMappedSettings(for: .pool, in: scope))
        importedConfig.addSourceProxyDefaults(["timeouts.connect": "60s"], to: &pool.settings)
        if streamVariant == nil { pool.settings = addingHTTPDefaults(to: pool.settings, for: target, in: scope) }
        if mayHaveMultipleBackends(pool), pool.settings["passive_health"]?.text == nil {
            let wait: Setting = "10s"
            importedConfig.addSourceProxyDefaults(
                [
                    "passive_health.consecutive_failures": "1", "passive_health.base_ejection": wait,
                    "passive_health.max_ejection": wait,
                ],
                to: &pool.settings
            )
            let next: NginxDirective? = scope.lastDirective(
                target.isGRPC ? "grpc_next_upstream" : "proxy_next_upstream"
            )
            let reasons = (next?.arguments ?? []).compactMap { reason in
                reason.hasPrefix("http_5") ? Setting.text(String(reason.dropFirst(5))) : nil
            }
            pool.settings["passive_health.statuses"] = reasons.isEmpty ? "off" : .list(reasons)
        }
        pool.settings["protocol"] = target.isGRPC ? "h2" : nil
        pool.settings["fastcgi"] = nil
        if target.isFastCGI { (pool.settings["keepalive"], pool.settings["timeouts.keepalive"]) = (nil, nil) }
        pool.settings["tls"] = tls
        pool.settings["source_addresses"] = source
        readHealthCheck(in: scope, &pool)
        importedConfig.pools[importedConfig.findOrAddPool(named: pool.name)] = pool
        poolNamesByTarget[target.authority, default: [:]][key] = pool.name
        reportConflicts(inPool: upstream ?? pool.name, with: scope)
        return pool.name
    }

    /// Adds nginx's handling of slow and departed clients, unless a directive has changed it.
    private func addingHTTPDefaults(to settings: Settings, for target: NginxProxyPassTarget, in scope: NginxScope)
        -> Settings
    {
        // A FastCGI pool buffers by default, and counts a worker as busy even if its client has left.
        guard !target.isFastCGI else {
            _ = scope.lastDirective("proxy_buffering")
            return settings
        }
        var settings: Settings = settings
        importedConfig.addSourceProxyDefaults(["abort_on_close": "true"], to: &settings)
        // nginx streams gRPC in both directions.
        guard !target.isGRPC else { return settings }
        importedConfig.addSourceProxyDefaults(["request_buffering": "true"], to: &settings)
        // Apus delays no data, so a location with `proxy_buffering off` can share a pool that buffers.
        if scope.isOn("proxy_buffering", default: true) {
            importedConfig.addSourceProxyDefaults(["response_buffering": "true"], to: &settings)
        }
        return settings
    }

    /// Reports the pool-wide directives that differ between a block and the first block that used the pool.
    private func reportConflicts(inPool pool: String, with scope: NginxScope) {
        guard let first = firstScopesByPool[pool] else { return firstScopesByPool[pool] = scope }
        let defaults: [String: String] = [
            "timeouts.connect": "60s", "request_buffering": "on", "abort_on_close": "off",
        ]
        for name in Set(first.mappedNames + scope.mappedNames).sorted() {
            guard case .mappedKey(.pool, let key, let converter)? = NginxDirectiveTable.rulesByDirective[name] else {
                continue
            }
            let both: [NginxDirective?] = [scope.lastDirective(name), first.lastDirective(name)]
            let values: [Setting?] = both.map { converter.convert($0?.arguments ?? [defaults[key] ?? ""]) }
            guard values[0] != values[1], let directive = both[0] ?? both[1] else { continue }
            let advice: String = "all routes to pool \(pool) share one value of \(key): add a pool for each value"
            diagnostics.add(both[0] == nil ? .changed : .notImported, directive.text, at: directive.position, advice)
        }
    }

    /// Translates `proxy_bind` or `grpc_bind`.
    private func sourceAddress(_ bind: NginxDirective?, in scope: NginxScope) -> Setting? {
        guard let bind, bind.firstArgument != "off" else { return nil }
        let address: Setting? = DirectiveValueConverter.sourceAddress.convert(
            bind.arguments.map { scope.uniqueExpansion($0) ?? $0 }
        )
        if address == nil {
            diagnostics.add(.notImported, bind.text, at: bind.position, DirectiveValueConverter.sourceAddressAdvice)
        }
        return address
    }

    /// Whether a pool has, or may get, more than one backend.
    func mayHaveMultipleBackends(_ pool: ImportedConfig.Pool) -> Bool {
        guard let backends = pool.settings["backends"]?.elements, backends.count == 1 else { return true }
        guard let address = backends[0].text ?? backends[0].settings["address"]?.text else { return true }
        // A hostname may resolve to several addresses.
        return !address.hasPrefix("unix:") && !address.hasPrefix("localhost:")
            && address.first.map { $0.isLetter || $0 == "_" || $0 == "$" } == true
    }

    private func poolName(for target: NginxProxyPassTarget) -> String {
        if target.authority.hasPrefix("unix:") {
            return target.authority.split(separator: "/").last.map(String.init) ?? "local"
        }
        if target.authority.hasPrefix("${env:") { return "backend" }
        let parts = target.authority.split(separator: ":")
        guard let host = parts.first, !["127.0.0.1", "localhost"].contains(host) else {
            return "local-\(parts.dropFirst().first ?? "80")"
        }
        return String(host)
    }

    private func backendTLSSettings(in scope: NginxScope, target: NginxProxyPassTarget) -> Settings {
        var tls = Settings()
        let kind = target.isGRPC ? "grpc_ssl_" : "proxy_ssl_"
        // nginx does not verify backend certificates by default.
        if !scope.isOn(kind + "verify") {
            tls["verify"] = "false"
        } else {
            for verify in scope.peek(kind + "verify") {
                diagnostics.add(
                    .mayBreak,
                    verify.origin,
                    "Apus ignores the common name: the backend's certificate needs a subjectAltName"
                )
            }
            tls["ca"] = scope.lastDirective(kind + "trusted_certificate").map { .text(resolvePath($0.firstArgument)) }
            if tls["ca"] != nil {
                tls["verify_depth"] = .text(scope.lastDirective(kind + "verify_depth")?.firstArgument ?? "1")
            }
        }
        let name =
            scope.lastDirective(kind + "name").flatMap { $0.firstArgument == "$proxy_host" ? nil : $0.firstArgument }
            ?? (poolNamesByUpstream[target.authority] == nil ? nil : target.authority)
        if let name, ["$host", "$http_host", "$ssl_server_name"].contains(name) {
            tls["server_name"] = "${host}"
        } else if let name, !name.contains("$"),
            name.contains(".") || name != target.authority || scope.isOn(kind + "verify")
                || scope.isOn(kind + "server_name")
        {
            tls["server_name"] = .text(name)
        }
        if scope.lastDirective(kind + "protocols")?.arguments == ["TLSv1.3"] { tls["minimum_version"] = "1.3" }
        tls["certificate"] = scope.lastDirective(kind + "certificate").map { .text(resolvePath($0.firstArgument)) }
        tls["key"] = scope.lastDirective(kind + "certificate_key").map { .text(resolvePath($0.firstArgument)) }
        return tls
    }

    /// Imports the `health_check` directive of NGINX Plus.
    private func readHealthCheck(in scope: NginxScope, _ pool: inout ImportedConfig.Pool) {
        let checks: [NginxDirective] = scope.allDirectives("health_check")
        guard let check = healthChecksByPool[pool.name] ?? checks.last else { return }
        for other in checks where other.arguments != check.arguments {
            pool.loseSelectionRule(other.text, at: other.position, "a pool has one health_check: combine the checks")
        }
        guard healthChecksByPool.updateValue(check, forKey: pool.name) == nil else { return }
        var settings = Settings(entries: [.init(key: "path", value: "/")])
        let keys = ["fails": "unhealthy_threshold", "passes": "healthy_threshold", "port": "port", "uri": "path"]
        for option in check.arguments {
            let parts = option.split(separator: "=", maxSplits: 1).map(String.init)
            guard parts.count == 2 else { continue }
            if parts[0] == "interval" {
                settings["interval"] = DirectiveValueConverter.nginxDuration.convert([parts[1]])
            }
            if let key = keys[parts[0]] { settings[key] = .text(parts[1]) }
            if parts[0] == "match" {
                pool.loseSelectionRule(
                    check.text,
                    at: check.position,
                    "'match' is not imported: set health_check.expected_statuses and expect"
                )
            }
        }
        settings["expected_statuses"] = "200-399"
        settings["unhealthy_threshold"] = settings["unhealthy_threshold"] ?? "1"
        pool.settings["health_check"] = .mapping(settings)
    }
}
