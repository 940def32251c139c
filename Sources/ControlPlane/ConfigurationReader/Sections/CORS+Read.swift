import ApusConfiguration

extension Route.CORS {
    private static let maxListEntries = 256
    package static let maxAgeRange: ClosedRange<Duration> = .zero ... .seconds(7 * 86_400)

    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, RouteKeys.cors) else { return nil }
        func readTokenList(_ key: String, _ elementDescription: String) -> [String] {
            section.field(key)?.list(of: elementDescription, limit: maxListEntries).compactMap { $0.parseHTTPToken() }
                ?? []
        }
        let purpose = "the allowed origins, such as https://app.example.com, or \"*\" for all"
        let list =
            section.requiredField("origins", hintIfMissing: purpose)?.list(of: "origins", limit: maxListEntries) ?? []
        let isOpen = list.contains { $0.value.scalar == "*" }
        if isOpen, list.count > 1 {
            section.field("origins")?.reportError("\"*\" allows all origins; remove the other entries")
        }
        let cors = Self(
            allowedOrigins: isOpen ? nil : list.compactMap(readOrigin),
            allowedMethods: readTokenList("methods", "methods"),
            allowedHeaders: readTokenList("headers", "header names"),
            exposedHeaders: readTokenList("expose_headers", "header names"),
            allowsCredentials: section.boolean("credentials") ?? false,
            maxAge: section.duration("max_age")
        )
        if let age = cors.maxAge, age.components.attoseconds != 0 {
            section.field("max_age")?.reportExpected("whole seconds, such as 10m")
        }
        let allowsAnyHost: Bool = cors.allowedOrigins?.contains { ($0 + ":").contains("://*:") } ?? true
        if allowsAnyHost, cors.allowsCredentials {
            section.field("credentials")?.reportError(
                "would let any website send requests with its visitors' credentials; list specific 'origins'"
            )
        }
        return cors
    }

    /// Parses an origin, in which `*` may replace the host, its first labels or the port.
    private static func readOrigin(_ field: ConfigurationValue) -> String? {
        let expected = "an origin such as https://app.example.com, https://*.example.com or http://localhost:*"
        guard let text = field.text(expecting: expected)?.lowercased() else { return nil }
        let parts = text.split(separator: "://", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, NameSyntax.isHTTPToken(String(parts[0])), !parts[0].contains("*") else {
            field.reportExpected(expected)
            return nil
        }
        let host = parts[1]
        guard !host.isEmpty, !host.contains(where: { "/?#@".contains($0) }), NameSyntax.isVisibleASCII(text) else {
            field.reportExpected(expected, remedy: "an origin must not have a path")
            return nil
        }
        if host.wholeMatch(of: #/\*(?::\d+)?/#) != nil { return text }
        let rest = host.hasPrefix("*.") ? host.dropFirst(2) : host.hasSuffix(":*") ? host.dropLast(2) : host
        guard !rest.isEmpty, !rest.contains("*") else {
            field.reportExpected(expected, remedy: "* is allowed only as the first label of the host, or as the port")
            return nil
        }
        return text
    }
}

extension ConfigurationValue {
    /// Parses a method or header name.
    fileprivate func parseHTTPToken() -> String? {
        guard let text = text(expecting: "a name") else { return nil }
        guard NameSyntax.isHTTPToken(text), !text.contains("*") else {
            reportExpected("a name of letters, digits and -", remedy: "leave the key out to allow all")
            return nil
        }
        return text
    }
}
