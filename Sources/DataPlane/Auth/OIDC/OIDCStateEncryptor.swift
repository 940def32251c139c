package import ApusConfiguration
package import Base
package import Cryptography

/// Encrypts the OIDC state stored in browsers.
///
/// Any node with the cluster key can decrypt it, but only for the same host and client.
package struct OIDCStateEncryptor: Sendable {
    /// The size in bytes of the random salt from which each message's key is derived, so that no key is used twice.
    private static let saltSize = 16

    /// Identifies this OIDC client by its settings, to keep its sessions apart from other clients' sessions.
    ///
    /// It is the same on all nodes.
    package let clientFingerprint: String
    /// One HMAC per secret, for deriving per-message encryption keys.
    ///
    /// The first is used to encrypt.
    private let keyDerivationHMACs: [HMACSHA256]

    package init(secrets: [SymmetricKey], client: Route.OIDC.Client) {
        // Include the session lifetime, so that a route with short sessions rejects cookies issued for long ones.
        let parts = [client.issuer, client.id, "\(client.sessionLifetime.components.seconds)"] + client.scopes.sorted()
        let purpose = Array(parts.joined(separator: "\n").utf8)
        clientFingerprint = Base64.encodedString(of: Array(SHA256.hash(purpose).prefix(6)), as: .url)
        keyDerivationHMACs = secrets.map {
            HMACSHA256(
                key: HKDFSHA256.deriveKey(
                    from: $0,
                    salt: Array("apus openid 1".utf8),
                    info: purpose,
                    outputByteCount: 32
                )
            )
        }
    }

    /// Encrypts a value for use in cookies and URLs.
    ///
    /// Decrypting it requires the same `context`.
    package func seal(_ value: some BinaryPackable, context: String, using random: inout some RandomNumberGenerator)
        -> [UInt8]
    {
        let salt = random.randomBytes(Self.saltSize)
        let sealed = keyDerivationHMACs.first.flatMap { code in
            AES256GCM.seal(
                BinaryPacker.encode(value),
                key: SymmetricKey(data: code.authenticationCode(of: salt)),
                nonce: Self.nonce,
                authenticating: Array(context.utf8)
            )
        }
        return Base64.encode(salt + (sealed ?? []), as: .url)
    }

    /// Decrypts a value; nil if it was tampered with or sealed with another key or context.
    package func open<Value: BinaryPackable>(_ type: Value.Type, from sealedBase64: [UInt8], context: String) -> Value?
    {
        guard let bytes = Base64.decode(sealedBase64, as: .url) else { return nil }
        for code in keyDerivationHMACs {
            let key = SymmetricKey(data: code.authenticationCode(of: Array(bytes.prefix(Self.saltSize))))
            let plain = AES256GCM.open(
                bytes.dropFirst(Self.saltSize),
                key: key,
                nonce: Self.nonce,
                authenticating: Array(context.utf8)
            )
            if let plain { return BinaryPacker.decode(type, in: plain) }
        }
        return nil
    }

    private static let nonce = [UInt8](repeating: 0, count: AES256GCM.nonceSize)
}

extension RandomNumberGenerator {
    package mutating func randomBytes(_ count: Int) -> [UInt8] {
        Array(
            stride(from: 0, to: count, by: 8).flatMap { _ in withUnsafeBytes(of: next() as UInt64) { Array($0) } }
                .prefix(count)
        )
    }
}

/// A login in progress.
///
/// It is sealed into the `state` parameter so that any node can complete it.
package struct OIDCLoginAttempt: BinaryPackable, Sendable, Equatable {
    /// The time allowed to complete a login, in milliseconds.
    package static let lifetimeMilliseconds: UInt64 = 1_800_000

    private var secret: [UInt8] = []
    /// The time at which the login started, in Unix milliseconds.
    package private(set) var startedAtUnixMilliseconds: UInt64 = 0
    /// The originally requested path and query.
    package var originalRequestTarget = ""

    package init() {}

    package init(originalRequestTarget: String, now: UInt64, using random: inout some RandomNumberGenerator) {
        (secret, startedAtUnixMilliseconds, self.originalRequestTarget) = (
            random.randomBytes(32), now, originalRequestTarget
        )
    }

    private func deriveSecret(purpose: String) -> [UInt8] {
        HMACSHA256(key: SymmetricKey(data: secret)).authenticationCode(of: Array(purpose.utf8))
    }

    /// The PKCE code verifier (RFC 7636).
    package var codeVerifier: String { Base64.encodedString(of: deriveSecret(purpose: "verifier"), as: .url) }
    package var nonce: String { OIDCSession(self, expiresAt: 0).nonce }

    /// The ID of the OIDC session that this login attempt creates.
    package var sessionID: (high: UInt64, low: UInt64) {
        let bytes = deriveSecret(purpose: "session")
        return (bytes[..<8].reduce(0) { $0 << 8 | UInt64($1) }, bytes[8..<16].reduce(0) { $0 << 8 | UInt64($1) })
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packBytes(&secret)
        packer.packInteger(&startedAtUnixMilliseconds)
        packer.packString(&originalRequestTarget)
    }
}
