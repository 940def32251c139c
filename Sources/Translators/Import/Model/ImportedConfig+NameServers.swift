import ApusConfiguration
import Base
import ConfigurationReader

extension ImportedConfig {
    private static let maxNameServers: Int = 8

    /// Sets `resolver.servers`, which takes no hostnames, so those are resolved now.
    mutating func resolveNameServers(using resolve: (String) -> [String], _ diagnostics: ImportDiagnosticCollector) {
        guard !nameServers.isEmpty else { return }
        var servers: [String] = []
        for (address, origin) in nameServers {
            guard let parts = address.wholeMatch(of: compiledOnce(#/([\w.\-]+)(:\d+)?/#))?.output,
                IPAddress(parts.1) == nil
            else {
                servers.append(address.hasSuffix("]") ? String(address.dropFirst().dropLast()) : address)
                continue
            }
            let found: [String] = resolve(String(parts.1))
            guard !found.isEmpty else {
                let advice: String = "\(parts.1) cannot be resolved on this host: add its address to resolver.servers"
                diagnostics.add(.notImported, origin, advice)
                continue
            }
            let advice: String =
                "\(parts.1) is now \(found.joined(separator: ", ")) on this host: update resolver.servers if that changes"
            comments.append(diagnostics.add(.changed, origin, advice))
            servers += found.map { ip in parts.2.map { (ip.contains(":") ? "[\(ip)]" : ip) + $0 } ?? ip }
        }
        var seen: Set<String> = []
        let unique: [String] = servers.filter { seen.insert($0).inserted }
        guard !unique.isEmpty else { return settings["resolver.interval"] = nil }
        settings["resolver.servers"] = .list(unique.prefix(Self.maxNameServers).map { .text($0) })
    }
}
