import Cryptography

/// The result of authenticating and decrypting a packet or frame.
package enum PacketDecryptionResult: Sendable, Equatable {
    /// The packet is authentic and not a replay, or the cluster is insecure.
    case opened(payload: [UInt8], kind: SealedMessageKind, mark: SealedMessageID)
    /// The packet is authentic, but a newer process uses the sender's name, after a restart or a name conflict.
    case superseded(MemberIdentity, newest: MemberIdentity)
    case dropped(PacketDropReason)

    /// Why the packet was dropped, or nil if it was accepted.
    package var dropReason: PacketDropReason? {
        switch self {
        case .opened: nil
        case .superseded: .superseded
        case .dropped(let dropReason): dropReason
        }
    }
}

/// Authenticates and decrypts incoming packets with any of the cluster keys, and rejects replays.
///
/// Checks that need no cryptography run first. A packet from a node without the key thus costs at most one key
/// derivation and one failed decryption, and leaves no state behind.
package struct GossipPacketDecryptor: Sendable {
    /// The maximum number of senders with replay state, four times the member limit.
    package static let maxSenders = 4_096

    /// A sender's cluster key, its derived key if that is cached, and the latest epoch known for its name.
    private typealias KnownSender = (key: ClusterKey, derivedKey: SymmetricKey?, latestEpoch: UInt64?)

    private var localIdentity: MemberIdentity
    private let context: PacketAEADContext
    private let maxFrameSize: Int
    private var security: GossipEncryptionMode
    private var replayProtection: ReplayProtectionTable
    /// The arrival time of the packet being decrypted, used to reject long-delayed packets as replays; nil skips that check.
    private var now: Duration?

    /// Creates a decryptor that accepts TCP payloads of up to `maxTransferBytes` and tracks up to `maxSenders` senders.
    ///
    /// UDP packets from this node itself are rejected. Its own TCP requests and responses are accepted, so that it can
    /// detect a seed address that leads back to itself.
    package init(
        localIdentity: MemberIdentity,
        cluster: String,
        security: GossipEncryptionMode,
        maxTransferBytes: Int,
        maxSenders: Int = GossipPacketDecryptor.maxSenders
    ) {
        self.localIdentity = localIdentity
        self.context = PacketAEADContext(clusterName: cluster)
        self.maxFrameSize = GossipPacketEncryptor.maxFrameSize(maxTransferBytes: maxTransferBytes)
        self.security = security
        self.replayProtection = ReplayProtectionTable(maxSize: maxSenders)
    }

    package var senderCount: Int { replayProtection.count }

    /// Adopts this node's new identity after a gossip restart, keeping the record of packets seen for replay protection.
    package mutating func switchIdentity(to newIdentity: MemberIdentity) {
        self.localIdentity = newIdentity
    }

    /// Replaces the keys, keeping the replay state.
    package mutating func replaceKeys(_ ring: KeyRing) {
        security = .sealed(ring)
        replayProtection.clearDerivedKeys()
    }

    /// Authenticates and decrypts a UDP packet.
    ///
    /// If `now` is given, a packet that arrives long after newer ones is rejected as a replay.
    package mutating func openPacket(_ bytes: [UInt8], now: Duration? = nil) -> PacketDecryptionResult {
        guard bytes.count <= GossipPacketEncryptor.maxPacketSize else { return .dropped(.oversized) }
        self.now = now
        defer { self.now = nil }
        return open(bytes, as: .packet, respondingTo: nil)
    }

    /// Authenticates and decrypts a request frame, given without its length prefix.
    ///
    /// Pass the returned message ID when sealing the response, which binds the response to this request.
    package mutating func openRequest(_ bytes: [UInt8]) -> PacketDecryptionResult {
        guard bytes.count <= maxFrameSize else { return .dropped(.oversized) }
        return open(bytes, as: .request, respondingTo: nil)
    }

    /// Authenticates and decrypts a response frame, given without its length prefix, and checks that it matches
    /// `request`.
    package mutating func openResponse(_ bytes: [UInt8], to request: SealedMessageID) -> PacketDecryptionResult {
        guard bytes.count <= maxFrameSize else { return .dropped(.oversized) }
        return open(bytes, as: .response, respondingTo: request)
    }

    /// Checks a frame's header, so that an invalid frame can be dropped without reading all of it.
    ///
    /// `bytes` is the whole frame or at least ``SealedMessageHeader/maxSize`` bytes. A response must be bound to `request`.
    ///
    /// - Returns: The reason to drop the frame, or nil if it may be valid.
    package func validateFrameHeader(
        _ bytes: [UInt8],
        as kind: SealedMessageKind,
        respondingTo request: SealedMessageID?
    )
        -> PacketDropReason?
    {
        do throws(PacketDropReason) {
            _ = try validate(SealedMessageHeader.parse(bytes).header, as: kind, respondingTo: request)
            return nil
        } catch {
            return error
        }
    }

    private mutating func open(_ bytes: [UInt8], as kind: SealedMessageKind, respondingTo request: SealedMessageID?)
        -> PacketDecryptionResult
    {
        do throws(PacketDropReason) {
            let (header, size) = try SealedMessageHeader.parse(bytes)
            let sender: KnownSender? = try validate(header, as: kind, respondingTo: request)
            let mark = SealedMessageID(sender: header.sender, counter: header.nonceCounter)
            guard let (key, derivedKey, latest) = sender else {
                return .opened(payload: Array(bytes[size...]), kind: header.kind, mark: mark)
            }
            guard bytes.count >= size + SealedMessageHeader.tagSize else { throw .malformed }
            let derived: SymmetricKey = derivedKey ?? GossipCipher.deriveKey(key, sender: header.sender)
            let authentic = context.associatedData(for: header.kind, respondingTo: request) + bytes[..<size]
            guard
                let payload = GossipCipher.open(bytes[size...], key: derived, header: header, authenticating: authentic)
            else { throw .badSeal }
            if let latest, header.sender.epoch < latest {
                return .superseded(header.sender, newest: MemberIdentity(name: header.sender.name, epoch: latest))
            }
            replayProtection.markSeen(header, key: derived, now: now)
            return .opened(payload: payload, kind: header.kind, mark: mark)
        } catch {
            return .dropped(error)
        }
    }

    /// Runs the header checks that need no cryptography; returns nil in an insecure cluster.
    private func validate(
        _ header: SealedMessageHeader,
        as kind: SealedMessageKind,
        respondingTo request: SealedMessageID?
    ) throws(PacketDropReason) -> KnownSender? {
        guard header.kind == kind else { throw .malformed }
        switch security {
        case .insecure:
            guard !header.isSealed else { throw .unknownKey }
            guard header.keyID == context.associatedDataHash(for: header.kind, respondingTo: request) else {
                throw .badSeal
            }
            guard header.sender != localIdentity || kind != .packet else { throw .fromSelf }
            return nil
        case .sealed(let ring):
            guard header.isSealed else { throw .unsealed }
            guard let key = ring[header.keyID] else { throw .unknownKey }
            guard header.sender != localIdentity || kind != .packet else { throw .fromSelf }
            let state: ReplayProtectionTable.SenderState? = replayProtection[header.sender.name]
            let isLocalName: Bool = header.sender.name == localIdentity.name
            let latest: UInt64? = isLocalName ? max(state?.epoch ?? 0, localIdentity.epoch) : state?.epoch
            guard let state, state.epoch == header.sender.epoch else { return (key, nil, latest) }
            guard state.isFresh(header.kind, header.nonceCounter, now: now) else { throw .replayed }
            return (key, state.derivedKey?.id == header.keyID ? state.derivedKey?.key : nil, latest)
        }
    }
}
