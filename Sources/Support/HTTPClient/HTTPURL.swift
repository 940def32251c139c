import ApusConfiguration
package import Base

/// A URL for ``HTTPClient``.
package struct HTTPURL: Sendable, Hashable {
    /// Scheme, host and port.
    struct Origin: Sendable, Hashable {
        var isSecure: Bool
        /// A host name or an IP address, without brackets; for a Unix socket its path.
        var host: String
        /// The TCP port, or 0 for a Unix socket.
        var port: Int
        /// Whether the origin is a Unix socket.
        var isUnixSocket = false
    }

    let origin: Origin
    /// The HTTP request target: the URL's path and query string.
    package let target: String

    /// Parses an http or https URL; returns nil for anything else, or if it has userinfo or a fragment.
    package init?(_ text: String) {
        let schemes = [("https://", true, 443), ("http://", false, 80)]
        guard text.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }), !text.contains("#"),
            let (scheme, isSecure, standard) = schemes.first(where: { text.lowercased().hasPrefix($0.0) })
        else { return nil }
        let rest = text.dropFirst(scheme.count)
        let authority = rest.prefix { $0 != "/" && $0 != "?" }
        let target = String(rest.dropFirst(authority.count))
        var (host, port) = (authority, Substring())
        if authority.hasPrefix("[") {
            guard let end = authority.firstIndex(of: "]") else { return nil }
            host = authority[authority.index(after: authority.startIndex)..<end]
            port = authority[authority.index(after: end)...]
        } else if let colon = authority.firstIndex(of: ":") {
            (host, port) = (authority[..<colon], authority[colon...])
        }
        guard !host.isEmpty, !host.unicodeScalars.contains("@"), port.isEmpty || port.hasPrefix(":"),
            let number = port.count > 1 ? Int(port.dropFirst()) : standard, (1...65_535).contains(number)
        else { return nil }
        self.origin = Origin(isSecure: isSecure, host: host.lowercased(), port: number)
        self.target = target.hasPrefix("/") ? target : "/" + target
    }

    /// Creates a plain HTTP URL from a server address and a path with an optional query.
    package init(_ path: String, at server: Endpoint) {
        self.origin =
            switch server {
            case .ip(let host, let port), .host(let host, let port): Origin(isSecure: false, host: host, port: port)
            case .unix(let path): Origin(isSecure: false, host: path, port: 0, isUnixSocket: true)
            }
        self.target = path
    }

    /// Resolves a URI reference against this URL.
    ///
    /// Returns nil if the result is invalid or the origin is a Unix socket.
    package func resolving(_ reference: String) -> HTTPURL? {
        guard !self.origin.isUnixSocket else { return nil }
        let text = String(reference.prefix { $0 != "#" })
        let scheme = self.isSecure ? "https:" : "http:"
        if text.hasPrefix("//") { return HTTPURL(scheme + text) }
        let path = self.target.prefix { $0 != "?" }
        let origin = "\(scheme)//\(self.hostHeader)"
        if text.hasPrefix("/") { return HTTPURL(origin + text) }
        if text.isEmpty || text.hasPrefix("?") { return HTTPURL(origin + path + text) }
        // A colon before any slash means that the reference has a scheme and is an absolute URL.
        if text.prefix(while: { $0 != "/" && $0 != "?" }).contains(":") { return HTTPURL(text) }
        return HTTPURL(origin + path.prefix(through: path.lastIndex(of: "/") ?? path.startIndex) + text)
    }

    /// Whether the scheme is https.
    package var isSecure: Bool { self.origin.isSecure }
    package var host: String { self.origin.host }
    package var port: Int { self.origin.port }

    /// The value of the `Host` request header for this URL.
    package var hostHeader: String {
        if self.origin.isUnixSocket { return "localhost" }
        let host = self.origin.host.contains(":") ? "[\(self.origin.host)]" : self.origin.host
        return self.origin.port == (self.isSecure ? 443 : 80) ? host : "\(host):\(self.origin.port)"
    }

    /// The endpoint against which the TLS certificate is verified.
    var endpoint: Endpoint {
        let isAddress = self.origin.host.contains(":") || self.origin.host.allSatisfy { $0.isNumber || $0 == "." }
        return isAddress
            ? .ip(self.origin.host, port: self.origin.port) : .host(self.origin.host, port: self.origin.port)
    }
}
