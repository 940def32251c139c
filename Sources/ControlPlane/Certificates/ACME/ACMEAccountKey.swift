import Base
import Cryptography

/// An ACME account's signing key and URL.
struct ACMEAccountKey: Sendable, Equatable {
    /// The credentials for external account binding (RFC 8555 section 7.3.4).
    struct ExternalAccountBinding: Sendable, Equatable {
        /// The key identifier provided by the CA.
        var keyID: String
        /// The HMAC key for external account binding, which must never be logged.
        var hmacKey: SymmetricKey

        /// Parses the base64 key provided by the CA; returns nil if it is invalid.
        init?(keyID: String, text: [UInt8]) {
            guard let bytes = Base64.decodeKey(inFile: text) else { return nil }
            self.keyID = keyID
            self.hmacKey = SymmetricKey(data: bytes)
        }
    }

    /// The private key that signs the account's ACME requests.
    var key: P256SigningKey
    /// The account's URL, or nil before registration.
    var url: String?

    /// The JWK thumbprint, which ends every key authorization (RFC 7638; RFC 8555 section 8.1).
    var thumbprint: String { Base64.encodedString(of: SHA256.hash(CanonicalJSON.encode(JSONWebKey(key))), as: .url) }
}

/// A public key as JSON (RFC 7517).
struct JSONWebKey: Codable, Equatable {
    var crv = "P-256"
    var kty = "EC"
    var x: String
    var y: String

    private enum CodingKeys: String, CodingKey { case crv, kty, x, y }

    init(_ key: P256SigningKey) {
        x = Base64.encodedString(of: key.x, as: .url)
        y = Base64.encodedString(of: key.y, as: .url)
    }
}

/// Signs ACME request bodies as JWS (RFC 7515; RFC 8555 section 6.2).
enum ACMERequestSigner {
    private struct Header: Encodable {
        var alg = "ES256"
        var jwk: JSONWebKey?
        var kid: String?
        var nonce: String?
        var url: String

        private enum CodingKeys: String, CodingKey { case alg, jwk, kid, nonce, url }
    }

    private struct Message: Encodable {
        var payload: String
        var protected: String
        var signature: String

        private enum CodingKeys: String, CodingKey { case payload, protected, signature }
    }

    /// Signs a request body, identifying the account by `kid` or, before registration, by `jwk`.
    ///
    /// - Parameters:
    ///   - payload: The JSON to send, or empty for POST-as-GET.
    ///   - url: The request URL.
    ///   - nonce: An unused nonce from the ACME server.
    ///   - account: The signing account.
    /// - Returns: The JWS as JSON.
    static func signedBody(_ payload: [UInt8], url: String, nonce: String, account: ACMEAccountKey) -> [UInt8] {
        let jwk = account.url == nil ? JSONWebKey(account.key) : nil
        return signedBody(payload, Header(jwk: jwk, kid: account.url, nonce: nonce, url: url)) {
            account.key.signature(of: $0) ?? []
        }
    }

    /// Creates the external account binding JWS by signing the ACME account's public key with the CA-provided HMAC key.
    static func externalAccountBindingJWS(
        _ binding: ACMEAccountKey.ExternalAccountBinding,
        accountKey key: P256SigningKey,
        url: String
    )
        -> ExternalAccountBindingJWS
    {
        let code = HMACSHA256(key: binding.hmacKey)
        let header = Header(alg: "HS256", kid: binding.keyID, url: url)
        let parts = makeJWS(CanonicalJSON.encode(JSONWebKey(key)), header) { code.authenticationCode(of: $0) }
        return ExternalAccountBindingJWS(payload: parts.payload, protected: parts.protected, signature: parts.signature)
    }

    private static func signedBody(_ payload: [UInt8], _ header: Header, sign: ([UInt8]) -> [UInt8]) -> [UInt8] {
        CanonicalJSON.encode(makeJWS(payload, header, sign: sign))
    }

    private static func makeJWS(_ payload: [UInt8], _ header: Header, sign: ([UInt8]) -> [UInt8]) -> Message {
        let (header, payload) = (
            Base64.encodedString(of: CanonicalJSON.encode(header), as: .url),
            Base64.encodedString(of: payload, as: .url)
        )
        let signature = sign(Array("\(header).\(payload)".utf8))
        return Message(payload: payload, protected: header, signature: Base64.encodedString(of: signature, as: .url))
    }
}

/// The value of `externalAccountBinding`.
struct ExternalAccountBindingJWS: Encodable {
    var payload: String
    var protected: String
    var signature: String

    private enum CodingKeys: String, CodingKey { case payload, protected, signature }
}
