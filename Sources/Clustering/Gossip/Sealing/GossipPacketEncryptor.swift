import Cryptography

/// Encrypts and authenticates this node's gossip messages.
///
/// There must be only one instance per node name and epoch.
///
/// The counters begin at 0 with each epoch and continue when the keys change, so no nonce is ever used twice with one
/// key.
package struct GossipPacketEncryptor: Sendable {
    /// The maximum UDP packet size, which with its headers fits the minimum IPv6 MTU of 1,280 bytes.
    package static let maxPacketSize = 1_200

    private var localIdentity: MemberIdentity
    private let context: PacketAEADContext
    private let maxFrameSize: Int
    private var security: GossipEncryptionMode
    private var senderKey: SymmetricKey?
    /// The next nonce counter for each ``SealedMessageKind``.
    private var nonceCounters = [UInt64](repeating: 0, count: SealedMessageKind.allCases.count)

    /// Creates an encryptor for TCP payloads of up to `maxTransferBytes`.
    ///
    /// The node's name must have 1 to 255 bytes.
    package init(localIdentity: MemberIdentity, cluster: String, security: GossipEncryptionMode, maxTransferBytes: Int)
    {
        self.localIdentity = localIdentity
        self.context = PacketAEADContext(clusterName: cluster)
        self.maxFrameSize = Self.maxFrameSize(maxTransferBytes: maxTransferBytes)
        self.security = security
        self.senderKey = Self.deriveSenderKey(security, localIdentity)
    }

    /// The maximum frame size in bytes, excluding the length prefix.
    package static func maxFrameSize(maxTransferBytes: Int) -> Int {
        maxTransferBytes + SealedMessageHeader.maxSize + SealedMessageHeader.tagSize
    }

    /// The maximum UDP payload size for a sender, which depends on its node name because every packet header contains that name.
    package static func maxUDPPayloadBytes(senderName: String) -> Int {
        maxPacketSize - SealedMessageHeader.size(senderName: senderName) - SealedMessageHeader.tagSize
    }

    /// The ID of the key that encrypts outgoing packets, or nil in insecure mode.
    package var keyID: ClusterKeyID? { security.keyID }

    /// Adopts this node's new identity after a gossip restart, deriving a new encryption key and resetting the nonce counters.
    package mutating func switchIdentity(to newIdentity: MemberIdentity) {
        guard newIdentity != self.localIdentity else { return }
        self.localIdentity = newIdentity
        senderKey = Self.deriveSenderKey(security, newIdentity)
        nonceCounters = [UInt64](repeating: 0, count: nonceCounters.count)
    }

    /// Replaces the cluster keys without resetting the nonce counters.
    package mutating func replaceKeys(_ ring: KeyRing) {
        security = .sealed(ring)
        senderKey = Self.deriveSenderKey(security, localIdentity)
    }

    /// Encrypts a UDP packet, or returns nil if the payload is too large for one packet.
    package mutating func sealPacket(_ payload: [UInt8]) -> [UInt8]? {
        seal(payload, .packet, respondingTo: nil)?.bytes
    }

    /// Encrypts a request, or returns nil if it is too large.
    ///
    /// The frame has no length prefix. The returned message ID is needed to authenticate the response.
    package mutating func sealRequest(_ payload: [UInt8]) -> (frame: [UInt8], mark: SealedMessageID)? {
        seal(payload, .request, respondingTo: nil).map {
            ($0.bytes, SealedMessageID(sender: localIdentity, counter: $0.counter))
        }
    }

    /// Encrypts the response to `request`, or returns nil if it is too large.
    ///
    /// The frame has no length prefix.
    package mutating func sealResponse(_ payload: [UInt8], to request: SealedMessageID) -> [UInt8]? {
        seal(payload, .response, respondingTo: request)?.bytes
    }

    private mutating func seal(
        _ payload: [UInt8],
        _ kind: SealedMessageKind,
        respondingTo request: SealedMessageID?
    ) -> (bytes: [UInt8], counter: UInt64)? {
        let maxSize = kind == .packet ? Self.maxPacketSize : maxFrameSize
        let counter = nonceCounters[Int(kind.rawValue)]
        guard (1...255).contains(localIdentity.name.utf8.count), counter < .max,
            payload.count <= maxSize - SealedMessageHeader.size(senderName: localIdentity.name)
                - SealedMessageHeader.tagSize
        else { return nil }
        nonceCounters[Int(kind.rawValue)] = counter + 1
        let header = SealedMessageHeader(
            kind: kind,
            isSealed: senderKey != nil,
            keyID: security.keyID ?? context.associatedDataHash(for: kind, respondingTo: request),
            sender: localIdentity,
            nonceCounter: counter
        )
        var bytes = header.serialized(reservingPayloadBytes: payload.count)
        guard let senderKey else { return (bytes + payload, counter) }
        let authentic = context.associatedData(for: kind, respondingTo: request) + bytes
        guard let sealed = GossipCipher.seal(payload, key: senderKey, header: header, authenticating: authentic) else {
            return nil
        }
        bytes += sealed
        return (bytes, counter)
    }

    private static func deriveSenderKey(_ security: GossipEncryptionMode, _ senderIdentity: MemberIdentity)
        -> SymmetricKey?
    {
        switch security {
        case .sealed(let ring): GossipCipher.deriveKey(ring.sealingKey, sender: senderIdentity)
        case .insecure: nil
        }
    }
}
