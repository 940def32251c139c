import Cryptography

/// The additional authenticated data (AAD) of every payload, which both ends derive without sending it.
struct PacketAEADContext: Sendable {
    /// The maximum length of a cluster name in bytes.
    static let maxClusterNameLength = 255

    private let clusterNameBytes: [UInt8]

    /// Creates the context for a cluster, truncating its name to 255 bytes.
    init(clusterName: String) {
        self.clusterNameBytes = Array(clusterName.utf8.prefix(Self.maxClusterNameLength))
    }

    /// Encodes the associated data that is authenticated with a payload: its kind, the cluster name and, for a
    /// response, the request ID.
    ///
    /// Every field is fixed-length or length-prefixed, so the encoding is unambiguous.
    func associatedData(for kind: SealedMessageKind, respondingTo request: SealedMessageID?) -> [UInt8] {
        var bytes: [UInt8] = []
        // The caller appends the message's header.
        bytes.reserveCapacity(clusterNameBytes.count + SealedMessageHeader.maxSize)
        bytes.append(kind.rawValue)
        bytes.append(UInt8(truncatingIfNeeded: clusterNameBytes.count))
        bytes += clusterNameBytes
        guard let request else { return bytes }
        bytes.append(UInt8(truncatingIfNeeded: request.sender.name.utf8.count))
        bytes += request.sender.name.utf8
        bytes.appendBigEndian(request.sender.epoch)
        bytes.appendBigEndian(request.counter)
        return bytes
    }

    /// A hash of the associated data, sent in place of the key ID in an unencrypted cluster.
    ///
    /// It detects stray packets from other clusters and responses to other requests, but does not protect against an
    /// attacker.
    func associatedDataHash(for kind: SealedMessageKind, respondingTo request: SealedMessageID?) -> ClusterKeyID {
        ClusterKeyID(of: associatedData(for: kind, respondingTo: request))
    }
}

/// The cipher: AES-256-GCM with a separate key for each sender, so that different senders may use the same counters.
enum GossipCipher {
    private static let salt = Array("apus gossip 1".utf8)

    /// Derives the encryption key for one sender name and epoch from the cluster key (HKDF-SHA256, RFC 5869).
    static func deriveKey(_ key: ClusterKey, sender: MemberIdentity) -> SymmetricKey {
        var info = Array(sender.name.utf8)
        info.appendBigEndian(sender.epoch)
        return HKDFSHA256.deriveKey(from: key.secret, salt: salt, info: info, outputByteCount: ClusterKey.byteCount)
    }

    /// Encrypts a payload; returns the ciphertext followed by the tag, nil only for a key of the wrong size.
    static func seal(
        _ payload: [UInt8],
        key: SymmetricKey,
        header: SealedMessageHeader,
        authenticating additionalData: [UInt8]
    ) -> [UInt8]? {
        AES256GCM.seal(payload, key: key, nonce: nonce(header), authenticating: additionalData)
    }

    /// Decrypts a ciphertext followed by its tag; nil when it is not authentic.
    static func open(
        _ sealed: ArraySlice<UInt8>,
        key: SymmetricKey,
        header: SealedMessageHeader,
        authenticating additionalData: [UInt8]
    ) -> [UInt8]? {
        AES256GCM.open(sealed, key: key, nonce: nonce(header), authenticating: additionalData)
    }

    /// Builds the 96-bit AES-GCM nonce from the message kind and counter.
    ///
    /// Each kind counts separately, so the counter alone would not be unique.
    private static func nonce(_ header: SealedMessageHeader) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(AES256GCM.nonceSize)
        bytes.appendBigEndian(UInt32(header.kind.rawValue))
        bytes.appendBigEndian(header.nonceCounter)
        return bytes
    }
}
