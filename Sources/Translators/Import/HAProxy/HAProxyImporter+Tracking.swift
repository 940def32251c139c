import Base
import ConfigurationReader

// Imports `track`, with which a server takes its health from the check of another server.

extension HAProxyImporter {
    private typealias TrackedServer = (section: HAProxySection, server: HAProxyServer)

    /// Gives a pool a copy of the check that its servers track.
    ///
    /// Returns false if no server tracks another, or if one check cannot cover all servers.
    func readTrackedCheck(
        _ section: HAProxySection,
        among sections: [HAProxySection],
        _ servers: inout [HAProxyServer],
        _ pool: inout ImportedConfig.Pool
    ) -> Bool {
        guard servers.contains(where: { $0.options["track"] != nil }) else { return false }
        let tracked: [TrackedServer] = servers.compactMap { checkedServer(for: (section, $0), among: sections) }
        guard tracked.count == servers.count, tracked.allSatisfy({ $0.section.name == tracked[0].section.name })
        else { return false }

        var checked: [HAProxyServer] = tracked.map(\.server)
        var source: ImportedConfig.Pool = ImportedConfig.Pool(name: pool.name)
        readConnectionOptions(checked[0], &source)
        readHealthCheck(tracked[0].section, &checked, &source)
        var check: Settings = source.settings["health_check"]?.settings ?? Settings()
        let targets: [Settings] = zip(servers, checked).compactMap { $0.checkTarget(tracking: $1, port: check["port"]) }
        // Only a check of the traffic port sends a PROXY header.
        let proxyVersion: Setting? =
            check["port"] == nil && checked[0].checkTarget.isEmpty ? source.settings["send_proxy"] : nil
        guard targets.count == servers.count,
            targets.allSatisfy({ ($0.isEmpty ? pool.settings["send_proxy"] : nil) == proxyVersion })
        else { return false }

        for index in servers.indices {
            servers[index].checkTarget = targets[index]
            if checked[index].valuelessOptions.contains("disabled") { servers[index].disable() }
        }
        check["port"] = nil
        check["tls"] = check["tls"] ?? source.settings["tls"] ?? (pool.settings["tls"] == nil ? nil : "off")
        pool.settings["health_check"] = .mapping(check)
        pool.lostSelectionRules += source.lostSelectionRules
        readHealthPolicy(section, servers, &pool)
        return true
    }

    /// Follows a chain of `track` options to the server that has the check.
    private func checkedServer(for start: TrackedServer, among sections: [HAProxySection]) -> TrackedServer? {
        var current: TrackedServer = start
        var visited: Set<FilePosition> = []
        while let path = current.server.options["track"]?.split(separator: "/").map(String.init) {
            let name: String = path.count > 1 ? path[0] : current.section.name
            guard visited.insert(current.server.line.position).inserted,
                !current.server.valuelessOptions.contains("agent-check"),
                let section = sections.first(where: { $0.name == name && $0.hasServers }),
                let server = readServers(in: section).first(where: { $0.name == path.last })
            else { return nil }
            current = (section, server)
        }
        return current.server.hasHealthCheck ? current : nil
    }
}

extension HAProxyServer {
    /// The settings that send this server's checks where those of `other` go, or nil if Apus cannot express that.
    fileprivate func checkTarget(tracking other: Self, port commonPort: Setting?) -> Settings? {
        if other.checkTarget["check_address"] != nil { return other.checkTarget }
        guard let colon = other.address.lastIndex(of: ":") else { return nil }
        let host: Substring = other.address[..<colon]
        let port: String =
            (commonPort ?? other.checkTarget["check_port"])?.text ?? String(other.address[colon...].dropFirst())
        var target: Settings = Settings()
        if address == "\(host):\(port)" { return target }
        guard UInt16(port) != nil else { return nil }
        if address.hasPrefix("\(host):") {
            target["check_port"] = .text(port)
        } else {
            guard IPAddress(String(host.filter { !"[]".contains($0) })) != nil else { return nil }
            target["check_address"] = .text("\(host):\(port)")
        }
        return target
    }
}
