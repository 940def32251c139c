import Base
import ConfigurationReader

/// A backend server, parsed from an HAProxy `server` line.
struct HAProxyServer {
    let line: HAProxyLine
    let name: String
    /// The address, including the port.
    let address: String
    private(set) var options: [String: String] = [:]
    /// The `server` options that take no value, such as `check` and `backup`.
    private(set) var valuelessOptions: Set<String> = []
    /// Options that are not imported, or that behave differently.
    private(set) var unsupportedOptions: [(option: String, rule: DirectiveImportRule?)] = []
    /// The priority of a backup server, starting at 1.
    ///
    /// Lower tiers are used first.
    var backupTier = 1
    /// The `check_port` or `check_address`, if the pool's health check does not imply it.
    var checkTarget: Settings = Settings()

    init(_ line: HAProxyLine, common: [HAProxyLine]) {
        self.line = line
        name = line.arguments.first ?? ""
        let words: ArraySlice<String> = line.arguments.dropFirst(line.keyword == "server-template" ? 2 : 1)
        address = Self.parseAddress(words.first ?? "", line)
        for defaults in common { parseOptions(defaults.arguments[...]) }
        parseOptions(words.dropFirst())
    }

    private static func parseAddress(_ text: String, _ line: HAProxyLine) -> String {
        var text = text
        for family in ["ipv4@", "ipv6@", "tcp4@", "tcp6@", "tcp@", "mptcp@", "mptcp4@", "mptcp6@"]
        where text.hasPrefix(family) { text.removeFirst(family.count) }
        if text.hasPrefix("/") { return "unix:" + text }
        if text.hasPrefix("unix@") { return "unix:" + text.dropFirst(5) }
        if text.utf8.contains(UInt8(ascii: "$")) {
            text = text.replacing(compiledOnce(#/^\$\{env:(\w+)\}/#)) { "${env:\($0.output.1)|backend}" }
            text = text.replacing(compiledOnce(#/:\$\{env:(\w+)\}$/#)) { ":${env:\($0.output.1)|8080}" }
        }
        guard let offset = portOffset(in: text) else { return NginxProxyPassTarget.address(text, defaultPort: 80) }
        let host = text.prefix { $0 != ":" || text.hasPrefix("[") || text.contains("::") }
        return "\(offset == 0 ? text : String(host))\(Self.portOffsetMarker)\(offset)"
    }

    /// Marks a server address whose port is relative to the listener's, as in HAProxy's `10.0.0.1:+1000`.
    ///
    /// The offset follows the marker. ``ImportedConfig/resolveRelativeServerPorts()`` later replaces both with the
    /// actual port.
    static let portOffsetMarker = ":port+"

    /// Parses the offset that HAProxy adds to the listener's port to get the server's, such as 1000 in `10.0.0.1:+1000`.
    ///
    /// Returns 0 if the address has no port, and nil if it has an absolute one.
    private static func portOffset(in text: String) -> Int? {
        let port: Substring = text.lastIndex(of: ":").map { text[$0...].dropFirst() } ?? ""
        if port.first == "+" || port.first == "-", let offset = Int(port) { return offset }
        let isAddress = text.hasPrefix("[") ? text.hasSuffix("]") : !text.contains(":")
        return isAddress && !text.isEmpty ? 0 : nil
    }

    private mutating func parseOptions(_ words: ArraySlice<String>) {
        var words = words
        while let word = words.popFirst() {
            guard let option = HAProxyKeywordTable.serverOptionRules[word] else {
                if word.hasPrefix("no-"), HAProxyKeywordTable.serverOptionRules[String(word.dropFirst(3))] != nil {
                    valuelessOptions.remove(String(word.dropFirst(3)))
                } else {
                    unsupportedOptions.append((word, nil))
                }
                continue
            }
            var text = word
            if option.takesValue, let value = words.popFirst() {
                options[word] = value
                text += " \(value)"
            } else {
                valuelessOptions.insert(word)
                if word == "enabled" { valuelessOptions.remove("disabled") }
                valuelessOptions.remove(word.hasPrefix("no-") ? String(word.dropFirst(3)) : "no-" + word)
            }
            switch option.rule.resolved(forArguments: options[word].map { [$0] } ?? []) {
            case .handled, .unneeded: break
            case let rule: unsupportedOptions.append((text, rule))
            }
        }
    }

    mutating func disable() { valuelessOptions.insert("disabled") }

    var isBackup: Bool { valuelessOptions.contains("backup") }
    /// Whether health checks are enabled.
    var hasHealthCheck: Bool { valuelessOptions.contains("check") }

    /// Whether HAProxy checks the server over TLS, unless a `connect` rule decides.
    var checksWithTLS: Bool {
        valuelessOptions.contains("check-ssl")
            || valuelessOptions.contains("ssl") && !valuelessOptions.contains("no-check-ssl") && options["port"] == nil
                && options["addr"] == nil
    }

    /// The health check options that Apus sets for a whole pool.
    var healthCheckOptions: [String?] {
        ["inter", "rise", "fall", "check-sni"].map { options[$0] } + ["\(hasHealthCheck) \(checksWithTLS)"]
    }

    /// The server as an entry of `backends`; `sharedName` overrides its name.
    func backendSetting(includesName: Bool, sharedName: String?) -> Setting {
        var settings = Settings()
        // Omit the server's name if it only repeats the server's address.
        let host = address.split(separator: ":").first.map(String.init) ?? address
        if sharedName != nil || includesName && name != host && !address.hasPrefix("unix:"), !address.hasPrefix("_") {
            settings["name"] = .text(NameSanitizer.sanitize(sharedName ?? name))
        }
        let isSRV: Bool = address.hasPrefix("_")
        settings[isSRV ? "srv" : "address"] = .text(isSRV ? host : address)
        settings.entries += checkTarget.entries
        if let weight = options["weight"].flatMap(Int.init), weight != 1 {
            settings["weight"] = .text("\(weight)")
        }
        if let limit = options["maxconn"].flatMap(Int.init), limit > 0 {
            settings["max_connections"] = .text("\(limit)")
        }
        if isBackup { settings["backup"] = backupTier == 1 ? "true" : .text("\(backupTier)") }
        if valuelessOptions.contains("disabled") { settings["weight"] = "0" }
        return settings.entries.count == 1 && !isSRV ? .text(address) : .mapping(settings)
    }
}
