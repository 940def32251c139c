import Base

/// A listen address and its options, from a `bind` line in a `frontend` or `listen` section.
struct HAProxyBind {
    /// The address in Apus syntax.
    var address: String
    /// The port, or nil for a Unix socket.
    var port: Int?
    private(set) var options: [String: [String]] = [:]
    /// The `bind` options that take no value, such as `ssl`.
    private(set) var valuelessOptions: Set<String> = []

    /// Options that are not imported.
    private(set) var unsupportedOptions: [(option: String, rule: DirectiveImportRule?)] = []

    /// The addresses of a `bind` line, or of the words after a section's name.
    static func parseAll(_ words: [String]) -> [Self] {
        guard let addressList = words.first else { return [] }
        var options: [String: [String]] = [:]
        var valuelessOptions: Set<String> = []
        var rest = words.dropFirst()
        var unsupportedOptions: [(String, DirectiveImportRule?)] = []
        while let word = rest.popFirst() {
            let option = HAProxyKeywordTable.bindOptionRules[word]
            if option?.takesValue ?? false, let value = rest.popFirst() {
                options[word, default: []].append(value)
            } else {
                valuelessOptions.insert(word)
            }
            switch option?.rule.resolved(forArguments: options[word]?.suffix(1).map { $0 } ?? []) {
            case .handled, .unneeded: break
            case let rule: unsupportedOptions.append((word, rule ?? AccessControlNames.rule(for: word)))
            }
        }
        return addressList.split(separator: ",").flatMap { Self.parseAddresses(String($0)) }.map { address, port in
            Self(
                address: address,
                port: port,
                options: options,
                valuelessOptions: valuelessOptions,
                unsupportedOptions: unsupportedOptions
            )
        }
    }

    private static func parseAddresses(_ text: String) -> [(String, Int?)] {
        var text = text
        if text.hasPrefix("quic") { return [] }
        text.replace(compiledOnce(#/^(?:ipv|tcp|mptcp)6@\*?:(?!:)/#), with: "[::]:")
        for family in ["ipv4@", "ipv6@", "tcp4@", "tcp6@", "tcp@", "mptcp@", "mptcp4@", "mptcp6@"]
        where text.hasPrefix(family) { text.removeFirst(family.count) }
        if text.hasPrefix("/") { return [("unix:" + text, nil)] }
        if text.hasPrefix("unix@") { return [("unix:" + text.dropFirst(5), nil)] }
        guard let colon = text.lastIndex(of: ":") else { return [] }
        var host = String(text[..<colon])
        let ports = text[text.index(after: colon)...]
        if ports.hasSuffix("}"), let open = text.firstRange(of: "${env:") {
            // The port is a variable such as `${env:PORT}`, which contains a colon itself, so split the host off before the variable.
            host = String(text[..<open.lowerBound].dropLast())
            return [("\(normalizedHost(host)):\(text[open.lowerBound...].dropLast())|8080}", 8080)]
        }
        let numbers = ports.split(separator: "-").compactMap { Int($0) }
        guard let first = numbers.first, let last = numbers.last, first <= last, last - first < 256 else { return [] }
        return (first...last).map { ("\(normalizedHost(host)):\($0)", $0) }
    }

    private static func normalizedHost(_ host: String) -> String {
        switch host {
        case "", "*", "0.0.0.0": "0.0.0.0"
        case "::", "[::]": "[::]"
        case "localhost": "127.0.0.1"
        case _ where host.contains(":") && !host.hasPrefix("["): "[\(host)]"
        default: host
        }
    }

    /// Whether a `bind` line serves HTTP/3 on this TLS bind's address.
    func isRepeatedForQUIC(by line: HAProxyLine) -> Bool {
        guard usesTLS, line.words[0] == "bind", let list = line.arguments.first else { return false }
        return list.split(separator: ",").filter { $0.hasPrefix("quic") }.flatMap {
            Self.parseAddresses("ipv" + $0.dropFirst(4))
        }
        .contains { $0.0 == address || address.hasPrefix("[::]") && $0.1 == port }
    }

    /// Whether the bind uses TLS.
    var usesTLS: Bool { valuelessOptions.contains("ssl") }
}
