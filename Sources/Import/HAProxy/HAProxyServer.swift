import ApusConfiguration

/// A backend server, parsed from an HAProxy `server` line.
struct HAProxyServer {
    let line: HAProxyLine
    let name: String
    /// The address, including the port.
    let address: String
    private(set) var options: [String: String] = [:]
    /// The `server` options that take no value, such as `check` and `backup`.
    private(set) var flags: Set<String> = []
    /// Options that are not imported, or that behave differently.
    private(set) var unsupportedOptions: [(option: String, rule: DirectiveRule?)] = []
    /// The priority of a backup server, starting at 1.
    ///
    /// Lower tiers are used first.
    var backupTier = 1

    init(_ line: HAProxyLine, common: [HAProxyLine]) {
        self.line = line
        name = line.arguments.first ?? ""
        address = Self.address(line.arguments.dropFirst().first ?? "", line)
        for defaults in common { parseOptions(defaults.arguments[...]) }
        parseOptions(line.arguments.dropFirst(2))
    }

    private static func address(_ text: String, _ line: HAProxyLine) -> String {
        var text = text
        for family in ["ipv4@", "ipv6@", "tcp4@", "tcp6@", "tcp@", "mptcp@", "mptcp4@", "mptcp6@"]
        where text.hasPrefix(family) { text.removeFirst(family.count) }
        if text.hasPrefix("/") { return "unix:" + text }
        if text.hasPrefix("unix@") { return "unix:" + text.dropFirst(5) }
        text = text.replacing(#/^\$\{env:(\w+)\}/#) { "${env:\($0.output.1)|backend}" }
        text = text.replacing(#/:\$\{env:(\w+)\}$/#) { ":${env:\($0.output.1)|8080}" }
        guard let offset = portOffset(in: text) else { return NginxTarget.address(text, port: 80) }
        let host = text.prefix { $0 != ":" || text.hasPrefix("[") || text.contains("::") }
        return "\(offset == 0 ? text : String(host))\(Self.portOffsetMarker)\(offset)"
    }

    /// A placeholder for the port that the client connected to, followed by an offset.
    ///
    /// See ``ImportedConfig/resolvePorts()``.
    static let portOffsetMarker = ":port+"

    /// The offset from the client's destination port: 0 if no port is given, nil for an absolute port.
    private static func portOffset(in text: String) -> Int? {
        if let match = text.firstMatch(of: #/:([+-]\d+)$/#) { return Int(match.output.1) }
        let isAddress = text.hasPrefix("[") ? text.hasSuffix("]") : !text.contains(":")
        return isAddress && !text.isEmpty ? 0 : nil
    }

    private mutating func parseOptions(_ words: ArraySlice<String>) {
        var words = words
        while let word = words.popFirst() {
            guard let option = HAProxyKeywordTable.serverOptions[word] else {
                if word.hasPrefix("no-") {
                    flags.remove(String(word.dropFirst(3)))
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
                flags.insert(word)
            }
            switch option.rule.resolved(for: options[word].map { [$0] } ?? []) {
            case .handled, .unneeded: break
            case let rule: unsupportedOptions.append((text, rule))
            }
        }
    }

    var isBackup: Bool { flags.contains("backup") }
    /// Whether health checks are enabled.
    var hasHealthCheck: Bool { flags.contains("check") }

    /// The options that affect the server's health check.
    var checkOptions: [String?] {
        ["inter", "rise", "fall", "port", "addr"].map { options[$0] } + [flags.contains("check-ssl") ? "ssl" : nil]
    }

    /// The server as an entry of `backends`.
    func backendSetting(isNamed: Bool) -> Setting {
        var settings = Settings()
        // Omit a name that only repeats the address.
        let host = address.split(separator: ":").first.map(String.init) ?? address
        if isNamed, name != host, !address.hasPrefix("unix:") { settings["name"] = .text(NameSanitizer.sanitize(name)) }
        settings["address"] = .text(address)
        if let weight = options["weight"].flatMap(Int.init), weight != 1 {
            settings["weight"] = .text("\(min(weight, 256))")
        }
        if let limit = options["maxconn"].flatMap(Int.init), limit > 0 {
            settings["max_connections"] = .text("\(limit)")
        }
        if isBackup { settings["backup"] = backupTier == 1 ? "true" : .text("\(backupTier)") }
        if flags.contains("disabled") { settings["weight"] = "0" }
        return settings.entries.count == 1 ? .text(address) : .mapping(settings)
    }
}
