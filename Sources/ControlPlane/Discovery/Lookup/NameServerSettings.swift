import Base

/// The resolv.conf(5) settings, which apply unless the configuration overrides them.
struct NameServerSettings: Sendable, Equatable {
    /// The DNS servers in query order, each an IP address with a port; never empty.
    var servers: [String] = []
    /// The search domains for short names.
    var searchDomains: [String] = []
    /// Names with at least this many dots are first tried as absolute (`ndots`).
    var ndots = 1
    /// How long to wait for a DNS server's response before trying the next server.
    var timeoutPerServer = Duration.seconds(1)
    /// The number of times that a query is tried on each DNS server.
    var attemptsPerServer = 2
    /// Whether queries rotate among the servers.
    var rotatesServers = false
    /// Whether all queries use TCP.
    var usesTCP = false

    /// The maximum number of DNS servers.
    ///
    /// c-ares reports at most 16 sockets to poll, and each server may need one for UDP and one for TCP.
    static let maxServers = 8

    /// Parses resolv.conf.
    ///
    /// - Parameters:
    ///   - text: The file's contents.
    ///   - host: The local hostname, whose domain is the default search domain.
    ///   - searchDomains: The `LOCALDOMAIN` environment variable, which replaces the file's search domains.
    ///   - options: The `RES_OPTIONS` environment variable, which is applied after the file's options.
    init(_ text: String, host: String = "", searchDomains: String? = nil, options: String? = nil) {
        self.searchDomains = host.firstIndex(of: ".").map { Self.searchDomains([host[$0...].dropFirst()]) } ?? []
        // In resolv.conf, a keyword must be at the beginning of its line.
        for line in text.split(whereSeparator: \.isNewline) where line.first?.isLetter == true {
            let words = line.split { $0 == " " || $0 == "\t" }
            switch words[0] {
            case "nameserver" where words.count > 1 && servers.count < Self.maxServers:
                if let address = ScopedIPAddress(String(words[1])) { servers.append(Self.formatServerAddress(address)) }
            case "domain": self.searchDomains = Self.searchDomains(words.dropFirst().prefix(1))
            case "search": self.searchDomains = Self.searchDomains(words.dropFirst())
            case "options": for word in words.dropFirst() { applyOption(word) }
            default: break
            }
        }
        if let searchDomains { self.searchDomains = Self.searchDomains(searchDomains.split(separator: " ")) }
        for word in options?.split(separator: " ") ?? [] { applyOption(word) }
        if servers.isEmpty { servers = ["127.0.0.1:53"] }
    }

    /// The fully qualified names to try, in order.
    ///
    /// A trailing dot disables the search domains.
    func searchCandidates(for name: String) -> [String] {
        if name.hasSuffix(".") { return [String(name.dropLast())] }
        let searched = searchDomains.map { "\(name).\($0)" }
        return name.count { $0 == "." } >= ndots ? [name] + searched : searched + [name]
    }

    private static func formatServerAddress(_ address: ScopedIPAddress) -> String {
        address.isIPv6 ? "[\(address)]:53" : "\(address):53"
    }

    private static func searchDomains(_ words: some Sequence<Substring>) -> [String] {
        words.map { String($0.hasSuffix(".") ? $0.dropLast() : $0) }.filter { !$0.isEmpty }
    }

    /// Applies a resolv.conf option, clamped to the system resolver's limits; ignores unsupported options.
    private mutating func applyOption(_ option: Substring) {
        let parts = option.split(separator: ":", maxSplits: 1)
        let number = parts.count == 2 ? Int(parts[1]) : nil
        switch (parts.first ?? "", number) {
        case ("ndots", let number?): ndots = min(max(number, 0), 15)
        case ("timeout", let number?): timeoutPerServer = .seconds(min(max(number, 1), 30))
        case ("attempts", let number?): attemptsPerServer = min(max(number, 1), 5)
        case ("rotate", _): rotatesServers = true
        case ("use-vc", _): usesTCP = true
        default: break
        }
    }
}
