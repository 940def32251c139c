import Base
import ConfigurationReader

// Imports `backend` sections, and the servers of `listen` sections, as pools.

extension HAProxyImporter {
    /// The name of the pool that a section becomes.
    static func poolName(forSection sectionName: String) -> String {
        NameSanitizer.sanitize(sectionName.isEmpty ? "web" : sectionName)
    }

    /// Imports the servers and settings of a `backend` or `listen` section as a pool.
    func readPool(_ section: HAProxySection, among sections: [HAProxySection]) {
        let index = importedConfig.findOrAddPool(named: Self.poolName(forSection: section.name))
        var pool = importedConfig.pools[index]
        // A `listen` section becomes both listeners and a pool. Its unsupported directives are reported with the
        // listeners, so skip them here.
        if section.kind != "listen" { pool.comments = reportUnsupportedDirectives(section) }
        readBalanceAlgorithm(section, &pool)
        pool.settings.addMissingEntries(from: directlyMappedSettings(for: .pool, in: section))
        if let line = section.lastLine(withKeyword: "retries"),
            line.arguments.first.flatMap(Int.init) ?? 0 >= DirectiveValueConverter.maxAttemptsPerRequest
        {
            diagnostics.add(.changed, line.text, at: line.position, DirectiveValueConverter.maxAttemptsAdvice)
        }
        if let retry = section.lastLine(withKeyword: "retry-on") {
            pool.settings["retries.on"] = Self.retryConditions(from: retry)
            if retry.arguments == ["none"] { pool.settings["retries"] = "off" }
        } else if pool.settings["retries"]?.text == nil {
            importedConfig.addSourceProxyDefaults(["retries.on": "connect_failure"], to: &pool.settings)
        }
        var servers = readServers(in: section)
        for server in servers {
            pool.comments += diagnostics.recordAndMakeYAMLComments(
                for: server.unsupportedOptions.compactMap {
                    DirectiveImportRule.diagnostic(
                        for: $0.rule,
                        directive: "\($0.option) of server \(server.name)",
                        arguments: [],
                        at: server.line.position
                    )
                }
            )
        }
        addDefaultServerTimeouts(section, servers, to: &pool.settings)
        for server in servers { readConnectionOptions(server, &pool) }
        if let other = servers.first(where: {
            $0.valuelessOptions.symmetricDifference(servers[0].valuelessOptions).contains {
                $0 == "ssl" || $0.hasPrefix("send-proxy")
            }
        }) {
            let advice = "all backends of a pool share TLS and send_proxy: move this server to a separate pool"
            pool.comments.append(diagnostics.add(.broken, other.line.text, at: other.line.position, advice))
        }
        readStickRule(section, among: sections, &pool)
        readPassiveHealth(servers, &pool)
        if !readTrackedCheck(section, among: sections, &servers, &pool) { readHealthCheck(section, &servers, &pool) }
        readSingleWriter(section, servers, &pool)
        if pool.settings["sticky"] != nil, servers.contains(where: { $0.options["maxconn"] != nil }) {
            pool.settings["sticky.on_full"] = "wait"
        }
        readSourceAddress(section, servers, &pool)
        let serversByName: [String: [HAProxyServer]] = Dictionary(grouping: servers, by: \.name)
        let sharedNames: [String]? = namesForSharedCookie(of: section, servers)
        let backends: [Setting] = servers.enumerated().map { index, server in
            server.backendSetting(
                includesName: server.line.keyword == "server" && serversByName[server.name]?.count == 1,
                sharedName: sharedNames?[index]
            )
        }
        pool.setBackends(Array(zip(backends, servers.map(\.line.origin))), diagnostics)
        readFastCGI(section, servers, among: sections, &pool)
        importedConfig.pools[index] = pool
    }

    /// Reads the `server` lines of a section, and assigns the backup servers to tiers.
    func readServers(in section: HAProxySection) -> [HAProxyServer] {
        var servers: [HAProxyServer] = []
        var defaults: [HAProxyLine] = []
        for line in section.lines.consume(where: {
            ["default-server", "server", "server-template"].contains($0.keyword)
        }) {
            if line.keyword == "default-server" {
                defaults.append(line)
            } else {
                servers.append(HAProxyServer(line, common: defaults))
            }
        }
        let hasAllBackups = section.lastLine(withKeyword: "option allbackups") != nil
        let backups = servers.indices.filter { servers[$0].isBackup }
        // Without `option allbackups`, HAProxy uses only the first healthy backup server.
        if !hasAllBackups, backups.count > 1 {
            for (tier, index) in backups.enumerated() { servers[index].backupTier = tier + 1 }
        }
        return servers
    }

