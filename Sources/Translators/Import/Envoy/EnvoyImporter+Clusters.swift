import ConfigurationReader

// Imports Envoy clusters as pools.

extension EnvoyImporter {
    /// Imports an Envoy cluster as a pool, tolerating missing fields.
    func readCluster(_ cluster: EnvoyValue) {
        let index = importedConfig.findOrAddPool(named: NameSanitizer.sanitize(cluster["name"]?.text ?? "web"))
        var pool = importedConfig.pools[index]
        pool.comments = reportUnsupportedFields(in: cluster, messageType: "cluster")
        let algorithms = [
            "LEAST_REQUEST": "least_connections", "RANDOM": "random", "RING_HASH": "consistent_hash",
            "MAGLEV": "maglev",
        ]
        pool.settings["algorithm"] = cluster["lb_policy"]?.text.flatMap { algorithms[$0.uppercased()] }.map {
            .text($0)
        }
        let factor = cluster["common_lb_config", "consistent_hashing_lb_config", "hash_balance_factor"]
        pool.setHashBalanceFactor((factor?["value"] ?? factor)?.text)
        if usesHTTP2(cluster) { pool.settings["protocol"] = "h2" }
        let backends = backendSettings(cluster)
        if !backends.isEmpty { pool.settings["backends"] = .list(backends) }
        let checks = cluster["health_checks"]?.elements ?? []
        pool.settings["health_check"] = checks.first.map { healthCheckSetting($0, of: cluster) }
        let endpoints: [EnvoyValue] = (cluster["load_assignment", "endpoints"]?.elements ?? []).flatMap {
            $0["lb_endpoints"]?.elements ?? []
        }
        if let check = checks.first,
            checks.count > 1 || check["custom_health_check"] != nil || check["alt_port"] != nil
                || check["http_health_check", "receive"]?.elements.isEmpty == false
                || (check["tcp_health_check", "receive"]?.elements ?? []).enumerated().contains(where: {
                    $0.offset > 0 || $0.element["text"] == nil
                })
                || endpoints.contains(where: { $0["endpoint", "health_check_config"] != nil })
        {
            let advice: String = "only part of these checks is imported: complete health_check and check_port"
            pool.loseSelectionRule("health_checks", at: filePosition(ofLine: check.line), advice)
        }
        if let ejection = cluster["outlier_detection"] {
            pool.settings["passive_health"] = Self.passiveHealthSetting(ejection)
        }
        // Envoy's default connect timeout is 5 seconds.
        let connect = cluster["connect_timeout"]?.durationSetting
        if let connect { pool.settings["timeouts.connect"] = connect }
        let protocols = [cluster] + (cluster["typed_extension_protocol_options"]?.entries.map(\.document) ?? [])
        pool.settings["timeouts.keepalive"] =
            protocols.lazy.compactMap {
                $0["common_http_protocol_options", "idle_timeout"]?.timeoutSetting
            }.first
        for limit in cluster["circuit_breakers", "thresholds"]?.elements.prefix(1) ?? [] {
            pool.settings["max_connections"] = limit["max_requests"]?.text.map { .text($0) }
            pool.settings["queue.limit"] = limit["max_pending_requests"]?.text.map { .text($0) }
        }
        readPanicThreshold(cluster, &pool)
        if let window = cluster["slow_start_config", "slow_start_window"]?.durationSetting {
            pool.settings["slow_start.window"] = window
        }
        readUpstreamTLS(cluster, &pool)
        readDNSResolver(from: cluster)
        importedConfig.addSourceProxyDefaults(["timeouts.connect": "5s", "passive_health": "off"], to: &pool.settings)
        importedConfig.pools[index] = pool
    }

