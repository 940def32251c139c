import Base
import Cryptography
import Gossip

/// The hashes of a configuration's secrets under a cluster key, without which they do not help to guess a secret.
struct SecretHashes: BinaryPackable, Sendable {
    struct Entry: BinaryPackable, Sendable {
        /// The 1-based position among the configuration's entries.
        var position: Int = 0
        var hash: UInt64 = 0

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packInteger(&self.position)
            packer.packInteger(&self.hash)
        }
    }

    /// The hash of all entries.
    var digest: UInt64 = 0
    var entries: [Entry] = []

    mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&self.digest)
        packer.packList(&self.entries)
    }
}

extension SecretHashes {
    init(of summary: ConfigurationSummary, key: ClusterKey) {
        let derivedKey: [UInt8] = HMACSHA256(key: key.secret).authenticationCode(of: Array("apus diff".utf8))
        let mac: HMACSHA256 = HMACSHA256(key: SymmetricKey(data: derivedKey))

        self.init()
        self.entries = summary.unkeyedSecretHashes.sorted { $0.key < $1.key }.map {
            Entry(position: $0.key, hash: SHA256.truncatedHash(mac.authenticationCode(of: $0.value)))
        }
        self.digest = SHA256.truncatedHash(BinaryPacker.encode(self))
    }
}
