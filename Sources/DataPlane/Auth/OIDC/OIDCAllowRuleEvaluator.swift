package import ApusConfiguration
import Base

/// Checks a user's claims against a route's `allow` rules.
package struct OIDCAllowRuleEvaluator {
    /// The maximum number of failed `allow` rules listed in an "access denied" log message.
    private static let maxRulesInDenialMessage = 8

    private let claims: JWTClaims
    private let policy: Route.OIDC.Policy

    package init(_ claims: JWTClaims, policy: Route.OIDC.Policy) { (self.claims, self.policy) = (claims, policy) }

    /// The log message that names the user and the claim that fails each rule; nil if access is allowed.
    ///
    /// The message omits claim values, which may be confidential.
    package var denialMessage: String? {
        let failures = policy.allowRules.compactMap(firstFailedCondition)
        guard !failures.isEmpty, failures.count == policy.allowRules.count else { return nil }
        var reasons = failures.prefix(Self.maxRulesInDenialMessage).enumerated().map {
            "allow[\($0.offset)].\($0.element)"
        }
        if failures.count > reasons.count { reasons.append("and \(failures.count - reasons.count) more") }
        let user = TextSanitizer.sanitize(claims.displayName, maxBytes: 128)
        return "access denied: user '\(user)' fails \(reasons.joined(separator: "; "))"
    }

    /// Returns why the user fails an `allow` rule, as `key: reason` for the first unmet condition; nil if the user
    /// passes.
    private func firstFailedCondition(of rule: Route.OIDC.AllowRule) -> String? {
        if let reason = claimMismatchReason(forClaim: policy.groupsClaim, allowedValues: rule.groups) {
            return "groups: \(reason)"
        }
        if let reason = emailMismatchReason(allowedValues: rule.emails, domainOnly: false) {
            return "emails: \(reason)"
        }
        if let reason = emailMismatchReason(allowedValues: rule.emailDomains, domainOnly: true) {
            return "domains: \(reason)"
        }
        return rule.allowedValuesByClaim.compactMap { claimMismatchReason(forClaim: $0.key, allowedValues: $0.value) }
            .min().map {
                "claims: \($0)"
            }
    }

    private func claimMismatchReason(forClaim name: String, allowedValues allowed: [String]) -> String? {
        guard !allowed.isEmpty else { return nil }
        guard let value = claims[name] else {
            // Entra ID replaces a long list of groups with a distributed claim (OpenID Connect Core 1.0, section 5.6.2).
            let isDistributed = claims["_claim_names"]?.object?[name] != nil
            return "claim '\(name)' is missing"
                + (isDistributed ? " (the provider sent an unsupported distributed claim)" : "")
        }
        return allowed.contains(where: value.hasClaimValue) ? nil : "claim '\(name)' matches none of the allowed values"
    }

    private func emailMismatchReason(allowedValues allowed: [String], domainOnly: Bool) -> String? {
        guard !allowed.isEmpty else { return nil }
        guard let email = claims["email"]?.string, !email.isEmpty else { return "claim 'email' is missing" }
        // Fold only ASCII letters: Unicode lowercasing would turn the Kelvin sign into `k`.
        let address = email.utf8.map { (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains($0) ? $0 | 0x20 : $0 }
        let domain = address.lastIndex(of: UInt8(ascii: "@")).map { Array(address[$0...].dropFirst()) } ?? []
        guard allowed.contains(where: { $0.utf8.elementsEqual(domainOnly ? domain : address) }) else {
            return "claim 'email' matches none of the allowed values"
        }
        guard let isVerified = claims.isEmailVerified else {
            return policy.assumesEmailVerified ? nil : "claim 'email_verified' is missing"
        }
        return isVerified
            ? nil : "claim '\(claims["email_verified"] == nil ? "xms_edov" : "email_verified")' is not true"
    }
}
