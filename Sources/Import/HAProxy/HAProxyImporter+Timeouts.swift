import ApusConfiguration

// Imports timeouts. HAProxy has none by default, and some timeouts fall back to others.

extension HAProxyImporter {
    private static let maxTimeout: Setting = "24h"

    func readClientTimeouts(_ section: HAProxySection, _ listener: inout ImportedConfig.Listener) {
        let client = section.duration("timeout client", "clitimeout")
        guard listener.kind == .http else {
            listener.settings["timeouts.head"] = section.duration("tcp-request inspect-delay")
            let idle = tcpIdleTimeout(section, section.milliseconds("timeout client", "clitimeout"))
            listener.settings["timeouts.idle"] = idle.flatMap(UnitConverter.formatted)
            return importedConfig.addDefaults(["timeouts.idle": Self.maxTimeout], to: &listener.settings)
        }
        let head = section.duration("timeout http-request")
        listener.settings["timeouts.head"] = head
        listener.settings["timeouts.body"] = client
        listener.settings["timeouts.idle"] = section.duration("timeout http-keep-alive") ?? head ?? client
        importedConfig.addDefaults(
            ["timeouts.body": Self.maxTimeout, "timeouts.idle": Self.maxTimeout],
            to: &listener.settings
        )
    }

    /// The idle timeout of a TCP section, derived from its client, server and tunnel timeouts.
    private func tcpIdleTimeout(_ section: HAProxySection, _ client: Int?) -> Int? {
        let names = (section.allLines("use_backend") + section.allLines("default_backend")).compactMap(
            \.arguments.first
        )
        let sections = section.hasServers ? [section] : names.compactMap { backendSections[$0] }
        let times = sections.map { backend in
            backend.milliseconds("timeout tunnel")
                ?? [client, backend.milliseconds("timeout server", "srvtimeout")].compactMap { $0 }.min()
        }
        return times.contains(nil) ? nil : times.compactMap { $0 }.max() ?? client
    }

    /// Adds defaults for the server timeouts that the section does not set.
    func addDefaultServerTimeouts(_ section: HAProxySection, _ servers: [HAProxyServer], to settings: inout Settings) {
        importedConfig.addDefaults(
            ["timeouts.response": Self.maxTimeout, "timeouts.idle": Self.maxTimeout],
            to: &settings
        )
        // Matches the connect timeout of Linux.
        importedConfig.addDefaults(["timeouts.connect": "2m"], to: &settings)
        guard servers.contains(where: { $0.options["maxconn"] != nil }), let connect = settings["timeouts.connect"]
        else { return }
        importedConfig.addDefaults(["queue.timeout": connect], to: &settings)
    }
}

extension HAProxySection {
    /// The duration argument of the section's last directive with one of the given names.
    fileprivate func duration(_ names: String...) -> Setting? {
        lines.last { names.contains($0.keyword) }.flatMap { ValueConversion.milliseconds.convert($0.arguments) }
    }

    fileprivate func milliseconds(_ names: String...) -> Int? {
        lines.last { names.contains($0.keyword) }.flatMap { UnitConverter.milliseconds($0.arguments.first ?? "") }
    }
}
