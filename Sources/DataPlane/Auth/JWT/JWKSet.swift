import Base
import Cryptography
import HTTPWire

/// The public keys for verifying JWTs (RFC 7517).
package struct JWKSet: Sendable, Equatable {
    /// An error in a JWKS document.
    package struct ParseError: Error, Equatable {
        /// A description of the JWKS error and how to fix it.
        package let message: String
    }

    /// A public key for verifying JWT signatures, with its key ID and algorithm.
    struct Key: Sendable, Equatable {
        let key: SignatureVerificationKey
        /// The key ID (`kid`), if any.
        let keyID: String?
        /// The only algorithm allowed with this key; nil allows all that suit its type.
        let algorithm: SignatureAlgorithm?
    }

    /// The number of keys that a token without a key ID may have to be checked against on an event loop.
    private static let maxQuickKeyCount: Int = 8

    let keys: [Key]
    /// Whether verifying a token takes no longer than a TLS handshake.
    package let isQuickToUse: Bool

    /// Parses a JWK Set or a single JWK, skipping keys of unsupported types.
    package init(document: [UInt8]) throws(ParseError) {
        guard let text = TextFile(document) else { throw ParseError(message: TextFile.encodingError) }
        guard let object = JSONValue.decodeObject(text.bytes) else {
            throw ParseError(message: "is not a JSON object; provide a JWK Set, such as {\"keys\": [...]}")
        }
        let listed: [JSONValue]
        switch object["keys"] {
        case .list(let values)?: listed = values
        case nil where object["kty"] != nil: listed = [.object(object)]
        default: throw ParseError(message: "has no keys; provide a JWK Set, such as {\"keys\": [...]}")
        }
        keys = listed.compactMap(Self.parseJWK)
        isQuickToUse = keys.count <= Self.maxQuickKeyCount && keys.allSatisfy { Self.isQuick($0.key) }
        guard !keys.isEmpty else {
            throw ParseError(
                message:
                    "has no public key of a supported type: RSA of 2048 bits or more, EC on P-256, P-384 or "
                    + "P-521, or Ed25519"
            )
        }
    }

    private static func isQuick(_ key: SignatureVerificationKey) -> Bool {
        switch key {
        case .rsa(let modulus, let exponent): modulus.count <= 513 && exponent.count <= 3
        case .curve(let curve, _): curve == .p256
        case .ed25519: true
        }
    }

    private static func parseJWK(_ value: JSONValue) -> Key? {
        guard case .object(let object) = value, ["sig", nil].contains(object["use"]?.string),
            let key = parseJWK(object), key.hasAcceptableSize
        else { return nil }
        let algorithm = object["alg"]?.string
        let known = algorithm.flatMap(SignatureAlgorithm.init)
        // Skip a JWK whose `alg` is unsupported, so that it is never used with a different algorithm.
        guard algorithm == nil || known != nil else { return nil }
        return Key(key: key, keyID: object["kid"]?.string, algorithm: known)
    }

    private static func parseJWK(_ object: [String: JSONValue]) -> SignatureVerificationKey? {
        func decodedMember(_ name: String) -> [UInt8]? {
            object[name]?.string.flatMap { Base64.decode(Array($0.utf8), as: .url) }
        }
        switch object["kty"]?.string {
        case "RSA":
            guard let modulus = decodedMember("n"), let exponent = decodedMember("e") else { return nil }
            return .rsa(modulus: modulus, exponent: exponent)
        case "EC":
            guard let curve = object["crv"]?.string.flatMap(SignatureVerificationKey.Curve.init),
                let x = decodedMember("x"),
                let y = decodedMember("y"), x.count == curve.coordinateSize, y.count == curve.coordinateSize
            else { return nil }
            return .curve(curve, point: x + y)
        case "OKP" where object["crv"]?.string == "Ed25519":
            return decodedMember("x").map(SignatureVerificationKey.ed25519)
        default: return nil
        }
    }
}
