import Base

extension GossipStateMachine {
    /// The parts of a received packet that determine the response.
    private struct ReceivedPacket {
        let sender: MemberIdentity
        let source: PeerAddress
        let size: Int
        var ping: Ping?
        var isDigestWanted = false
        var isMalformed = false
        var hasSenderRecord = false
    }

    /// The maximum encoded size in bytes of a ping that names no specific target member.
    private static let maxUntargetedPingBytes = 23

    /// Processes a packet and responds to all its messages in one packet.
    mutating func receive(_ payload: [UInt8], from sender: MemberIdentity, source: PeerAddress) {
        guard lifecycle != .idle else { return }
        if lifecycle == .left { return repeatLeaveAnnouncement(to: sender) }
        guard sender.name != localIdentity.name else {
            return receivePacketWithLocalName(payload, sender: sender, source: source)
        }
        guard var reader = PayloadReader(payload) else { return log(.malformed(sender: sender)) }
        recordPacket(from: sender)
        var packet = ReceivedPacket(sender: sender, source: source, size: payload.count)
        while let kind = reader.nextMessageKind() {
            guard let kind = MessageKind(rawValue: kind), !(kind.carriesSharedState && isOutdated(sender)) else {
                continue
            }
            readMessage(kind, from: &reader, into: &packet)
        }
        recordPacket(from: sender)
        if packet.isMalformed || reader.isTruncated { log(.malformed(sender: sender)) }
        respond(to: packet)
    }

    /// Records that a packet came from a member, which shows that it is alive.
    private mutating func recordPacket(from sender: MemberIdentity) {
        guard case .live(let slot) = memberTable.status(of: sender) else { return }
        memberTable.entries[slot].lastSeenAt = time
        memberTable.entries[slot].lastPacketAt = time
    }

    private mutating func readMessage(
        _ kind: MessageKind,
        from reader: inout PayloadReader,
        into packet: inout ReceivedPacket
    ) {
        var isRead = true
        switch kind {
        case .ping:
            packet.ping = reader.readPing()
            isRead = packet.ping != nil
        case .ack, .nack:
            if let sequence = reader.readVarint() {
                receiveAckOrNack(kind, sequence: sequence, in: packet)
            } else {
                isRead = false
            }
        case .pingRequest:
            if let request = reader.readPingRequest() {
                if case .live(let slot) = memberTable.status(of: packet.sender) {
                    receivePingRequest(request, senderSlot: slot, from: packet.source)
                }
            } else {
                isRead = false
            }
        case .member: isRead = readMemberRecord(from: &reader, into: &packet)
        case .override: isRead = receive(reader.readBackendOverride(.override, wallMilliseconds: wallMilliseconds))
        case .addition: isRead = receive(reader.readBackendOverride(.addition, wallMilliseconds: wallMilliseconds))
        case .load, .relayedLoad: isRead = readLoadReport(kind, from: &reader, sender: packet.sender)
        case .digest:
            if let (digest, isResponse) = reader.readDigest() {
                if handlePeerDigest(digest, from: packet.sender), !isResponse { packet.isDigestWanted = true }
            } else {
                isRead = false
            }
        case .certificateDigest: isRead = receiveCertificateDigest(reader.readFixed64(), from: packet.sender)
        case .padding, .stateRequest, .stateResponse, .streamPing, .streamAck, .healthReports, .pathRequest,
            .pathResponse,
            .nameRequest, .nameResponse, .certificateRequest, .certificateResponse, .peerQuery, .peerQueryResponse,
            .peerQueryID, .slotClaims, .slotGrants, .countUpdate, .outcomes, .overload:
            break
        }
        if !isRead { packet.isMalformed = true }
    }

    private mutating func receiveAckOrNack(_ kind: MessageKind, sequence: UInt64, in packet: ReceivedPacket) {
        if kind == .ack, connectivity.localCheck?.handleAck(sequence: sequence, from: packet.sender) == true { return }
        guard case .live(let slot) = memberTable.status(of: packet.sender) else { return }
        if kind == .ack { receiveAck(sequence: sequence, fromMemberAt: slot) } else { receiveNack(sequence: sequence) }
    }

    private mutating func readMemberRecord(from reader: inout PayloadReader, into packet: inout ReceivedPacket) -> Bool
    {
        guard let head = reader.readMemberHead() else { return false }
        if head.identity == packet.sender { packet.hasSenderRecord = true }
        guard mayHaveNewInformation(head, from: packet.sender) else { return true }
        guard var record = reader.readMember(after: head) else { return false }
        if record.identity == packet.sender, record.address.isSameEndpoint(as: packet.source) {
            // Use the packet's source address, which has the IPv6 link-local scope ID that the record lacks.
            record.address = packet.source
        }
        receive(record, from: packet.sender, isStateTransfer: false)
        return true
    }

