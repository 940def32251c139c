import Base
import Cryptography
import HTTPWire

/// Why a token is refused, without any of its contents.
package enum TokenFault: Error, Sendable, Equatable, CaseIterable {
    /// It is no JSON Web Token.
    case malformed
    /// It is not signed, or by an unsupported algorithm.
    case algorithm
    /// It names a key that is not in the set.
    case unknownKey
    case signature
    case expired
    case notYetValid
    case issuer
    case audience

    /// In words, for the log.
    package var text: String {
        switch self {
        case .malformed: "the token is no JSON Web Token"
        case .algorithm: "the token is not signed by an algorithm that is accepted"
        case .unknownKey: "the token names a key that is not known"
        case .signature: "the token's signature is wrong"
        case .expired: "the token has expired"
        case .notYetValid: "the token is not valid yet"
        case .issuer: "the token is of another issuer"
        case .audience: "the token is for another audience"
        }
    }
}

/// The claims that a token must have.
package struct TokenRules: Sendable, Equatable {
    /// Accepted issuers (`iss`); empty for all.
    package var issuers: [String]
    /// Accepted audiences (`aud`), of which a token must name one; empty for all.
    package var audiences: [String]
    /// Seconds by which clocks may differ.
    package var leeway: Int

    package init(issuers: [String] = [], audiences: [String] = [], leeway: Int = 0) {
        self.issuers = issuers
        self.audiences = audiences
        self.leeway = leeway
    }
}

/// A JSON Web Token with a valid signature and valid claims (RFC 7519).
package struct SignedToken: Sendable, Equatable {
    /// The most JSON values in a header, which has to be decoded before the signature is verified.
    private static let headerValueLimit = 128

    package let claims: Claims
    /// Seconds since 1970 at which it expires; nil for never.
    package let expiry: Double?

    /// Checks a token.
    ///
    /// - Parameters:
    ///   - text: The token as the client has sent it.
    ///   - keys: The keys that may have signed it.
    ///   - rules: The claims that it must have.
    ///   - now: Seconds since 1970.
    /// - Throws: Why the token is refused.
    package init(_ text: [UInt8], keys: KeySet, rules: TokenRules, now: Int) throws(TokenFault) {
        let parts = text.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        guard parts.count == 3, let headerJSON = Base64.decode(Array(parts[0]), as: .url),
            JSONLimits.allow(headerJSON, valueLimit: Self.headerValueLimit), let head = TokenValue.object(headerJSON),
            let payload = Base64.decode(Array(parts[1]), as: .url),
            let signature = Base64.decode(Array(parts[2]), as: .url),
            // Extensions that a recipient must understand (RFC 7515 section 4.1.11); none is supported.
            head["crit"] == nil
        else { throw .malformed }
        guard let algorithm = head["alg"]?.text.flatMap(SignatureAlgorithm.init) else { throw .algorithm }
        let name = head["kid"]?.text
        let candidates = keys.keys.filter { name == nil || $0.name == nil || $0.name == name }
        guard !candidates.isEmpty else { throw .unknownKey }
        let signed = Array(text.prefix(parts[0].count + 1 + parts[1].count))
        let isSigned = candidates.contains { candidate in
            (candidate.algorithm == nil || candidate.algorithm == algorithm)
                && candidate.key.isValid(signature, of: signed, by: algorithm)
        }
        guard isSigned else { throw .signature }
        guard let claims = TokenValue.object(payload) else { throw .malformed }
        self.claims = Claims(claims)
        expiry = claims["exp"]?.number
        try check(rules, now: Double(now))
    }

    /// Checks its time and its claims.
    package func check(_ rules: TokenRules, now: Double) throws(TokenFault) {
        let leeway = Double(rules.leeway)
        // An expiry that is no number counts as passed.
        if let value = claims["exp"], value.number.map({ $0 + leeway <= now }) ?? true { throw .expired }
        if let value = claims["nbf"], value.number.map({ $0 - leeway > now }) ?? true { throw .notYetValid }
        if !rules.issuers.isEmpty, !rules.issuers.contains(claims["iss"]?.text ?? "") { throw .issuer }
        if !rules.audiences.isEmpty {
            let audiences = claims["aud"]?.texts ?? []
            guard rules.audiences.contains(where: { audiences.contains($0) }) else { throw .audience }
        }
    }

    package func claim(_ path: String) -> TokenValue? { claims[path] }

    /// The token in a value of `Authorization`; nil for another scheme.
    package static func bearer(authorization value: some Collection<UInt8>) -> [UInt8]? {
        AuthorizationScheme.credentials(of: value, scheme: "bearer")
    }
}
