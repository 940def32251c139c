import Cryptography

/// The result of authenticating and decrypting a packet or frame.
package enum PacketOpenResult: Sendable, Equatable {
    /// The packet is authentic and not a replay, or the cluster is insecure.
    case opened(payload: [UInt8], kind: SealKind, mark: SealedMessageID)
    /// The packet is authentic, but a later epoch of its sender has been seen.
    case superseded(MemberIdentity, newest: MemberIdentity)
    case dropped(PacketDropReason)

    /// Why the packet was dropped, or nil if it was opened.
    package var dropReason: PacketDropReason? {
        switch self {
        case .opened: nil
        case .superseded: .superseded
        case .dropped(let dropReason): dropReason
        }
    }
}

/// Authenticates and decrypts incoming packets with any key in the ring, and rejects replays.
///
/// Checks that need no cryptography run first. A packet from a node without the key then costs one key derivation and
/// one failed decryption, and leaves no state behind.
package struct PacketOpener: Sendable {
    /// The maximum number of senders with replay state, four times the member limit.
    package static let maxSenders = 4_096

    private var localIdentity: MemberIdentity
    private let context: SealContext
    private let maxFrameSize: Int
    private var security: ClusterSecurity
    private var senders: SenderTable
    /// The arrival time of the packet being opened, or nil if it is not checked.
    private var now: Duration?

    /// Creates an opener that accepts TCP payloads of up to `maxTransfer` bytes and tracks up to `maxSenders` senders.
    ///
    /// UDP packets from this node itself are rejected. Its TCP requests and responses are accepted, since they reveal
    /// that an address is local.
    package init(
        localIdentity: MemberIdentity,
        cluster: String,
        security: ClusterSecurity,
        maxTransfer: Int,
        maxSenders: Int = PacketOpener.maxSenders
    ) {
        self.localIdentity = localIdentity
        self.context = SealContext(cluster: cluster)
        self.maxFrameSize = PacketSealer.maxFrameSize(maxTransfer: maxTransfer)
        self.security = security
        self.senders = SenderTable(maxSize: maxSenders)
    }

    package var senderCount: Int { senders.count }

    /// Switches to a new identity of this node, keeping the replay state.
    package mutating func restart(as local: MemberIdentity) {
        self.localIdentity = local
    }

    /// Replaces the keys, keeping the replay state.
    package mutating func replaceKeys(_ ring: KeyRing) {
        security = .sealed(ring)
        senders.clearDerivedKeys()
    }

    /// Opens a UDP packet.
    ///
    /// If `now` is given, a packet that arrives long after newer ones is rejected as a replay.
    package mutating func openPacket(_ bytes: [UInt8], now: Duration? = nil) -> PacketOpenResult {
        guard bytes.count <= PacketSealer.maxPacketSize else { return .dropped(.oversized) }
        self.now = now
        defer { self.now = nil }
        return open(bytes, as: .packet, respondingTo: nil)
    }

    /// Opens a request frame, given without its length prefix.
    ///
    /// The response must be bound to the returned message ID.
    package mutating func openRequest(_ bytes: [UInt8]) -> PacketOpenResult {
        guard bytes.count <= maxFrameSize else { return .dropped(.oversized) }
        return open(bytes, as: .request, respondingTo: nil)
    }

    /// Opens a response frame, given without its length prefix, which must be bound to `request`.
    package mutating func openResponse(_ bytes: [UInt8], to request: SealedMessageID) -> PacketOpenResult {
        guard bytes.count <= maxFrameSize else { return .dropped(.oversized) }
        return open(bytes, as: .response, respondingTo: request)
    }

    /// Checks a frame's header, so that an invalid frame can be dropped without reading all of it.
    ///
    /// `bytes` is the whole frame or at least ``SealHeader/maxSize`` bytes. A response must be bound to `request`.
    ///
    /// - Returns: The reason to drop the frame, or nil if it may be valid.
    package func validateFrameHeader(_ bytes: [UInt8], as kind: SealKind, respondingTo request: SealedMessageID?)
        -> PacketDropReason?
    {
        do throws(PacketDropReason) {
            _ = try validateHeader(bytes, as: kind, respondingTo: request)
            return nil
        } catch {
            return error
        }
    }

    private mutating func open(_ bytes: [UInt8], as kind: SealKind, respondingTo request: SealedMessageID?)
        -> PacketOpenResult
    {
        do throws(PacketDropReason) {
            let (header, size, key) = try validateHeader(bytes, as: kind, respondingTo: request)
            let mark = SealedMessageID(sender: header.sender, counter: header.counter)
            guard let key else { return .opened(payload: Array(bytes[size...]), kind: header.kind, mark: mark) }
            guard bytes.count >= size + SealHeader.tagSize else { throw .malformed }
            let latest = latestEpoch(of: header.sender.name)
            let isLatest = header.sender.epoch == latest
            let derived =
                (isLatest ? senders[header.sender.name]?.keys[key.id] : nil)
                ?? SealCipher.deriveKey(key, sender: header.sender)
            let authentic = context.bytes(header.kind, respondingTo: request) + bytes[..<size]
            guard
                let payload = SealCipher.open(bytes[size...], key: derived, header: header, authenticating: authentic)
            else { throw .badSeal }
            if let latest, header.sender.epoch < latest {
                return .superseded(header.sender, newest: MemberIdentity(name: header.sender.name, epoch: latest))
            }
            senders.markSeen(header, key: derived, now: now)
            return .opened(payload: payload, kind: header.kind, mark: mark)
        } catch {
            return .dropped(error)
        }
    }

    /// Runs the header checks that need no cryptography.
    private func validateHeader(
        _ bytes: [UInt8],
        as kind: SealKind,
        respondingTo request: SealedMessageID?
    ) throws(PacketDropReason) -> (header: SealHeader, size: Int, key: ClusterKey?) {
        let (header, size) = try SealHeader.parse(bytes)
        guard header.kind == kind else { throw .malformed }
        switch security {
        case .insecure:
            guard !header.isSealed else { throw .unknownKey }
            guard header.key == context.checksum(header.kind, respondingTo: request) else { throw .badSeal }
            guard header.sender != localIdentity || kind != .packet else { throw .fromSelf }
            return (header, size, nil)
        case .sealed(let ring):
            guard header.isSealed else { throw .unsealed }
            guard let key = ring[header.key] else { throw .unknownKey }
            guard header.sender != localIdentity || kind != .packet else { throw .fromSelf }
            if let senderState = senders[header.sender.name], senderState.epoch == header.sender.epoch,
                !senderState.isFresh(header.kind, header.counter, now: now)
            {
                throw .replayed
            }
            return (header, size, key)
        }
    }

    /// The latest epoch (process start time) known for the node with this name.
    private func latestEpoch(of name: String) -> UInt64? {
        let heard = senders[name]?.epoch
        return name == localIdentity.name ? max(heard ?? 0, localIdentity.epoch) : heard
    }
}