    private func readPanicThreshold(_ cluster: EnvoyValue, _ pool: inout ImportedConfig.Pool) {
        // Envoy's panic threshold is a percentage of healthy hosts, 50 by default.
        let healthy = cluster["common_lb_config", "healthy_panic_threshold", "value"]?.text.flatMap(Double.init)
        if let healthy, !(0.0...100.0).contains(healthy) {
            let position = filePosition(ofLine: cluster.line)
            pool.comments.append(
                diagnostics.add(.notImported, "healthy_panic_threshold", at: position, "must be from 0 to 100")
            )
        } else if let healthy {
            let percent: Int = healthy == 0 ? 0 : min(max(Int(healthy), 1), 99)
            pool.settings["panic_threshold"] = percent == 0 ? "off" : .text("\(100 - percent)")
            if Double(percent) != healthy {
                let position: FilePosition = filePosition(ofLine: cluster.line)
                pool.comments.append(
                    diagnostics.add(.changed, "healthy_panic_threshold", at: position, "was imported as \(percent)")
                )
            }
        } else if pool.settings["health_check"] != nil {
            importedConfig.addSourceProxyDefaults(["panic_threshold": "50"], to: &pool.settings)
        }
    }

    /// Imports the DNS servers and refresh interval.
    ///
    /// A node has one resolver for all pools.
    func readDNSResolver(from document: EnvoyValue) {
        let resolvers =
            document["typed_dns_resolver_config", "typed_config", "resolvers"]
            ?? document["dns_resolution_config", "resolvers"] ?? document["dns_resolvers"]
        let servers = (resolvers?.elements ?? []).compactMap { Self.parseAddress($0).map { Setting.text($0.text) } }
        let values = [
            ("resolver.servers", servers.isEmpty ? nil : Setting.list(Array(servers.prefix(8)))),
            ("resolver.interval", document["dns_refresh_rate"]?.durationSetting),
        ]
        for case (let key, let value?) in values {
            if importedConfig.settings[key] == nil { importedConfig.settings[key] = value }
            let advice = "\(key) applies to all pools; the first value in the file is used"
            diagnostics.add(.changed, "name servers", at: filePosition(ofLine: document.line), advice)
        }
    }

    private func usesHTTP2(_ cluster: EnvoyValue) -> Bool {
        if cluster["http2_protocol_options"] != nil { return true }
        let options = cluster["typed_extension_protocol_options"]?.entries.map(\.document) ?? []
        return options.contains { $0["explicit_http_config", "http2_protocol_options"] != nil }
    }

    private func backendSettings(_ cluster: EnvoyValue) -> [Setting] {
        let isLogicalDNS = cluster["type"]?.text?.uppercased() == "LOGICAL_DNS"
        var backends: [Setting] = []
        for group in cluster["load_assignment", "endpoints"]?.elements ?? [] {
            for endpoint in group["lb_endpoints"]?.elements ?? [] {
                guard let address = Self.parseAddress(endpoint["endpoint", "address"]) else { continue }
                var settings = Settings(entries: [.init(key: "address", value: .text(address.text))])
                settings["weight"] = endpoint["load_balancing_weight"]?.text.flatMap(Int.init).map { .text("\($0)") }
                settings["zone"] = group["locality", "zone"]?.text.map { .text($0) }
                settings["backup"] = group["priority"]?.text.flatMap(Int.init).flatMap {
                    $0 > 0 ? .text("\($0)") : nil
                }
                if isLogicalDNS, address.text.contains(where: \.isLetter), !address.text.hasPrefix("[") {
                    settings["addresses"] = "one"
                }
                backends.append(settings.entries.count == 1 ? .text(address.text) : .mapping(settings))
            }
        }
        return backends + (cluster["hosts"]?.elements ?? []).compactMap { Self.parseAddress($0).map { .text($0.text) } }
    }

    // MARK: Health

