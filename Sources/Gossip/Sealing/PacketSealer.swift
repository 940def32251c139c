import Cryptography

/// Encrypts and authenticates what this node sends; there must be only one sealer for each name and epoch.
///
/// The counters begin at 0 with each epoch and continue when the keys change, so no nonce is ever used twice with one key.
package struct PacketSealer: Sendable {
    /// The maximum UDP packet size, which with its headers fits the minimum IPv6 MTU of 1,280 bytes.
    package static let packetMax = 1_200

    private var local: MemberIdentity
    private let context: SealContext
    private let frameMax: Int
    private var security: ClusterSecurity
    private var key: SymmetricKey?
    /// The next counter of each kind.
    private var counters = [UInt64](repeating: 0, count: SealKind.allCases.count)

    /// Creates a sealer for TCP payloads of up to `transferMax` bytes.
    ///
    /// The node's name must have 1 to 255 bytes.
    package init(local: MemberIdentity, cluster: String, security: ClusterSecurity, transferMax: Int) {
        self.local = local
        self.context = SealContext(cluster: cluster)
        self.frameMax = Self.frameMax(transferMax: transferMax)
        self.security = security
        self.key = Self.derive(security, local)
    }

    /// The maximum frame size in bytes, excluding the length prefix.
    package static func frameMax(transferMax: Int) -> Int {
        transferMax + SealHeader.sizeMax + SealHeader.tagSize
    }

    /// The maximum UDP payload size for a node with this name.
    package static func payloadMax(name: String) -> Int {
        packetMax - SealHeader.size(name: name) - SealHeader.tagSize
    }

    /// The ID of the sealing key, or nil in insecure mode.
    package var keyID: KeyID? { security.keyID }

    /// Switches to a new identity of this node and resets the counters.
    package mutating func begin(as local: MemberIdentity) {
        guard local != self.local else { return }
        self.local = local
        key = Self.derive(security, local)
        counters = [UInt64](repeating: 0, count: counters.count)
    }

    /// Changes the keys; the counters continue.
    package mutating func replaceKeys(_ ring: KeyRing) {
        security = .sealed(ring)
        key = Self.derive(security, local)
    }

    /// Seals a UDP packet, or returns nil if the payload exceeds ``payloadMax(name:)``.
    package mutating func packet(_ payload: [UInt8]) -> [UInt8]? {
        seal(payload, .packet, respondingTo: nil)?.bytes
    }

    /// Seals a request, or returns nil if it is too large.
    ///
    /// The frame has no length prefix, and the response must be bound to the returned message ID.
    package mutating func request(_ payload: [UInt8]) -> (frame: [UInt8], mark: SealedMessageID)? {
        seal(payload, .request, respondingTo: nil).map {
            ($0.bytes, SealedMessageID(sender: local, counter: $0.counter))
        }
    }

    /// Seals the response to `request`, or returns nil if it is too large.
    ///
    /// The frame has no length prefix.
    package mutating func response(_ payload: [UInt8], to request: SealedMessageID) -> [UInt8]? {
        seal(payload, .response, respondingTo: request)?.bytes
    }

    private mutating func seal(
        _ payload: [UInt8],
        _ kind: SealKind,
        respondingTo request: SealedMessageID?
    ) -> (bytes: [UInt8], counter: UInt64)? {
        let sizeMax = kind == .packet ? Self.packetMax : frameMax
        let counter = counters[Int(kind.rawValue)]
        guard (1...255).contains(local.name.utf8.count), counter < .max,
            payload.count <= sizeMax - SealHeader.size(name: local.name) - SealHeader.tagSize
        else { return nil }
        counters[Int(kind.rawValue)] = counter + 1
        let header = SealHeader(
            kind: kind,
            isSealed: key != nil,
            key: security.keyID ?? context.checksum(kind, respondingTo: request),
            sender: local,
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

    private static func derive(_ security: ClusterSecurity, _ local: MemberIdentity) -> SymmetricKey? {
        switch security {
        case .sealed(let ring): SealCipher.key(ring.sealing, sender: local)
        case .insecure: nil
        }
    }
}
