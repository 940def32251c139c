import Gossip
import Testing

/// Shared helpers for the sealing tests.
enum SealingSupport {
    static let cluster = "blue"
    static let maxTransfer = 64 << 10
    static let sender = MemberIdentity(name: "lb-1", epoch: 1_000)
    static let receiver = MemberIdentity(name: "lb-2", epoch: 2_000)

    /// A key whose bytes count up from a number.
    static func key(_ number: UInt8) throws -> ClusterKey {
        try #require(ClusterKey(bytes: (0..<32).map { number &+ $0 }))
    }

    static func ring(_ numbers: UInt8...) throws -> KeyRing {
        try #require(KeyRing(numbers.map { try key($0) }))
    }

    static func sealer(
        _ own: MemberIdentity = sender,
        cluster: String = cluster,
        _ security: GossipEncryptionMode? = nil
    ) throws -> Sealer {
        let security = try security ?? .sealed(ring(0))
        return Sealer(
            GossipPacketEncryptor(
                localIdentity: own,
                cluster: cluster,
                security: security,
                maxTransferBytes: maxTransfer
            )
        )
    }

    static func opener(
        _ own: MemberIdentity = receiver,
        cluster: String = cluster,
        _ security: GossipEncryptionMode? = nil,
        maxSenders: Int = GossipPacketDecryptor.maxSenders
    ) throws -> Opener {
        let security = try security ?? .sealed(ring(0))
        return Opener(
            GossipPacketDecryptor(
                localIdentity: own,
                cluster: cluster,
                security: security,
                maxTransferBytes: maxTransfer,
                maxSenders: maxSenders
            )
        )
    }

    /// Wraps a sealer in a class, since `#expect` cannot call mutating methods.
    final class Sealer {
        private var sealer: GossipPacketEncryptor

        init(_ sealer: GossipPacketEncryptor) { self.sealer = sealer }

        var keyID: ClusterKeyID? { sealer.keyID }

        func replaceKeys(_ ring: KeyRing) { sealer.replaceKeys(ring) }
        func packet(_ payload: [UInt8]) -> [UInt8]? { sealer.sealPacket(payload) }
        func request(_ payload: [UInt8]) -> (frame: [UInt8], mark: SealedMessageID)? { sealer.sealRequest(payload) }
        func response(_ payload: [UInt8], to request: SealedMessageID) -> [UInt8]? {
            sealer.sealResponse(payload, to: request)
        }
    }

    /// Wraps an opener in a class, since `#expect` cannot call mutating methods.
    final class Opener {
        private var opener: GossipPacketDecryptor

        init(_ opener: GossipPacketDecryptor) { self.opener = opener }

        var senderCount: Int { opener.senderCount }

        func replaceKeys(_ ring: KeyRing) { opener.replaceKeys(ring) }
        func begin(as own: MemberIdentity) { opener.switchIdentity(to: own) }
        func packet(_ bytes: [UInt8], now: Duration? = nil) -> PacketDecryptionResult {
            opener.openPacket(bytes, now: now)
        }
        func request(_ bytes: [UInt8]) -> PacketDecryptionResult { opener.openRequest(bytes) }
        func response(_ bytes: [UInt8], to request: SealedMessageID) -> PacketDecryptionResult {
            opener.openResponse(bytes, to: request)
        }
        func precheck(_ bytes: [UInt8], as kind: SealedMessageKind, respondingTo request: SealedMessageID?)
            -> PacketDropReason?
        {
            opener.validateFrameHeader(bytes, as: kind, respondingTo: request)
        }
    }

    /// SplitMix64: the same sequence for the same seed.
    struct Generator: RandomNumberGenerator {
        var state: UInt64

        init(seed: UInt64) { state = seed }

        mutating func next() -> UInt64 {
            state &+= 0x9E37_79B9_7F4A_7C15
            var mixed = state
            mixed = (mixed ^ mixed >> 30) &* 0xBF58_476D_1CE4_E5B9
            mixed = (mixed ^ mixed >> 27) &* 0x94D0_49BB_1331_11EB
            return mixed ^ mixed >> 31
        }

        mutating func bytes(_ count: Int) -> [UInt8] {
            (0..<count).map { _ in UInt8.random(in: .min ... .max, using: &self) }
        }
    }
}

extension PacketDecryptionResult {
    /// The payload, when there is one.
    var payload: [UInt8]? {
        guard case .opened(let payload, _, _) = self else { return nil }
        return payload
    }

    var mark: SealedMessageID? {
        guard case .opened(_, _, let mark) = self else { return nil }
        return mark
    }
}
