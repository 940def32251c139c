import Base
import CCrypt
import Cryptography
import HTTPWire

/// The hash of a password in one of the forms that `htpasswd`, `openssl passwd` and crypt(3) write; never logged.
package struct PasswordHash: Sendable, Hashable {
    private enum Kind: Hashable {
        /// A crypt(3) hash: bcrypt, SHA-512, SHA-256, yescrypt, scrypt, MD5 or DES.
        case crypt
        /// `$apr1$`, Apache's own form of MD5.
        case apache
        /// LDAP's `{SHA}` and `{SSHA}`.
        case ldapSHA(digest: [UInt8], salt: [UInt8])
        /// `{PLAIN}`: the password itself.
        case plain
    }

    package let encodedHash: String
    private let kind: Kind

    /// Parses a hash; nil if it is invalid or truncated.
    package init?(_ text: String) {
        guard text.utf8.allSatisfy({ $0 > 0x20 && $0 != 0x7F }), let kind = Self.kind(of: text) else { return nil }
        self.encodedHash = text
        self.kind = kind
    }

    private static func kind(of encodedHash: String) -> Kind? {
        if encodedHash.hasPrefix("{PLAIN}") { return .plain }
        for (scheme, isSalted) in [("{SHA}", false), ("{SSHA}", true)] where encodedHash.hasPrefix(scheme) {
            guard let bytes = Base64.decode(Array(encodedHash.utf8.dropFirst(scheme.utf8.count))),
                isSalted ? bytes.count > SHA1.byteCount : bytes.count == SHA1.byteCount
            else { return nil }
            return .ldapSHA(
                digest: Array(bytes.prefix(SHA1.byteCount)),
                salt: Array(bytes.dropFirst(SHA1.byteCount))
            )
        }
        if encodedHash.hasPrefix(ApacheMD5Hash.hashPrefix) {
            return ApacheMD5Hash.isWellFormed(encodedHash) ? .apache : nil
        }
        return isCompleteCryptHash(encodedHash) ? .crypt : nil
    }

    /// Whether `text` is a complete crypt(3) hash.
    ///
    /// A truncated one would silently reject every password.
    private static func isCompleteCryptHash(_ text: String) -> Bool {
        // Count the characters after the last `$`. DES hashes have no `$`.
        let digits = text.utf8.reversed().prefix { $0 != UInt8(ascii: "$") }.count
        for (scheme, length) in [("$2a$", 53), ("$2b$", 53), ("$2x$", 53), ("$2y$", 53), ("$1$", 22), ("$5$", 43)]
        where text.hasPrefix(scheme) {
            return digits == length
        }
        if text.hasPrefix("$6$") { return digits == 86 }
        if text.hasPrefix("$y$") || text.hasPrefix("$gy$") || text.hasPrefix("$7$") { return digits >= 43 }
        return text.utf8.count == 13 && text.utf8.allSatisfy { ApacheMD5Hash.alphabet.contains($0) }
    }

    /// Whether a password matches this hash.
    ///
    /// Slow algorithms may take a second.
    package func matches(_ password: [UInt8]) -> Bool {
        // C functions would truncate the password at a NUL.
        guard !password.contains(0) else { return false }
        switch kind {
        case .crypt: return constantTimeEqual(Self.cryptHash(password, setting: encodedHash), Array(encodedHash.utf8))
        case .apache:
            return constantTimeEqual(
                ApacheMD5Hash.makeHash(password, usingSaltOf: encodedHash),
                Array(encodedHash.utf8)
            )
        case .ldapSHA(let digest, let salt): return constantTimeEqual(SHA1.hash(password + salt), digest)
        case .plain:
            return constantTimeEqual(
                SHA256.hash(password),
                SHA256.hash(Array(encodedHash.utf8.dropFirst("{PLAIN}".utf8.count)))
            )
        }
    }

    /// The size in bytes of the random salt for a new password hash.
    package static let saltSize = 16

    /// Creates a bcrypt hash, like `htpasswd -B`.
    ///
    /// - Parameters:
    ///   - password: At most 72 bytes; bcrypt ignores the rest.
    ///   - cost: The work factor. Each increment doubles the time.
    ///   - salt: ``saltSize`` random bytes.
    /// - Returns: Nil if the cost is not in 4...31.
    package static func makeBcrypt(_ password: [UInt8], cost: Int, salt: [UInt8]) -> PasswordHash? {
        guard (4...31).contains(cost), salt.count == saltSize else { return nil }
        var setting = [CChar](repeating: 0, count: 192)
        let bytes = salt.map { CChar(truncatingIfNeeded: $0) }
        guard crypt_gensalt_rn("$2y$", UInt(cost), bytes, CInt(bytes.count), &setting, CInt(setting.count)) != nil
        else { return nil }
        let text = String(nulTerminated: setting)
        return PasswordHash(String(decoding: cryptHash(password, setting: text), as: UTF8.self))
    }

    /// The hash that crypt(3) computes; empty when it fails.
    private static func cryptHash(_ password: [UInt8], setting: String) -> [UInt8] {
        var phrase = password.map { CChar(truncatingIfNeeded: $0) } + [0]
        var hash = [CChar](repeating: 0, count: 384)
        let length = apus_crypt(phrase, setting, &hash, CInt(hash.count))
        for index in phrase.indices { phrase[index] = 0 }
        return hash.prefix(Int(length)).map { UInt8(truncatingIfNeeded: $0) }
    }

    package static func == (left: PasswordHash, right: PasswordHash) -> Bool { left.encodedHash == right.encodedHash }

    package func hash(into hasher: inout Hasher) { hasher.combine(encodedHash) }
}
