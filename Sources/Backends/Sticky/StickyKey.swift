import Cryptography

/// A pool's key for signing sticky cookies and deriving opaque backend tags.
///
/// It is derived from a shared secret, the pool name and the cookie name (HKDF-SHA256, RFC 5869), so a cookie is
/// invalid under any other pool or name. Uses no clock or random source.
struct StickyKey: Sendable {
    /// A tag that stands for a backend in cookies: 12 bytes of a keyed hash of its name.
    struct Tag: Hashable, Sendable {
        let bytes: [UInt8]

        static let length = 12
    }

    struct Content: Equatable, Sendable {
        /// The tag of the session's backend.
        var tag: Tag
        /// When the cookie was issued, in Unix seconds.
        var issuedAt: UInt32
    }

    /// The size in bytes of a cookie's content and signature.
    private static let sealedLength = Tag.length + 4 + macLength
    /// The length of a cookie value in base64url characters.
    static let encodedLength = (sealedLength * 4 + 2) / 3
    private static let macLength = 16

    private let hmac: HMACSHA256

    init(secret: SymmetricKey, pool: String, cookie: String) {
        // Length prefixes make the encoding of the two names unambiguous.
        var names: [UInt8] = []
        for name in [pool, cookie] {
            names.append(UInt8(truncatingIfNeeded: name.utf8.count))
            names += Array(name.utf8)
        }
        let key = HKDFSHA256.key(from: secret, salt: Array("apus sticky 1".utf8), info: names, count: 32)
        self.hmac = HMACSHA256(key: key)
    }

    func tag(of backend: String) -> Tag {
        Tag(bytes: Array(self.hmac.authenticationCode(of: [0] + Array(backend.utf8)).prefix(Tag.length)))
    }

    /// The bytes of a signed cookie, to be written in base64url.
    func seal(_ content: Content) -> [UInt8] {
        let plain = content.tag.bytes + Self.bytes(of: content.issuedAt)
        return plain + self.hmac.authenticationCode(of: [1] + plain).prefix(Self.macLength)
    }

    /// The content of a signed cookie; nil when it was not signed with this key.
    func open(_ sealed: [UInt8]) -> Content? {
        guard sealed.count == Self.sealedLength else { return nil }
        let plain = Array(sealed.prefix(Tag.length + 4))
        let expected = self.hmac.authenticationCode(of: [1] + plain).prefix(Self.macLength)
        guard constantTimeEqual(Array(expected), Array(sealed.suffix(Self.macLength))) else { return nil }
        let issuedAt = plain[Tag.length...].reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        return Content(tag: Tag(bytes: Array(plain.prefix(Tag.length))), issuedAt: issuedAt)
    }

    private static func bytes(of number: UInt32) -> [UInt8] {
        (0..<4).map { UInt8(truncatingIfNeeded: number >> (24 - 8 * $0)) }
    }
}
