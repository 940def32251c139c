import ConfigurationReader

// Imports timeouts. HAProxy has none by default, and some timeouts fall back to others.

extension HAProxyImporter {
    func readClientTimeouts(_ section: HAProxySection, _ listener: inout ImportedConfig.Listener) {
        let client = section.duration(forKeywords: "timeout client", "clitimeout")
        guard listener.kind == .http else {
            listener.settings["timeouts.head"] = section.duration(forKeywords: "tcp-request inspect-delay")
            let idle = tcpIdleMilliseconds(
                of: section,
                clientTimeout: section.milliseconds(forKeywords: "timeout client", "clitimeout")
            )
            listener.settings["timeouts.idle"] = idle.flatMap(UnitConverter.timeoutSetting)
            return importedConfig.addSourceProxyDefaults(
                ["timeouts.idle": UnitConverter.maxTimeout],
                to: &listener.settings
            )
        }
        let head = section.duration(forKeywords: "timeout http-request")
        listener.settings["timeouts.head"] = head
        listener.settings["timeouts.body"] = client
        listener.settings["timeouts.idle"] = section.duration(forKeywords: "timeout http-keep-alive") ?? head ?? client
        importedConfig.addSourceProxyDefaults(
            ["timeouts.body": UnitConverter.maxTimeout, "timeouts.idle": UnitConverter.maxTimeout],
            to: &listener.settings
        )
    }

    /// The idle timeout of a TCP section in milliseconds, derived from its client, server and tunnel timeouts.
    private func tcpIdleMilliseconds(of section: HAProxySection, clientTimeout: Int?) -> Int? {
        let names = (section.allLines(withKeyword: "use_backend") + section.allLines(withKeyword: "default_backend"))
            .compactMap(
                \.arguments.first
            )
        let sections = section.hasServers ? [section] : names.compactMap { backendSectionsByName[$0] }
        let times = sections.map { backend in
            backend.milliseconds(forKeywords: "timeout tunnel")
                ?? [clientTimeout, backend.milliseconds(forKeywords: "timeout server", "srvtimeout")].compactMap { $0 }
                .min()
        }
        return times.contains(nil) ? nil : times.compactMap { $0 }.max() ?? clientTimeout
    }

    /// Adds defaults for the server timeouts that the section does not set.
    func addDefaultServerTimeouts(_ section: HAProxySection, _ servers: [HAProxyServer], to settings: inout Settings) {
        importedConfig.addSourceProxyDefaults(
            ["timeouts.response": UnitConverter.maxTimeout, "timeouts.idle": UnitConverter.maxTimeout],
            to: &settings
        )
        // Without `timeout connect`, HAProxy waits until Linux gives up, which takes about two minutes.
        importedConfig.addSourceProxyDefaults(["timeouts.connect": "2m"], to: &settings)
        guard servers.contains(where: { $0.options["maxconn"] != nil }), let connect = settings["timeouts.connect"]
        else { return }
        importedConfig.addSourceProxyDefaults(["queue.timeout": connect], to: &settings)
    }
}

extension HAProxySection {
    /// The duration argument of the section's last directive with one of the given names.
    fileprivate func duration(forKeywords keywords: String...) -> Setting? {
        lines.consume { keywords.contains($0.keyword) }.last.flatMap {
            DirectiveValueConverter.haproxyDuration.convert($0.arguments)
        }
    }

    fileprivate func milliseconds(forKeywords keywords: String...) -> Int? {
        lines.consume { keywords.contains($0.keyword) }.last.flatMap {
            UnitConverter.parseHAProxyMilliseconds($0.arguments.first ?? "")
        }
    }
}