    private mutating func readLoadReport(
        _ kind: MessageKind,
        from reader: inout PayloadReader,
        sender: MemberIdentity
    ) -> Bool {
        var origin = sender
        if kind == .relayedLoad {
            guard let identity = reader.readIdentity() else { return false }
            origin = identity
            guard case .live = memberTable.status(of: sender) else { return true }
        }
        guard let part = reader.readLoadReport() else { return false }
        guard case .live(let slot) = memberTable.status(of: origin), slot > 0 else { return true }
        if kind == .load {
            memberTable.entries[slot].lastLoadReportAt = time
            if part.wantsRelay, nameConflict == nil, !relayBatch.addReport(reader.currentMessageBody, from: origin) {
                log(.limitReached(.relayedLoad))
            }
        }
        receive(part, fromMemberAt: slot)
        return true
    }

    /// Sends at most one response packet to the source address.
    ///
    /// Unless a member is known at that address, the response is no larger than the request, which prevents
    /// amplification attacks.
    private mutating func respond(to packet: ReceivedPacket) {
        var isKnownAddress = false
        var accusedSlot: Int?
        var isLive: Bool = false
        var isUnknownSender = false
        switch memberTable.status(of: packet.sender) {
        case .unknown, .newerEpoch:
            if packet.ping == nil { return exchangeMemberRecords(with: packet.source, maxPacketSize: packet.size) }
            isUnknownSender = !packet.hasSenderRecord
        case .live(let slot):
            isLive = true
            isKnownAddress = memberTable.entries[slot].hasAddress(packet.source)
            if memberTable.entries[slot].state == .suspect { accusedSlot = slot }
        case .gone(let slot), .olderEpoch(let slot):
            isKnownAddress = memberTable.entries[slot].hasAddress(packet.source)
            accusedSlot = slot
        }
        var writer = PayloadWriter(
            maxBytes: isKnownAddress ? settings.maxUDPPayloadBytes : min(settings.maxUDPPayloadBytes, packet.size)
        )
        var wantsRecord = false
        if let ping = packet.ping {
            let isForLocalNode =
                ping.target == .anyNode
                || ping.target == Ping.Target(nameHash: localNameHash, epoch: localIdentity.epoch)
            if isForLocalNode { writer.writeProbeResponse(.ack, sequence: ping.sequence) }
            wantsRecord = ping.wantsMemberRecord || !isForLocalNode
        }
        if isUnknownSender, writer.writableBytes >= Self.maxUntargetedPingBytes {
            writer.writePing(Ping(sequence: nextPingSequence(), target: .anyNode, wantsMemberRecord: true))
        }
        if wantsRecord || isUnknownSender, nameConflict == nil { writer.writeMember(localRecord) }
        if let accusedSlot, memberTable.entries[accusedSlot].nextSuspicionNoticeAt <= time {
            if writer.writeMember(memberTable.entries[accusedSlot].memberRecord(now: time)) {
                memberTable.entries[accusedSlot].nextSuspicionNoticeAt = time + settings.probePeriod
            }
        }
        if packet.isDigestWanted { writer.writeDigest(digest, isResponse: true) }
        guard !writer.isEmpty else { return }
        if isLive { piggybackUpdates(&writer) }
        send(writer, to: packet.source)
    }

    /// Exchanges member records with an unknown sender, using a packet no larger than the `maxPacketSize` bytes that it sent.
    mutating func exchangeMemberRecords(with source: PeerAddress, maxPacketSize: Int) {
        guard memberRecordExchangeLimiter.tryAcquire(at: time) else { return }
        var writer = PayloadWriter(maxBytes: min(maxPacketSize, settings.maxUDPPayloadBytes))
        writer.writePing(Ping(sequence: nextPingSequence(), target: .anyNode, wantsMemberRecord: true))
        guard writer.bytes.count <= maxPacketSize else { return }
        if nameConflict == nil { writer.writeMember(localRecord) }
        writer.pad(to: min(maxPacketSize, settings.maxUDPPayloadBytes))
        send(writer, to: source)
    }

    /// Repeats the leave announcement to a member that still sends packets to this node.
    private mutating func repeatLeaveAnnouncement(to sender: MemberIdentity) {
        guard nameConflict == nil, case .live(let slot) = memberTable.status(of: sender),
            memberTable.entries[slot].nextSuspicionNoticeAt <= time
        else { return }
        memberTable.entries[slot].nextSuspicionNoticeAt = time + settings.probePeriod
        var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
        writer.writeMember(localRecord)
        send(writer, to: memberTable.entries[slot].address)
    }
}
