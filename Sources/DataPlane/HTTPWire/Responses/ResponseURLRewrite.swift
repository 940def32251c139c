/// Maps URLs in a backend response back to the host and path the client used, like nginx's `proxy_redirect`.
///
/// Applies to Location, Content-Location, Refresh, and cookie domains and paths.
package struct ResponseURLRewrite: Sendable {
    /// Which URLs in a backend's response headers are rewritten automatically, in addition to the configured
    /// replacements.
    package enum Scope: Sendable {
        case nothing
        /// Rewrites only URLs that contain the backend's internal host name, which clients cannot use.
        case hosts
        /// Rewrites all URIs in response headers, including relative ones.
        case all
    }

    package static let rewrittenHeaderNames: [StaticString] = ["location", "set-cookie", "content-location", "refresh"]

    /// A string in the backend's response and its client-facing replacement.
    package typealias Replacement = (from: String, to: String)

    /// Describes how the request was rewritten on its way to the backend.
    package struct RequestContext {
        /// The route's request rewrites, if any.
        package var changes: UpstreamRequestChanges?
        /// The requested host and port; empty if unknown.
        package var requestedHost: [UInt8] = []
        /// Whether the client uses TLS.
        package var clientUsesTLS = false
        package var backendUsesTLS = false
        /// The port the client connected to; nil if unknown.
        package var listenerPort: Int?
        /// The backend's port, if it has one.
        package var backendPort: Int?

        /// Creates the context of an unmodified request.
        package init() {}
    }

    private let scope: Scope
    /// The client's path prefix that the route replaced, without a trailing slash.
    private let clientPathPrefix: [UInt8]
    private let locationReplacements: [(from: [UInt8], to: [UInt8])]
    private let cookiePathReplacements: [(from: [UInt8], to: [UInt8])]
    private let cookieDomainReplacements: [(from: [UInt8], to: [UInt8])]

    /// Creates the inverse of a route's request rewrite.
    ///
    /// - Parameters:
    ///   - scope: The URIs to rewrite automatically.
    ///   - clientPathPrefix: The route's `path_prefix`, if any.
    ///   - locationReplacements: URI prefix replacements.
    ///   - cookiePathReplacements: Cookie path prefix replacements.
    ///   - cookieDomainReplacements: Exact cookie domain replacements.
    package init(
        _ scope: Scope,
        clientPathPrefix: String? = nil,
        locationReplacements: [Replacement] = [],
        cookiePathReplacements: [Replacement] = [],
        cookieDomainReplacements: [Replacement] = []
    ) {
        func bytes(_ list: [Replacement]) -> [(from: [UInt8], to: [UInt8])] {
            list.map { (Array($0.from.utf8), Array($0.to.utf8)) }
        }
        self.scope = scope
        self.clientPathPrefix = clientPathPrefix.map { RequestPath.normalizedPrefix($0) } ?? []
        self.locationReplacements = bytes(locationReplacements)
        self.cookiePathReplacements = bytes(cookiePathReplacements)
        self.cookieDomainReplacements = bytes(cookieDomainReplacements)
    }

    /// Returns the response head with its URLs rewritten, or nil if nothing changes.
    package func rewriteHead(_ head: UnsafeRawBufferPointer, for context: RequestContext) -> [UInt8]? {
        var output: [UInt8] = []
        var copied = 0
        for line in HeaderLines(head) {
            guard let value = self.rewriteHeaderValue(of: line, context) else { continue }
            if copied == 0 { output.reserveCapacity(head.count + 256) }
            output.append(bytes: UnsafeRawBufferPointer(rebasing: head[copied..<line.range.lowerBound]))
            value.withUnsafeBytes { output.appendHeader(line.name, $0) }
            copied = line.range.upperBound
        }
        guard copied > 0 else { return nil }
        output.append(bytes: UnsafeRawBufferPointer(rebasing: head[copied...]))
        return output
    }

    private func rewriteHeaderValue(of line: HeaderLines.Line, _ context: RequestContext) -> [UInt8]? {
        switch line.name.count {
        case 8 where line.isNamed("location"), 16 where line.isNamed("content-location"):
            self.rewriteLocation(line.value, context)
        case 7 where line.isNamed("refresh"): self.rewriteRefreshHeader(line.value, context)
        case 10 where line.isNamed("set-cookie"): self.rewriteSetCookie(line.value, context)
        default: nil
        }
    }

    // MARK: URIs

    private func rewriteLocation(_ text: UnsafeRawBufferPointer, _ context: RequestContext) -> [UInt8]? {
        if let replaced = Self.replacePrefix(of: text, using: self.locationReplacements) { return replaced }
        guard self.scope != .nothing else { return nil }
        let uri = URIReference(text)
        return context.hasBackendSchemeOrPort(uri)
            ? self.rewriteSchemeAndPort(uri, context)
            : context.changes.flatMap { self.rewriteLocation(text, uri, $0, context) }
    }

    /// Rewrites a URI on the requested host to use the client's scheme and port.
    private func rewriteSchemeAndPort(_ uri: URIReference, _ context: RequestContext) -> [UInt8]? {
        var path = uri.absolutePath
        if self.scope == .all || context.namesReplacementHost(uri), let changes = context.changes {
            path = self.clientPath(forBackendPath: path, undoing: changes) ?? path
        }
        guard uri.isHTTPS, !context.clientUsesTLS else { return Self.relativeReference(path) }
        return Array("https://".utf8) + context.requestedHost.withUnsafeBytes { Array(Self.withoutPort($0)) } + path
    }

    private func rewriteLocation(
        _ text: UnsafeRawBufferPointer,
        _ uri: URIReference,
        _ changes: UpstreamRequestChanges,
        _ context: RequestContext
    ) -> [UInt8]? {
        let isBackendHost = context.namesReplacementHost(uri)
        let isClientHost =
            uri.authority.isEmpty ? uri.path.first == Octet.slash : uri.matchesHost(context.requestedHost)
        guard isBackendHost || (self.scope == .all && isClientHost) else { return nil }
        // The internal host is removed even if the path cannot be mapped back, since another route may serve that path.
        let unmapped: [UInt8]? = isClientHost ? nil : uri.absolutePath
        guard let path = self.clientPath(forBackendPath: uri.absolutePath, undoing: changes) ?? unmapped else {
            return nil
        }
        guard isBackendHost else {
            // The URI does not name the backend's host, so rewrite only its path.
            let start = text[..<(text.count - uri.path.count)]
            return path.elementsEqual(uri.path) ? nil : start.isEmpty ? Self.relativeReference(path) : start + path
        }
        // If neither the client nor the backend uses TLS, an https URL is a deliberate redirect, so keep its scheme.
        guard uri.isHTTPS, !context.clientUsesTLS, !context.backendUsesTLS else { return Self.relativeReference(path) }
        let host = context.requestedHost.withUnsafeBytes { Array(Self.withoutPort($0)) }
        return host.isEmpty ? nil : Array("https://".utf8) + host + path
    }

    /// Returns the path as a relative reference, guarding against a leading `//` being read as a host.
    private static func relativeReference(_ path: [UInt8]) -> [UInt8] {
        path.count > 1 && RequestPath.isSlash(path[1]) ? [Octet.slash, Octet.dot] + path : path
    }

    /// Maps a backend path and query to the client's; nil if the path is not reachable through this route.
    private func clientPath(forBackendPath whole: [UInt8], undoing changes: UpstreamRequestChanges) -> [UInt8]? {
        guard let change = changes.pathRewrite else { return whole }
        guard let own = change.replacementPrefix else { return nil }
        // Avoid adding the client's path prefix twice: the backend may already have added it from X-Forwarded-Prefix.
        let isKnown = Self.isPrefix(self.clientPathPrefix, of: whole)
        if isKnown, self.clientPathPrefix.count > own.count { return whole }
        if let restored = change.restoringStart(of: whole) { return restored }
        if Self.isPrefix(own, of: whole) {
            let rest = whole.dropFirst(own.count)
            return rest.first == Octet.slash || !self.clientPathPrefix.isEmpty
                ? self.clientPathPrefix + rest : [Octet.slash] + rest
        }
        return isKnown && !self.clientPathPrefix.isEmpty ? whole : nil
    }

    /// Whether `path` begins with the whole path segments of `prefix`.
    private static func isPrefix(_ prefix: [UInt8], of path: [UInt8]) -> Bool {
        guard path.starts(with: prefix) else { return false }
        guard path.count > prefix.count else { return true }
        return [Octet.slash, Octet.questionMark, UInt8(ascii: "#")].contains(path[prefix.count])
    }

    /// Rewrites the URL in a Refresh value such as `5; url=/there`, parsed as browsers do.
    private func rewriteRefreshHeader(_ text: UnsafeRawBufferPointer, _ context: RequestContext) -> [UInt8]? {
        guard let gap = text.firstIndex(where: { $0 == Octet.semicolon || $0 == Octet.comma }),
            let equals = text[gap...].firstIndex(of: Octet.equals),
            ASCII.equals(
                LenientlyParsedHeader.trimmed(UnsafeRawBufferPointer(rebasing: text[(gap + 1)..<equals])),
                "url"
            )
        else { return nil }
        var start = equals + 1
        while start < text.count, [Octet.space, Octet.quote, UInt8(ascii: "'")].contains(text[start]) { start += 1 }
        let end = text[start...].firstIndex { [Octet.quote, UInt8(ascii: "'")].contains($0) } ?? text.count
        guard let uri = self.rewriteLocation(UnsafeRawBufferPointer(rebasing: text[start..<end]), context) else {
            return nil
        }
        return text[..<start] + uri + text[end...]
    }

    // MARK: Cookies

    private func rewriteSetCookie(_ text: UnsafeRawBufferPointer, _ context: RequestContext) -> [UInt8]? {
        var output: [UInt8] = []
        var (copied, end): (Int, Int) = (0, text.firstIndex(of: Octet.semicolon) ?? text.count)
        while end < text.count {
            let semicolon: Int = end
            end = text[(semicolon + 1)...].firstIndex(of: Octet.semicolon) ?? text.count
            let original = UnsafeRawBufferPointer(rebasing: text[(semicolon + 1)..<end])
            guard let attribute = self.rewriteCookieAttribute(original, context) else { continue }
            if copied == 0 { output.reserveCapacity(text.count + 64) }
            // An empty result removes the Domain attribute, so that the cookie applies only to the requested host.
            let kept: Int = attribute.isEmpty ? semicolon : semicolon + 1
            output.append(bytes: UnsafeRawBufferPointer(rebasing: text[copied..<kept]))
            output += attribute
            copied = end
        }
        guard copied > 0 else { return nil }
        output.append(bytes: UnsafeRawBufferPointer(rebasing: text[copied...]))
        return output
    }

    /// Returns the rewritten cookie attribute: empty to remove it, nil to keep it.
    private func rewriteCookieAttribute(_ text: UnsafeRawBufferPointer, _ context: RequestContext) -> [UInt8]? {
        guard let equals = text.firstIndex(of: Octet.equals) else { return nil }
        let name = LenientlyParsedHeader.trimmed(UnsafeRawBufferPointer(rebasing: text[..<equals]))
        let value = LenientlyParsedHeader.trimmed(UnsafeRawBufferPointer(rebasing: text[(equals + 1)...]))
        if ASCII.equals(name, "path") {
            return self.rewriteCookiePath(value, context).map { Array(" Path=".utf8) + $0 }
        }
        return ASCII.equals(name, "domain") ? self.rewriteCookieDomain(value, context) : nil
    }

    private func rewriteCookiePath(_ value: UnsafeRawBufferPointer, _ context: RequestContext) -> [UInt8]? {
        if let replaced = Self.replacePrefix(of: value, using: self.cookiePathReplacements) { return replaced }
        guard self.scope == .all, let changes = context.changes, value.first == Octet.slash,
            var path = self.clientPath(forBackendPath: Array(value), undoing: changes)
        else { return nil }
        // If the route strips a prefix such as `/shop`, map the cookie path `/` to `/shop`. With `/shop/`, browsers
        // would not send the cookie for `/shop` itself.
        if value.count == 1, path.count > 1 { path.removeLast() }
        return path.elementsEqual(value) ? nil : path
    }

    private func rewriteCookieDomain(_ value: UnsafeRawBufferPointer, _ context: RequestContext) -> [UInt8]? {
        let domain = UnsafeRawBufferPointer(rebasing: value.drop { $0 == Octet.dot })
        for (from, to) in self.cookieDomainReplacements {
            let isMatch = from.withUnsafeBytes { from in
                ASCII.equalsIgnoringCase(UnsafeRawBufferPointer(rebasing: from.drop { $0 == Octet.dot }), domain)
            }
            if isMatch { return to.isEmpty ? [] : Array(" Domain=".utf8) + to }
        }
        guard self.scope != .nothing, let host = context.changes?.replacementHost, !host.isEmpty else { return nil }
        // Remove a Domain that names only the backend's host, since browsers reject a cookie for another domain.
        let isBackendHost = host.withUnsafeBytes { ASCII.equalsIgnoringCase(Self.withoutPort($0), domain) }
        let isClientHost = context.requestedHost.withUnsafeBytes {
            ASCII.equalsIgnoringCase(Self.withoutPort($0), domain)
        }
        return isBackendHost && !isClientHost ? [] : nil
    }

    // MARK: String helpers

    private static func replacePrefix(
        of text: UnsafeRawBufferPointer,
        using replacements: [(from: [UInt8], to: [UInt8])]
    ) -> [UInt8]? {
        replacements.first { text.starts(with: $0.from) }.map { $0.to + text.dropFirst($0.from.count) }
    }

    fileprivate static func withoutPort(_ host: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        guard let colon = host.lastIndex(of: Octet.colon), host.last != Octet.closeBracket else { return host }
        return UnsafeRawBufferPointer(rebasing: host[..<colon])
    }
}

