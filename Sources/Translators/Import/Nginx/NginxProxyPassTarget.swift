import Base

/// The target of a `proxy_pass`.
struct NginxProxyPassTarget {
    /// Whether the backend uses TLS.
    var usesTLS: Bool
    /// Whether the target comes from `grpc_pass`.
    var isGRPC: Bool
    /// Whether the target comes from `fastcgi_pass`.
    var isFastCGI: Bool = false
    /// An upstream name, a host with an optional port, or `unix:` and a socket path.
    var authority: String
    /// The URI after the authority, if any.
    var path: String?

    /// Parses a URL.
    ///
    /// Returns nil if the host depends on the request.
    init?(_ text: String, isGRPC: Bool) {
        self.isGRPC = isGRPC
        let scheme: Substring = text.prefix { $0 != ":" }
        let hasScheme: Bool = text[scheme.endIndex...].hasPrefix("://")
        let rest: String = hasScheme ? String(text[scheme.endIndex...].dropFirst("://".count)) : text
        usesTLS = hasScheme && (scheme == "https" || scheme == "grpcs")
        if rest.hasPrefix("unix:") {
            let socket = rest.dropFirst(5).split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
            authority = "unix:" + (socket.first ?? "")
            path = socket.dropFirst().first.map(String.init)
            return
        }
        var end = rest.firstIndex { $0 == "/" || $0 == "?" } ?? rest.endIndex
        for name in ["$request_uri", "$uri"] where rest.contains(name) {
            if let range = rest.firstRange(of: name), range.lowerBound < end { end = range.lowerBound }
        }
        authority = String(rest[..<end])
        path = end == rest.endIndex ? nil : String(rest[end...])
        guard !authority.isEmpty else { return nil }
        guard authority.contains("$") else { return }
        // Treat an uppercase variable as an environment variable, as the nginx configuration templates of container images do.
        authority = authority.replacing(compiledOnce(#/\$\{?([A-Z][A-Z0-9_]*)\}?/#)) { "${env:\($0.output.1)|backend}" }
        guard !authority.replacing("${env:", with: "").contains("$") else { return nil }
    }

    /// The Host header that nginx sends by default, without the default port of the scheme.
    var defaultHostHeader: String {
        if authority.hasPrefix("unix:") { return "localhost" }
        let port = usesTLS ? ":443" : ":80"
        return authority.hasSuffix(port) ? String(authority.dropLast(port.count)) : authority
    }

    /// The host and port, defaulting to the scheme's port.
    var address: String { Self.address(authority, defaultPort: usesTLS ? 443 : 80) }

    /// Appends the default port if the authority has none.
    static func address(_ authority: String, defaultPort: Int) -> String {
        if authority.hasPrefix("unix:") { return authority }
        // The environment variable may expand to `host:port`, so add the port only to its default value.
        if authority.hasPrefix("${env:"), authority.hasSuffix("|backend}") {
            return authority.dropLast() + ":\(defaultPort)}"
        }
        let hasPort: Bool =
            authority.lastIndex(of: ":").map { colon in
                let host: String = String(authority[..<colon])
                return UInt(authority[colon...].dropFirst()) != nil && (host.hasSuffix("]") || !host.contains(":"))
            } ?? false
        if hasPort || authority.contains("}:") { return authority }
        return "\(authority):\(defaultPort)"
    }
}
