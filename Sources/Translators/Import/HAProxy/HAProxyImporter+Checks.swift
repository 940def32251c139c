import Base
import ConfigurationReader

// Imports the health checks and other rules that decide which servers may get traffic.

extension HAProxyImporter {
    private static let roleCheckAdvice: String = "write a health_check that passes only on the right backends"

    func readHealthCheck(_ section: HAProxySection, _ servers: inout [HAProxyServer], _ pool: inout ImportedConfig.Pool)
    {
        for server in servers where server.options["track"] != nil || server.valuelessOptions.contains("agent-check") {
            let advice: String =
                server.options["track"] == nil
                ? "agent-check is not supported: \(Self.roleCheckAdvice)"
                : "the tracked check cannot be copied: \(Self.roleCheckAdvice)"
            pool.loseSelectionRule("server \(server.name)", at: server.line.position, advice)
        }
        guard let server = servers.first(where: \.hasHealthCheck) else {
            guard let line = servers.first(where: { $0.options["slowstart"] != nil })?.line else { return }
            diagnostics.add(.notImported, line.text, at: line.position, ImportedConfig.Pool.slowStartAdvice)
            return
        }
        var check: HAProxyHealthCheck = HAProxyHealthCheck(section, server: server)
        check.assignTargets(to: &servers)
        for line in check.unsupportedLines {
            pool.loseSelectionRule(line.text, at: line.position, "unsupported check: \(Self.roleCheckAdvice)")
        }
        pool.settings["health_check"] = .mapping(check.settings)
        let isSeparate: Bool = check.settings["port"] != nil || servers.contains { !$0.checkTarget.isEmpty }
        let name: String? = check.connectOption("sni") ?? server.options["check-sni"]
        if !check.connectOptions.contains("ssl"), !(check.connectOptions.contains("default") && server.checksWithTLS) {
            if pool.settings["tls"] != nil { pool.settings["health_check.tls"] = "off" }
        } else if isSeparate || name != nil || pool.settings["tls"] == nil {
            pool.settings["health_check.tls"] = tlsSetting(of: server, sni: name.map { "str(\($0))" })
        }
        importedConfig.addSourceProxyDefaults(
            ["health_check.interval": "2s", "health_check.timeout": "2s", "health_check.healthy_threshold": "2"],
            to: &pool.settings
        )
        readHealthPolicy(section, servers, &pool)
        if isSeparate || pool.settings["send_proxy"] == nil,
            server.valuelessOptions.contains("check-send-proxy") || check.connectOptions.contains("send-proxy")
        {
            report(
                "check",
                of: server,
                "Apus checks send a PROXY header only to the traffic port of a pool with send_proxy"
            )
        }
        for option in ["fastinter", "downinter"] where server.options[option] != nil {
            report(option, of: server, "Apus checks unhealthy backends at the normal interval")
        }
        for other in servers where other.healthCheckOptions != server.healthCheckOptions {
            report("check", of: other, "the whole pool uses the health check of \(server.name)")
        }
    }

    /// Imports how a pool with a health check treats failed and recovered servers.
    func readHealthPolicy(_ section: HAProxySection, _ servers: [HAProxyServer], _ pool: inout ImportedConfig.Pool) {
        if section.listenerKind == .tcp { pool.settings["strict_health"] = "true" }
        if let time = servers.lazy.compactMap({ $0.options["slowstart"] }).first {
            pool.settings["slow_start.window"] = DirectiveValueConverter.haproxyDuration.convert([time])
        }
    }

    /// Imports the recipes that send all connections to one server.
    func readSingleWriter(_ section: HAProxySection, _ servers: [HAProxyServer], _ pool: inout ImportedConfig.Pool) {
        let check: Settings = pool.settings["health_check"]?.settings ?? Settings()
        if let stick = section.singleWriterLine {
            stick.receipt.consume()
            pool.settings["single_active"] = "true"
            if check.isEmpty {
                pool.loseSelectionRule(stick.text, at: stick.position, "single_active needs a health_check")
            }
        }
        if let server = servers.first(where: { $0.options["on-marked-up"] == "shutdown-backup-sessions" }) {
            let tiers: Set<Int> = Set(servers.map { $0.isBackup ? $0.backupTier : 0 })
            let usesOneServer: Bool =
                tiers.count == servers.count && section.lastLine(withKeyword: "server-template") == nil
            if pool.isStrict, usesOneServer || section.singleWriterLine != nil {
                pool.settings["single_active"] = ["failback": "true"]
                pool.settings["drain_deadline"] = "0s"
            } else {
                report(
                    "on-marked-up",
                    of: server,
                    "sessions stay on backups; for one writer, set single_active: {failback: true}"
                )
            }
        }
        // One backend serves all clients, and a single response must not move it.
        if pool.settings["single_active"] != nil {
            (pool.settings["sticky.table"], pool.settings["health_check.drain_statuses"]) = (nil, nil)
        }
        if let line = section.lastLine(withKeyword: "http-check disable-on-404"), check["path"] != nil {
            let drains: Bool = pool.settings["health_check.drain_statuses"] != nil
            let advice: String =
                drains
                ? "sessions leave a draining backend after sticky.drain_deadline, by default 5m"
                : "a backend that returns 404 is marked down, not drained"
            let lastResort: String = "if all backends return 404, they keep serving: for 503, set strict_health"
            if drains, !pool.isStrict { diagnostics.add(.changed, line.text, at: line.position, lastResort) }
            if !drains || pool.settings["sticky"] != nil {
                diagnostics.add(.changed, line.text, at: line.position, advice)
            }
        }
        // A check that only tests liveness, such as a Redis PING, cannot replace these rules.
        let exchange: [String] = ["steps", "path", "expect"].flatMap { check[$0]?.allStrings ?? [] }
        let testsRole: Bool = exchange.contains { $0.contains(compiledOnce(#/(?i)master|primary|leader|read-write/#)) }
        for line in section.allLines(withKeyword: "use-server") where line.testsServerState(in: section) {
            let advice: String = "conditions on server state are not supported: "
            if testsRole {
                pool.comments.append(
                    diagnostics.add(.notImported, line.text, at: line.position, advice + "only the role check decides")
                )
            } else {
                pool.loseSelectionRule(line.text, at: line.position, advice + Self.roleCheckAdvice)
            }
        }
    }

    private func report(_ option: String, of server: HAProxyServer, _ advice: String) {
        diagnostics.add(.changed, "\(option) of server \(server.name)", at: server.line.position, advice)
    }
}

extension HAProxySection {
    /// A stick rule of a TCP section whose key is the same for all clients, such as `stick on dst`.
    var singleWriterLine: HAProxyLine? {
        guard listenerKind == .tcp else { return nil }
        return lines.last {
            ["stick on", "stick match"].contains($0.keyword)
                && ($0.arguments.first ?? "").contains(
                    compiledOnce(#/^(dst|dst_port|[bf]e_(id|name)|always_true|(int|str)\(.*\))$/#)
                )
        }
    }
}

extension HAProxyLine {
    func testsServerState(in section: HAProxySection) -> Bool {
        textWithACLDefinitions(of: section).contains(compiledOnce(#/nbsrv|srv_is_up/#))
    }
}