extension ResponseURLRewrite.RequestContext {
    /// Whether a URI has the Host that the route sent to the backend, to which the backend may have added its port.
    fileprivate func namesReplacementHost(_ uri: URIReference) -> Bool {
        guard let host = self.changes?.replacementHost else { return false }
        if uri.matchesHost(host) { return true }
        guard let port = self.backendPort, uri.port == port else { return false }
        return uri.hasName(of: host) && !uri.hasName(of: self.requestedHost)
    }

    /// Whether a URI combines the requested host with a scheme or port that is only valid for the backend.
    ///
    /// This happens when a backend is unaware of TLS termination or writes its own port. Any other port may belong to a
    /// different service on the same host.
    fileprivate func hasBackendSchemeOrPort(_ uri: URIReference) -> Bool {
        guard let port = uri.port, uri.hasName(of: self.requestedHost) else { return false }
        let own = self.listenerPort ?? (self.clientUsesTLS ? 443 : 80)
        if uri.isHTTPS == self.clientUsesTLS {
            return port != own && (port == self.backendPort || (self.clientUsesTLS && port == 80))
        }
        // An https URL sent to a plain HTTP client may be a deliberate redirect to TLS. Rewrite it only if it names a
        // listener or backend port that does not use TLS.
        if uri.isHTTPS { return port == own || (port == self.backendPort && !self.backendUsesTLS) }
        return [80, 443, own, self.backendPort].contains(port)
    }
}

