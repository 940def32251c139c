import Cryptography

/// The additional authenticated data (AAD) of every payload, which both ends derive without sending it.
struct SealContext: Sendable {
    /// The maximum length of a cluster name in bytes.
    static let maxClusterNameLength = 255

    private let cluster: [UInt8]

    /// Creates the context for a cluster, truncating its name to 255 bytes.
    init(cluster: String) {
        self.cluster = Array(cluster.utf8.prefix(Self.maxClusterNameLength))
    }

    /// The context of one payload: its kind, the cluster, and the request that a response is for.
    ///
    /// Every part has a fixed length or is preceded by its length, so that no two contexts have the same bytes.
    func bytes(_ kind: SealKind, respondingTo request: SealedMessageID?) -> [UInt8] {
        var bytes: [UInt8] = [kind.rawValue, UInt8(truncatingIfNeeded: cluster.count)]
        bytes += cluster
        guard let request else { return bytes }
        bytes.append(UInt8(truncatingIfNeeded: request.sender.name.utf8.count))
        bytes += request.sender.name.utf8
        bytes.appendBigEndian(request.sender.epoch)
        bytes.appendBigEndian(request.counter)
        return bytes
    }

    /// A hash of the context that replaces the key's identifier in an insecure cluster.
    ///
    /// It recognizes payloads of other clusters and responses to other requests that arrive by mistake, but does not protect
    /// against an attacker.
    func checksum(_ kind: SealKind, respondingTo request: SealedMessageID?) -> KeyID {
        KeyID(of: bytes(kind, respondingTo: request))
    }
}

/// The cipher: AES-256-GCM with a separate key for each sender, so that different senders may use the same counters.
enum SealCipher {
    private static let salt = Array("apus gossip 1".utf8)

    /// Derives the encryption key for one sender name and epoch from the cluster key (HKDF-SHA256, RFC 5869).
    static func deriveKey(_ key: ClusterKey, sender: MemberIdentity) -> SymmetricKey {
        var info = Array(sender.name.utf8)
        info.appendBigEndian(sender.epoch)
        return HKDFSHA256.key(from: key.secret, salt: salt, info: info, count: ClusterKey.byteCount)
    }

    /// Encrypts a payload; returns the ciphertext followed by the tag, nil only for a key of the wrong size.
    static func seal(
        _ payload: [UInt8],
        key: SymmetricKey,
        header: SealHeader,
        authenticating additionalData: [UInt8]
    ) -> [UInt8]? {
        AES256GCM.seal(payload, key: key, nonce: nonce(header), authenticating: additionalData)
    }

    /// Decrypts a ciphertext followed by its tag; nil when it is not authentic.
    static func open(
        _ sealed: ArraySlice<UInt8>,
        key: SymmetricKey,
        header: SealHeader,
        authenticating additionalData: [UInt8]
    ) -> [UInt8]? {
        AES256GCM.open(sealed, key: key, nonce: nonce(header), authenticating: additionalData)
    }

    /// The nonce of 96 bits: the kind and the counter, since each kind has its own counter.
    private static func nonce(_ header: SealHeader) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendBigEndian(UInt32(header.kind.rawValue))
        bytes.appendBigEndian(header.counter)
        return bytes
    }
}
