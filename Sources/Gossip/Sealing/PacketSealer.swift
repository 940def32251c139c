import Cryptography

/// Encrypts and authenticates what this node sends; there must be only one sealer for each name and epoch.
///
/// The counters begin at 0 with each epoch and continue when the keys change, so no nonce is ever used twice with one key.
package struct PacketSealer: Sendable {
    /// The maximum UDP packet size, which with its headers fits the minimum IPv6 MTU of 1,280 bytes.
    package static let maxPacketSize = 1_200

    private var localIdentity: MemberIdentity
    private let context: SealContext
    private let maxFrameSize: Int
    private var security: ClusterSecurity
    private var key: SymmetricKey?
    /// The next nonce counter for each ``SealKind``.
    private var nonceCounters = [UInt64](repeating: 0, count: SealKind.allCases.count)

    /// Creates a sealer for TCP payloads of up to `maxTransfer` bytes.
    ///
    /// The node's name must have 1 to 255 bytes.
    package init(localIdentity: MemberIdentity, cluster: String, security: ClusterSecurity, maxTransfer: Int) {
        self.localIdentity = localIdentity
        self.context = SealContext(cluster: cluster)
        self.maxFrameSize = Self.maxFrameSize(maxTransfer: maxTransfer)
        self.security = security
        self.key = Self.deriveKey(security, localIdentity)
    }

    /// The maximum frame size in bytes, excluding the length prefix.
    package static func maxFrameSize(maxTransfer: Int) -> Int {
        maxTransfer + SealHeader.maxSize + SealHeader.tagSize
    }

    /// The maximum UDP payload size for a node with this name.
    package static func maxPayload(name: String) -> Int {
        maxPacketSize - SealHeader.size(name: name) - SealHeader.tagSize
    }

    /// The ID of the sealing key, or nil in insecure mode.
    package var keyID: KeyID? { security.keyID }

    /// Switches to a new identity of this node and resets the counters.
    package mutating func restart(as local: MemberIdentity) {
        guard local != self.localIdentity else { return }
        self.localIdentity = local
        key = Self.deriveKey(security, local)
        nonceCounters = [UInt64](repeating: 0, count: nonceCounters.count)
    }

    /// Replaces the cluster keys without resetting the nonce counters.
    package mutating func replaceKeys(_ ring: KeyRing) {
        security = .sealed(ring)
        key = Self.deriveKey(security, localIdentity)
    }

    /// Seals a UDP packet, or returns nil if the payload exceeds ``maxPayload(name:)``.
    package mutating func sealPacket(_ payload: [UInt8]) -> [UInt8]? {
        seal(payload, .packet, respondingTo: nil)?.bytes
    }

    /// Seals a request, or returns nil if it is too large.
    ///
    /// The frame has no length prefix, and the response must be bound to the returned message ID.
    package mutating func sealRequest(_ payload: [UInt8]) -> (frame: [UInt8], mark: SealedMessageID)? {
        seal(payload, .request, respondingTo: nil).map {
            ($0.bytes, SealedMessageID(sender: localIdentity, counter: $0.counter))
        }
    }

    /// Seals the response to `request`, or returns nil if it is too large.
    ///
    /// The frame has no length prefix.
    package mutating func sealResponse(_ payload: [UInt8], to request: SealedMessageID) -> [UInt8]? {
        seal(payload, .response, respondingTo: request)?.bytes
    }

    private mutating func seal(
        _ payload: [UInt8],
        _ kind: SealKind,
        respondingTo request: SealedMessageID?
    ) -> (bytes: [UInt8], counter: UInt64)? {
        let maxSize = kind == .packet ? Self.maxPacketSize : maxFrameSize
        let counter = nonceCounters[Int(kind.rawValue)]
        guard (1...255).contains(localIdentity.name.utf8.count), counter < .max,
            payload.count <= maxSize - SealHeader.size(name: localIdentity.name) - SealHeader.tagSize
        else { return nil }
        nonceCounters[Int(kind.rawValue)] = counter + 1
        let header = SealHeader(
            kind: kind,
            isSealed: key != nil,
            key: security.keyID ?? context.checksum(kind, respondingTo: request),
            sender: localIdentity,
            counter: counter
        )
        var bytes = header.bytes(reserving: payload.count)
        guard let key else { return (bytes + payload, counter) }
        let authentic = context.bytes(kind, respondingTo: request) + bytes
        guard let sealed = SealCipher.seal(payload, key: key, header: header, authenticating: authentic) else {
            return nil
        }
        bytes += sealed
        return (bytes, counter)
    }

    private static func deriveKey(_ security: ClusterSecurity, _ local: MemberIdentity) -> SymmetricKey? {
        switch security {
        case .sealed(let ring): SealCipher.deriveKey(ring.sealingKey, sender: local)
        case .insecure: nil
        }
    }
}