/// A URI reference split into scheme, authority and path.
struct URIReference {
    /// The host and port; empty for a relative reference.
    let authority: UnsafeRawBufferPointer
    /// The path, query and fragment.
    let path: UnsafeRawBufferPointer
    let isHTTPS: Bool

    init(_ text: UnsafeRawBufferPointer) {
        func begins(with scheme: StaticString) -> Bool {
            ASCII.equals(UnsafeRawBufferPointer(rebasing: text.prefix(scheme.utf8CodeUnitCount)), scheme)
        }
        self.isHTTPS = begins(with: "https://")
        let start = self.isHTTPS ? 8 : begins(with: "http://") ? 7 : begins(with: "//") ? 2 : 0
        let ends = [Octet.slash, Octet.questionMark, UInt8(ascii: "#"), Octet.backslash]
        let end = start == 0 ? 0 : text[start...].firstIndex { ends.contains($0) } ?? text.count
        self.authority = UnsafeRawBufferPointer(rebasing: text[start..<max(start, end)])
        self.path = UnsafeRawBufferPointer(rebasing: text[max(start, end)...])
    }

    fileprivate var port: Int? {
        let host = ResponseURLRewrite.withoutPort(self.authority)
        guard host.count < self.authority.count else { return self.isHTTPS ? 443 : 80 }
        return Int(String(decoding: self.authority[(host.count + 1)...], as: UTF8.self))
    }

