import Cryptography

/// The default `htpasswd` hash, `$apr1$SALT$HASH`: 1,000 rounds of MD5.
///
/// crypt(3) cannot compute it, because its MD5 scheme has a different prefix and the prefix is part of the hashed
/// input.
enum ApacheMD5Hash {
    static let hashPrefix = "$apr1$"
    static let alphabet = Array("./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz".utf8)

    /// Whether `encodedHash` has a salt and a complete hash.
    static func isWellFormed(_ encodedHash: String) -> Bool {
        let parts = encodedHash.utf8.dropFirst(hashPrefix.utf8.count).split(
            separator: UInt8(ascii: "$"),
            omittingEmptySubsequences: false
        )
        return parts.count == 2 && (1...8).contains(parts[0].count) && parts[1].count == 22
    }

    /// Hashes a password, reusing the salt of the existing `$apr1$` hash in `existingHash`.
    static func makeHash(_ password: [UInt8], usingSaltOf existingHash: String) -> [UInt8] {
        let salt = Array(existingHash.utf8.dropFirst(hashPrefix.utf8.count).prefix { $0 != UInt8(ascii: "$") })
        let inner = MD5.hash(password + salt + password)
        var start = password + Array(hashPrefix.utf8) + salt
        for index in password.indices { start.append(inner[index % inner.count]) }
        var length = password.count
        while length > 0 {
            start.append(length & 1 == 1 ? 0 : password[0])
            length >>= 1
        }
        var digest = MD5.hash(start)
        for round in 0..<1_000 {
            var bytes = round & 1 == 1 ? password : digest
            if round % 3 != 0 { bytes += salt }
            if round % 7 != 0 { bytes += password }
            bytes += round & 1 == 1 ? digest : password
            digest = MD5.hash(bytes)
        }
        return Array(hashPrefix.utf8) + salt + [UInt8(ascii: "$")] + cryptBase64(of: digest)
    }

    /// Encodes a digest in crypt's permuted byte order, six bits at a time, lowest first.
    private static func cryptBase64(of digest: [UInt8]) -> [UInt8] {
        var text: [UInt8] = []
        func write(_ bytes: [Int], count: Int) {
            var bits = bytes.reduce(0) { $0 << 8 | Int(digest[$1]) }
            for _ in 0..<count {
                text.append(alphabet[bits & 63])
                bits >>= 6
            }
        }
        for first in 0..<4 { write([first, first + 6, first + 12], count: 4) }
        write([4, 10, 5], count: 4)
        write([11], count: 2)
        return text
    }
}
