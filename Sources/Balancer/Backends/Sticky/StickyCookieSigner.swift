import Cryptography

/// Signs a pool's sticky cookies and derives the opaque tags that identify its backends in them.
///
/// The key is derived from a shared secret, the pool name and the cookie name (HKDF-SHA256, RFC 5869), so a cookie is
/// invalid under any other pool or name. Uses no clock or random source.
final class StickyCookieSigner: Sendable {
    /// A tag that stands for a backend in cookies: 12 bytes of a keyed hash of its name.
    struct BackendTag: Hashable, Sendable {
        let bytes: [UInt8]

        static let length = 12
    }

    struct CookiePayload: Equatable, Sendable {
        /// The keyed hash that identifies the sticky session's backend without revealing its name.
        var backendTag: BackendTag
        /// When the cookie was issued, in Unix seconds.
        var issuedAt: UInt32
    }

    /// The size in bytes of a cookie's content and signature.
    private static let signedByteCount = BackendTag.length + 4 + macLength
    /// The length of a cookie value in base64url characters.
    static let encodedLength = (signedByteCount * 4 + 2) / 3
    private static let macLength = 16

    private let hmac: HMACSHA256

    init(secret: SymmetricKey, pool: String, cookie: String) {
        // Prefix the pool name and the cookie name with their lengths, so that different pairs cannot derive the same key.
        var names: [UInt8] = []
        for name in [pool, cookie] {
            names.append(UInt8(truncatingIfNeeded: name.utf8.count))
            names += Array(name.utf8)
        }
        let key = HKDFSHA256.deriveKey(
            from: secret,
            salt: Array("apus sticky 1".utf8),
            info: names,
            outputByteCount: 32
        )
        self.hmac = HMACSHA256(key: key)
    }

    func backendTag(forName backendName: String) -> BackendTag {
        BackendTag(
            bytes: Array(self.hmac.authenticationCode(of: [0] + Array(backendName.utf8)).prefix(BackendTag.length))
        )
    }

    /// The bytes of a signed cookie, to be written in base64url.
    func sign(_ content: CookiePayload) -> [UInt8] {
        let plain = content.backendTag.bytes + Self.bytes(of: content.issuedAt)
        return plain + self.hmac.authenticationCode(of: [1] + plain).prefix(Self.macLength)
    }

    /// The content of a signed cookie; nil when it was not signed with this key.
    func verify(_ signedCookie: [UInt8]) -> CookiePayload? {
        guard signedCookie.count == Self.signedByteCount else { return nil }
        let plain = Array(signedCookie.prefix(BackendTag.length + 4))
        let expected = self.hmac.authenticationCode(of: [1] + plain).prefix(Self.macLength)
        guard constantTimeEqual(Array(expected), Array(signedCookie.suffix(Self.macLength))) else { return nil }
        let issuedAt = plain[BackendTag.length...].reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        return CookiePayload(backendTag: BackendTag(bytes: Array(plain.prefix(BackendTag.length))), issuedAt: issuedAt)
    }

    private static func bytes(of number: UInt32) -> [UInt8] {
        (0..<4).map { UInt8(truncatingIfNeeded: number >> (24 - 8 * $0)) }
    }
}