    /// Imports `source` if it gives all servers the same fixed address.
    private func readSourceAddress(
        _ section: HAProxySection,
        _ servers: [HAProxyServer],
        _ pool: inout ImportedConfig.Pool
    ) {
        let common: HAProxyLine? = section.lastLine(withKeyword: "source")
        guard let line = servers.first(where: { $0.options["source"] != nil })?.line ?? common else { return }
        let sources: [[String]] = servers.map { server in
            server.options["source"] == nil
                ? common?.arguments ?? [] : ["source", "usesrc"].compactMap { server.options[$0] }
        }
        if Set(sources).count <= 1,
            let address = DirectiveValueConverter.sourceAddress.convert(sources.first ?? line.arguments)
        {
            pool.settings["source_addresses"] = address
        } else {
            pool.comments.append(
                diagnostics.add(.notImported, line.text, at: line.position, DirectiveValueConverter.sourceAddressAdvice)
            )
        }
    }

    /// Imports passive health checks, which HAProxy runs only with `observe`.
    private func readPassiveHealth(_ servers: [HAProxyServer], _ pool: inout ImportedConfig.Pool) {
        if servers.contains(where: { $0.options["on-marked-down"] == "shutdown-sessions" }) {
            pool.settings["on_down"] = "close"
        }
        guard let observing = servers.first(where: { $0.options["observe"] != nil }) else {
            return importedConfig.addSourceProxyDefaults(["passive_health": "off"], to: &pool.settings)
        }
        pool.settings["passive_health.consecutive_failures"] = .text(observing.options["error-limit"] ?? "10")
        if observing.options["observe"] == "layer7" { pool.settings["passive_health.statuses"] = "500-599" }
    }

    private static func retryConditions(from retryOnLine: HAProxyLine) -> Setting {
        var reasons: [Setting] = []
        for word in retryOnLine.arguments {
            switch word {
            case "conn-failure": reasons.append("connect_failure")
            case "empty-response", "junk-response", "0rtt-rejected", "response-timeout": reasons.append("reset")
            case "all-retryable-errors": reasons += ["connect_failure", "reset", "500", "502", "503", "504"]
            default: if Int(word) != nil { reasons.append(.text(word)) }
            }
        }
        return .list(reasons.reduce(into: []) { if !$0.contains($1) { $0.append($1) } })
    }

    /// Reads how to connect to a server; in Apus this is the same for all backends of a pool.
    func readConnectionOptions(_ server: HAProxyServer, _ pool: inout ImportedConfig.Pool) {
        if server.valuelessOptions.contains("ssl"), pool.settings["tls"] == nil {
            pool.settings["tls"] = tlsSetting(of: server, sni: server.options["sni"])
        }
        if server.options["proto"] == "h2" || server.options["alpn"]?.hasPrefix("h2") ?? false {
            let negotiates: Bool = pool.settings["tls"] != nil && server.options["alpn"]?.contains("http/1") == true
            pool.settings["protocol"] = negotiates ? "auto" : "h2"
        }
        if server.valuelessOptions.contains("send-proxy") { pool.settings["send_proxy"] = "v1" }
        if server.valuelessOptions.contains(where: { $0.hasPrefix("send-proxy-v2") }) {
            pool.settings["send_proxy"] = "v2"
        }
    }

