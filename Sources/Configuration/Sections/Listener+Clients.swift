extension Listener {
    /// The keys for trusted proxies and the Via header.
    static let downstreamProxyKeys = ["accept_proxy", "trusted_proxies", "trusted_headers", "via"]

    mutating func readDownstreamProxies(_ section: Section) {
        acceptProxy = section.field("accept_proxy")?.addressRanges() ?? []
        via = section.readOptional("via") { $0.viaName() }
        trustedProxies = section.field("trusted_proxies")?.addressRanges() ?? []
        guard let fields = section.field("trusted_headers") else { return }
        let names = TrustedHeader.allCases.map(\.rawValue)
        trustedHeaders = fields.list(of: "header names", limit: names.count)
            .compactMap { $0.choice(of: names).flatMap(TrustedHeader.init) }
        if trustedProxies.isEmpty {
            fields.fail("has no effect without trusted_proxies; list the proxies that send these headers there")
        }
    }
}

extension ConfigurationValue {
    /// A name for Via: a token, or a host with a port if it has one (RFC 9110, 7.6.3).
    fileprivate func viaName() -> String? {
        let expected = "a name for this node, such as apus"
        guard let text = text(expecting: expected) else { return nil }
        guard text.utf8.count <= 128, NameSyntax.isHTTPToken(text.filter { !":[]".contains($0) }) else {
            failExpecting(expected, remedy: "use letters, digits, - and .")
            return nil
        }
        return text
    }
}
