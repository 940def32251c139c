import Base
package import Cryptography

/// A secret that all members share: 256 bits, from which every member derives the keys of its packets.
package struct ClusterKey: Sendable, Equatable {
    package static let byteCount = 32

    /// The short hash that identifies the cluster key in packets, status output and logs.
    package let id: ClusterKeyID
    /// The key itself; never logged.
    package let secret: SymmetricKey

    /// Creates a key, or returns nil unless there are exactly ``byteCount`` bytes.
    package init?(bytes: [UInt8]) {
        guard bytes.count == Self.byteCount else { return nil }
        id = ClusterKeyID(of: bytes)
        secret = SymmetricKey(data: bytes)
    }

    /// Generates a key file line of 44 base64 characters.
    ///
    /// `generator` must be cryptographically secure.
    package static func generateBase64(using generator: inout some RandomNumberGenerator) -> String {
        let words = (0..<byteCount / 8).map { _ in generator.next() }
        return Base64.encodedString(
            of: words.flatMap { word in (0..<8).map { UInt8(truncatingIfNeeded: word >> ($0 * 8)) } }
        )
    }
}

/// A short hash that identifies a key without revealing it.
package struct ClusterKeyID: Hashable, Sendable, CustomStringConvertible {
    /// 32 bits of the cluster key's hash.
    package let rawValue: UInt32

    package init(rawValue: UInt32) {
        self.rawValue = rawValue
    }

    /// Derives the ID by hashing a cluster key or, without encryption, a packet's associated data, such as the cluster name.
    init(of bytes: [UInt8]) {
        let hash = SHA256.hash(Array("apus key id".utf8) + bytes)
        rawValue = hash.prefix(4).reduce(0) { $0 << 8 | UInt32($1) }
    }

    /// The key ID as eight hexadecimal digits.
    package var description: String {
        let digits = String(rawValue, radix: 16)
        return String(repeating: "0", count: 8 - digits.utf8.count) + digits
    }
}
