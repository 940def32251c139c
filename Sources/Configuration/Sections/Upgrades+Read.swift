extension ConfigurationValue {
    /// The maximum number of protocols in the list.
    private static let maxUpgradeProtocols = 16
    private static let expectedProtocolDescription = "a protocol such as websocket"
    /// HTTP itself, and protocols that carry it: requests inside such a connection would bypass routes and limits.
    private static let smugglingProtocols: Set<String> = ["h2c", "h2", "http", "tls"]

    /// Reads `upgrades`: `off`, a protocol or a list of them; in lower case.
    func readUpgradeProtocols() -> [String]? {
        if isOff { return [] }
        var names: [String] = []
        for field in list(of: "protocols such as websocket", limit: Self.maxUpgradeProtocols) {
            guard let name = field.readUpgradeProtocol() else { continue }
            if names.contains(name) { field.fail("\(field.value.displayText) is listed twice; keep one") }
            names.append(name)
        }
        return names
    }

    private func readUpgradeProtocol() -> String? {
        guard let text = text(expecting: Self.expectedProtocolDescription) else { return nil }
        let name = text.lowercased()
        let parts = name.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
        guard parts.count <= 2, parts.allSatisfy(NameSyntax.isHTTPToken), name != "off" else {
            failExpecting(Self.expectedProtocolDescription)
            return nil
        }
        guard !Self.smugglingProtocols.contains(parts[0]) else {
            fail("\(name) would let requests bypass the routes; remove it")
            return nil
        }
        return name
    }
}