    /// The TLS settings for a server's traffic or checks, where `sni` is a sample expression.
    func tlsSetting(of server: HAProxyServer, sni: String?) -> Setting {
        var tls = Settings()
        let name =
            sni?.wholeMatch(of: compiledOnce(#/str\(([^)]+)\)/#)).map { String($0.output.1) }
            ?? server.options["verifyhost"]
        tls["server_name"] = name.map { .text($0) }
        if name == nil, let sni, HAProxySampleFetch(sni).requestAttribute == .host || sni == "ssl_fc_sni" {
            tls["server_name"] = "${host}"
        }
        if (server.options["verify"] ?? globalSection.lastLine(withKeyword: "ssl-server-verify")?.arguments.first)
            == "none"
        {
            tls["verify"] = "false"
        } else {
            tls["ca"] = server.options["ca-file"].flatMap {
                $0.hasPrefix("@") ? nil : .text(resolvePath($0, baseDirectoryKeyword: "ca-base"))
            }
            if tls["server_name"] == nil {
                let advice =
                    "the certificate must match the host in the address; set tls.server_name to override"
                diagnostics.add(.changed, "ssl of server \(server.name)", at: server.line.position, advice)
            }
        }
        if let pair = server.options["crt"].flatMap({ certificates(named: $0).first }) {
            tls["certificate"] = pair.settings["certificate"] ?? pair
            tls["key"] = pair.settings["key"]
        }
        return tls.isEmpty ? ["verify": "true"] : .mapping(tls)
    }

    // MARK: Balancing

    private func readBalanceAlgorithm(_ section: HAProxySection, _ pool: inout ImportedConfig.Pool) {
        let isConsistent = section.lastLine(withKeyword: "hash-type")?.arguments.first == "consistent"
        if let balance = section.lastLine(withKeyword: "balance") {
            let words = balance.arguments
            var fetch = HAProxySampleFetch(words.first == "hash" ? words.dropFirst().first ?? "" : words.first ?? "")
            if words.first == "url_param" { fetch.argument = words.dropFirst().first ?? "" }
            switch (fetch.name, fetch.requestAttribute) {
            case ("roundrobin", _), ("static-rr", _), ("", _): break
            case ("first", _)
            where section.listenerKind == .tcp && readServers(in: section).count(where: { !$0.isBackup }) > 1:
                let advice: String = "mark all servers but the first as backups, or choose an algorithm"
                pool.loseSelectionRule(balance.text, at: balance.position, advice)
            case ("leastconn", _): pool.settings["algorithm"] = "least_connections"
            case ("random", _):
                pool.settings["algorithm"] = "random"
                if words.first != "random" {
                    diagnostics.add(.changed, balance.text, at: balance.position, "Apus ignores the number of draws")
                }
            case ("source", _), (_, .client): pool.settings["algorithm"] = isConsistent ? "consistent_hash" : "ip_hash"
            case ("uri", _) where words.contains("whole"):
                Self.setHashKey(kind: "text", value: "${path}?${query}", in: &pool)
            case ("uri", _), (_, .path): Self.setHashKey(kind: "path", value: "path", in: &pool)
            case (_, .header(let name)): Self.setHashKey(kind: "header", value: name, in: &pool)
            case (_, .host): Self.setHashKey(kind: "header", value: "host", in: &pool)
            case (_, .cookie(let name)): Self.setHashKey(kind: "cookie", value: name, in: &pool)
            case (_, .query(let name)) where !name.isEmpty:
                Self.setHashKey(kind: "text", value: "${query:\(name)}", in: &pool)
            default:
                if let name = HAProxyFormatTranslator.variableName(of: fetch, mapTranslator) {
                    Self.setHashKey(kind: "text", value: "${\(name)}", in: &pool)
                    break
                }
                pool.comments.append(
                    diagnostics.add(
                        .changed,
                        balance.text,
                        at: balance.position,
                        "unsupported algorithm: Apus uses round robin"
                    )
                )
            }
        }
        reportIgnoredBalanceOptions(section, &pool)
        if let cookie = section.lastLine(withKeyword: "cookie"), let name = cookie.arguments.first,
            singleServerPersistenceCookie(of: section) == nil
        {
            readStickyCookie(cookie, cookieName: name, into: &pool)
        }
        // HAProxy ignores `hash-balance-factor` with `hash-type map-based`.
        if isConsistent {
            pool.setHashBalanceFactor(section.lastLine(withKeyword: "hash-balance-factor")?.arguments.first)
        }
    }

    /// Reports the `balance` options that are ignored.
    private func reportIgnoredBalanceOptions(_ section: HAProxySection, _ pool: inout ImportedConfig.Pool) {
        guard let balance = section.lastLine(withKeyword: "balance") else { return }
        let parts = ["len": "Apus hashes the whole path", "depth": "Apus hashes the whole path"]
            .merging(["check_post": "Apus does not hash the body", "use_domain_only": "Apus hashes the whole host"]) {
                $1
            }
        for word in balance.arguments.dropFirst() {
            guard let advice = parts[word] else { continue }
            pool.comments.append(diagnostics.add(.changed, balance.text, at: balance.position, advice))
        }
    }

    private static func setHashKey(kind: String, value: String, in pool: inout ImportedConfig.Pool) {
        pool.settings["algorithm"] = "consistent_hash"
        pool.settings[["path", "text"].contains(kind) ? "hash_key" : "hash_key.\(kind)"] = .text(value)
    }

    private func readStickyCookie(_ line: HAProxyLine, cookieName: String, into pool: inout ImportedConfig.Pool) {
        let words = line.arguments
        // Without `insert`, HAProxy puts a server's name into the application's own cookie.
        guard words.contains("insert") else { return pool.settings["sticky.app_cookie.name"] = .text(cookieName) }
        pool.settings["sticky.cookie.name"] = .text(cookieName)
        for (key, option) in [("ttl", "maxlife"), ("ttl", "maxidle"), ("domain", "domain")] {
            guard let index = words.firstIndex(of: option), words.indices.contains(index + 1) else { continue }
            let value = words[index + 1]
            pool.settings["sticky.cookie.\(key)"] =
                key == "ttl"
                ? UnitConverter.parseMilliseconds(value, defaultUnitMilliseconds: 1_000).map { .text("\($0 / 1_000)s") }
                : .text(String(value.drop { $0 == "." }))
        }
        if words.contains("maxlife") {
            diagnostics.add(
                .changed,
                line.text,
                at: line.position,
                "Apus renews the cookie of an active client beyond maxlife"
            )
        }
        for attribute in line.cookieAttributes {
            switch attribute.lowercased() {
            case "secure": pool.settings["sticky.cookie.secure"] = "true"
            case "httponly": break
            case let text where text.hasPrefix("samesite="):
                pool.settings["sticky.cookie.same_site"] = .text(String(text.trimmingPrefix("samesite=")))
            default:
                diagnostics.add(
                    .notImported,
                    "attr \(attribute)",
                    at: line.position,
                    "set cookie attributes in sticky.cookie"
                )
            }
        }
    }
}