    private func healthCheckSetting(_ check: EnvoyValue, of cluster: EnvoyValue) -> Setting {
        var settings = Settings()
        if let http = check["http_health_check"] {
            settings["method"] = http["method"]?.text.flatMap { $0 == "GET" ? nil : .text($0) }
            settings["path"] = http["path"]?.text.map { .text($0) }
            settings["host"] = (http["host"] ?? cluster["name"])?.text.map { .text($0) }
            let statuses = (http["expected_statuses"]?.elements ?? []).compactMap { status -> Setting? in
                // Envoy's status ranges exclude their upper bound.
                guard let start = status["start"]?.text.flatMap(Int.init),
                    let end = status["end"]?.text.flatMap(Int.init)
                else {
                    return status.text.map { .text($0) }
                }
                guard start >= 0, end >= 0 else { return .text("\(start)-\(end)") }
                return end - start == 1 ? .text("\(start)") : .text("\(start)-\(end - 1)")
            }
            if !statuses.isEmpty { settings["expected_statuses"] = statuses.count == 1 ? statuses[0] : .list(statuses) }
        } else if let call = check["grpc_health_check"] {
            settings["type"] = "grpc"
            settings["service"] = call["service_name"]?.text.map { .text($0) }
        } else {
            settings["type"] = "tcp"
            if let response = check["tcp_health_check", "receive"]?.elements.first?["text"]?.text {
                settings["send.hex"] = check["tcp_health_check", "send", "text"]?.text.map { .text($0) }
                settings["expect.hex"] = .text(response)
            }
        }
        settings["interval"] = check["interval"]?.durationSetting
        settings["timeout"] = check["timeout"]?.durationSetting
        settings["healthy_threshold"] = check["healthy_threshold"]?.text.map { .text($0) }
        settings["unhealthy_threshold"] = check["unhealthy_threshold"]?.text.map { .text($0) }
        return .mapping(settings)
    }

    private static func passiveHealthSetting(_ detection: EnvoyValue) -> Setting? {
        var settings = Settings()
        let failures = detection["consecutive_5xx"] ?? detection["consecutive_gateway_failure"]
        settings["consecutive_failures"] = failures?.text.map { .text($0) }
        if detection["consecutive_5xx"] != nil || failures == nil { settings["statuses"] = "500-599" }
        settings["base_ejection"] = detection["base_ejection_time"]?.durationSetting ?? "30s"
        settings["max_ejection"] = detection["max_ejection_time"]?.durationSetting
        settings["max_ejected_percent"] = detection["max_ejection_percent"]?.text.map { .text($0) } ?? "10"
        return .mapping(settings)
    }

    // MARK: TLS

    private func readUpstreamTLS(_ cluster: EnvoyValue, _ pool: inout ImportedConfig.Pool) {
        guard let context = cluster.tlsContext else { return }
        let common = context["common_tls_context"]
        var tls = Settings()
        let checks = common.flatMap(validationContext)
        // Envoy verifies no certificate unless a CA is configured.
        if let trustedCA = checks?["trusted_ca"] {
            // If the CA is not given as a file, use a placeholder path, so that the pool does not trust other CAs.
            let file = trustedCA["filename"]?.text ?? "/etc/apus/\(pool.name)-ca.pem"
            tls["verify_depth"] = checks?["max_verify_depth"]?.text.map { .text($0) }
            tls["ca"] = file.hasPrefix("/etc/ssl/certs/ca-") && tls["verify_depth"] == nil ? nil : .text(file)
        } else {
            tls["verify"] = "false"
        }
        for entry in checks?.entries ?? [] where !["trusted_ca", "max_verify_depth"].contains(entry.key) {
            let advice = "Apus verifies backend certificates only against tls.ca and tls.server_name"
            pool.comments.append(diagnostics.add(.notImported, entry.key, at: filePosition(ofLine: entry.line), advice))
        }
        tls["server_name"] = context["sni"]?.text.map { .text($0) }
        let pair = common?["tls_certificates"]?.elements.first
        tls["certificate"] = pair?["certificate_chain", "filename"]?.text.map { .text($0) }
        tls["key"] = pair?["private_key", "filename"]?.text.map { .text($0) }
        pool.settings["tls"] = tls.isEmpty ? ["verify": "true"] : .mapping(tls)
    }
}
