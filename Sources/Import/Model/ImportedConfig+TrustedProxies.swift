import ApusConfiguration

// Handles downstream proxies that terminate TLS and send X-Forwarded-Proto. The source products trust that header from
// any client.

extension ImportedConfig {
    /// The networks in which downstream proxies usually run.
    static let privateNetworks: Setting = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "127.0.0.0/8", "fc00::/7"]

    /// Sets `trusted_proxies` if routes or backends depend on forwarded headers.
    ///
    /// `program`: The source product's name, for the generated comment.
    mutating func trustDownstreamProxies(_ remarks: RemarkCollector, of program: String) {
        for index in listeners.indices where listeners[index].kind == .http {
            let listener = listeners[index]
            let isConfigured = ["trusted_proxies", "accept_proxy"].contains { listener.settings[$0] != nil }
            guard !isConfigured, passesForwardedHeaders || listener.routes.contains(where: usesForwardedHeaders) else {
                continue
            }
            // A spoofed X-Forwarded-For could bypass routes that match on the client IP.
            guard !listener.routes.contains(where: { $0.match.client != nil }) else {
                for route in listener.routes.indices {
                    if usesForwardedHeaders(listener.routes[route]) {
                        listeners[index].routes[route].reportUntrustedHeaders(remarks)
                    }
                    listeners[index].routes[route].preventRedirectLoop(remarks)
                }
                continue
            }
            listeners[index].settings["trusted_proxies"] = Self.privateNetworks
            let comment = "trusted_proxies: list your downstream proxies here; \(program) trusted any client."
            listeners[index].comments.append(comment)
        }
    }

    /// Whether the route matches on X-Forwarded-* headers or passes their values to backends.
    private func usesForwardedHeaders(_ route: ImportedRoute) -> Bool {
        func isForwardedHeader(_ header: String) -> Bool {
            header.hasPrefix("x-forwarded-") && header != "x-forwarded-client-cert"
        }
        let texts = (Setting.mapping(route.settings).allStrings + Setting.mapping(route.target).allStrings).joined(
            separator: " "
        )
        let named = texts.matches(of: #/\$\{map:([^}|]+)/#).map { String($0.output.1) }
        let maps = named + route.match.values.filter { $0.key == "maps" }.map(\.name)
        let keys = maps.compactMap { settings[["maps", $0, "key"]]?.text }.joined(separator: " ")
        return route.match.values.contains { $0.key == "headers" && isForwardedHeader($0.name) }
            || (texts + keys).contains("${header:x-forwarded-")
    }
}

extension ImportedRoute {
    /// Reports that X-Forwarded-* headers are not trusted.
    fileprivate mutating func reportUntrustedHeaders(_ remarks: RemarkCollector) {
        guard target["redirect.scheme"] != "https", let origin else { return }
        let advice = "X-Forwarded-* headers are accepted only from trusted proxies: set trusted_proxies"
        comments.append(remarks.add(.changed, origin.directive, at: origin.position, advice))
    }

    /// Replaces an HTTPS redirect with a 501, because it would loop behind an untrusted proxy that terminates TLS.
    fileprivate mutating func preventRedirectLoop(_ remarks: RemarkCollector) {
        guard target["redirect.scheme"] == "https", let origin else { return }
        let advice = "set trusted_proxies to the downstream proxy's addresses, and redirect: {scheme: https}"
        let response = Self.notImplemented(remarks.add(.returns501, origin.directive, at: origin.position, advice))
        (target, settings) = (response.target, Settings())
        comments += response.comments
    }
}
