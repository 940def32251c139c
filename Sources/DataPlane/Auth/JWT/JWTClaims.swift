package import ApusConfiguration
package import Base

/// The claims of a JWT or an OIDC user.
package struct JWTClaims: Sendable, Equatable {
    /// The maximum size in bytes of a request header that passes a claim to the backend.
    ///
    /// Servers allow 8 KiB per header line, and some only that much for all headers.
    static let maxClaimHeaderBytes = 4_096

    /// The claims that state whether `email` is verified: the standard one, and that of Entra ID.
    private static let emailVerificationClaims = ["email_verified", "xms_edov"]

    var valuesByName: [String: JSONValue]

    init(_ values: [String: JSONValue]) { self.valuesByName = values }

    /// Parses the claims; nil unless `json` is a JSON object.
    package init?(json: [UInt8]) {
        guard let values = JSONValue.decodeObject(json) else { return nil }
        self.valuesByName = values
    }

    package var json: [UInt8] { Array(JSONValue.object(valuesByName).serialized.utf8) }

    /// Looks up a claim by name or by dotted path, such as `realm_access.roles`.
    package subscript(path: String) -> JSONValue? { Self.claimValue(atPath: path[...], in: valuesByName) }

    private static func claimValue(atPath path: Substring, in object: [String: JSONValue]) -> JSONValue? {
        if let value = object[String(path)] { return value }
        // Try splitting the claim path at every dot, because claim names such as URLs may contain dots themselves.
        for dot in path.indices where path[dot] == "." {
            guard let nested = object[String(path[..<dot])]?.object else { continue }
            if let value = claimValue(atPath: path[dot...].dropFirst(), in: nested) { return value }
        }
        return nil
    }

    /// Returns a copy with missing claims filled in from `others`.
    func addingMissingClaims(_ others: JWTClaims) -> JWTClaims {
        var merged = valuesByName.merging(others.valuesByName) { actual, _ in actual }
        // Take `email_verified` from the same claim source as the email address, since it applies only to that address.
        if valuesByName["email"] != others.valuesByName["email"] {
            let source = valuesByName["email"] == nil ? others : self
            for name in Self.emailVerificationClaims { merged[name] = source.valuesByName[name] }
        }
        return JWTClaims(merged)
    }

    func removingClaims(named names: [String]) -> JWTClaims {
        var copy = self
        for name in names { copy.valuesByName[name] = nil }
        return copy
    }

    /// The user's display name; empty if no claim provides one.
    package var displayName: String {
        ["email", "preferred_username", "sub"].lazy.compactMap { self[$0]?.headerValue }.first ?? ""
    }

    /// Whether the provider has verified the email address; nil if no claim states it.
    ///
    /// Some providers let users enter any address.
    var isEmailVerified: Bool? {
        let statements = Self.emailVerificationClaims.compactMap { valuesByName[$0] }.filter { $0 != .null }
        return statements.isEmpty
            ? nil : statements.contains { $0.claimElements == nil && Self.parseBooleanClaim($0) == true }
    }

    /// Whether the provider states that the email address is unverified, so that it could belong to anyone.
    package var isEmailMarkedUnverified: Bool {
        Self.emailVerificationClaims.compactMap { valuesByName[$0] }.contains { Self.parseBooleanClaim($0) == false }
    }

    /// Reads a Boolean claim, which Entra ID also writes as `"True"` or `"1"`.
    private static func parseBooleanClaim(_ value: JSONValue) -> Bool? {
        switch value.headerValue?.lowercased() {
        case "true", "1": true
        case "false", "0": false
        default: nil
        }
    }

    /// Returns the request headers that pass claims to the backend.
    ///
    /// Oversized lists are truncated, keeping the values named in `allow` rules first.
    package func backendHeaders(for settings: Route.OIDC) -> [(name: String, value: [UInt8])] {
        let named = Set(settings.allowRules.flatMap { $0.groups + $0.allowedValuesByClaim.values.joined() })
        return settings.claimHeaders.compactMap { header in
            if header.value == "email", isEmailMarkedUnverified { return nil }
            guard let list = self[header.value]?.claimElements else {
                return self[header.value]?.headerValue.flatMap {
                    $0.utf8.count <= Self.maxClaimHeaderBytes ? (header.name, Array($0.utf8)) : nil
                }
            }
            let texts = list.compactMap(\.headerListItem)
            let isLong = texts.reduce(0) { $0 + $1.utf8.count + 1 } > Self.maxClaimHeaderBytes
            var value: [UInt8] = []
            let ordered = isLong ? texts.filter(named.contains) + texts.filter { !named.contains($0) } : texts
            for text in ordered
            where value.count + text.utf8.count < Self.maxClaimHeaderBytes {
                value += (value.isEmpty ? text : "," + text).utf8
            }
            return (header.name, value)
        }
    }
}