    /// The path, query and fragment, with a leading slash.
    fileprivate var absolutePath: [UInt8] {
        self.path.first == Octet.slash ? Array(self.path) : [Octet.slash] + self.path
    }

    /// Whether the authority equals `host`, ignoring both ports.
    fileprivate func hasName(of host: [UInt8]) -> Bool {
        let name: UnsafeRawBufferPointer = ResponseURLRewrite.withoutPort(self.authority)
        return !name.isEmpty
            && host.withUnsafeBytes { ASCII.equalsIgnoringCase(ResponseURLRewrite.withoutPort($0), name) }
    }

    /// Whether the authority equals `host`, ignoring the scheme's default port.
    func matchesHost(_ host: [UInt8]) -> Bool {
        let port: StaticString = self.isHTTPS ? ":443" : ":80"
        func withoutDefaultPort(_ text: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
            let end = UnsafeRawBufferPointer(rebasing: text.suffix(port.utf8CodeUnitCount))
            return ASCII.equals(end, port) ? UnsafeRawBufferPointer(rebasing: text.dropLast(end.count)) : text
        }
        return !host.isEmpty && !self.authority.isEmpty
            && host.withUnsafeBytes {
                ASCII.equalsIgnoringCase(withoutDefaultPort($0), withoutDefaultPort(self.authority))
            }
    }
}
