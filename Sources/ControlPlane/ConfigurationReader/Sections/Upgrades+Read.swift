import ApusConfiguration

extension ConfigurationValue {
    /// The maximum number of protocols in an `upgrades` list.
    private static let maxUpgradeProtocols = 16
    private static let expectedProtocolDescription = "a protocol such as websocket"
    /// The protocols that `upgrades` may not list, because they can carry HTTP requests that would bypass routes and limits.
    private static let forbiddenUpgradeProtocols: Set<String> = ["h2c", "h2", "http", "tls"]

    /// Parses the `upgrades` setting, which is `off`, one protocol or a list, and returns the protocol names in lowercase.
    func readUpgradeProtocols() -> [String]? {
        if isOff { return [] }
        var names: [String] = []
        for field in list(of: "protocols such as websocket", limit: Self.maxUpgradeProtocols) {
            guard let name = field.readUpgradeProtocol() else { continue }
            if names.contains(name) { field.reportError("\(field.value.displayText) is listed twice; keep one") }
            names.append(name)
        }
        return names
    }

    private func readUpgradeProtocol() -> String? {
        guard let text = text(expecting: Self.expectedProtocolDescription) else { return nil }
        let name = text.lowercased()
        let parts = name.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
        guard parts.count <= 2, parts.allSatisfy(NameSyntax.isHTTPToken), name != "off" else {
            reportExpected(Self.expectedProtocolDescription)
            return nil
        }
        guard !Self.forbiddenUpgradeProtocols.contains(parts[0]) else {
            reportError("an upgrade to \(name) would let later requests bypass the routes; remove it")
            return nil
        }
        return name
    }
}
