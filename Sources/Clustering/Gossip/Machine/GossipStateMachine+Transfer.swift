import Base

extension GossipStateMachine {
    /// The multiple of ``GossipSettings/tcpRequestTimeout`` after which a TCP request fails even if the transport has
    /// reported no result.
    private static let tcpRequestTimeoutFactor = 3
    /// The maximum number of changed member records that this node gossips after merging a peer's full state.
    ///
    /// If more changed, only that peer's own record is gossiped, since the other members already know the rest.
    private static let maxRecordsGossipedPerTransfer = 8

    /// The requests and responses decoded from a gossip TCP payload.
    ///
    /// Cluster state in the payload is merged during decoding and is not stored here.
    private struct TransferContents {
        var requestedSections: StateTransferContentFlags?
        var isResponse = false
        /// The sender's protocol number; nil where the payload has none, as with a TCP probe.
        var protocolNumber: UInt8?
        var streamPing: Ping.Target?
        var connectivityRequest: ConnectivityRequest?
        var connectivityResponse: ConnectivityResponse?
        var nameRequests: [PeerServiceDiscoveryResult.Query] = []
        var nameResponses: [PeerServiceDiscoveryResult.Query: PeerServiceDiscoveryResult] = [:]
        var certificateRequest: [UInt8]?
        var certificates: [UInt8]?
        var isMalformed = false
        /// Whether the sender is an ``OutdatedMember``.
        var isOutdated: Bool = false
    }

    /// The hashes of the member table and the override store, which peers compare to detect divergence.
    var digest: GossipStateDigest {
        GossipStateDigest(
            membersHash: memberTable.digest,
            overridesHash: overrides.digest(of: .override),
            additionsHash: overrides.digest(of: .addition)
        )
    }

    /// Sends a request over TCP and returns the exchange ID, or nil if too many are in progress.
    mutating func sendTCPRequest(_ purpose: PendingTCPRequests.Purpose, to address: PeerAddress, request: [UInt8])
        -> UInt64?
    {
        let deadline = time + settings.tcpRequestTimeout * Self.tcpRequestTimeoutFactor
        guard let id = pendingTCPRequests.register(purpose, to: address, deadline: deadline) else { return nil }
        pendingEffects.append(.exchange(id: id, to: address, request: request))
        return id
    }

    /// Sends hashes of the cluster state to a random member for comparison, after housekeeping such as purging dead members.
    mutating func compareDigests() {
        timers.nextDigestAt = time + settings.digestComparisonInterval
        for slot in memberTable.deadOrLeftSlots
        where slot > 0 && time - memberTable.entries[slot].stateChangedAt > settings.deadMemberRetention {
            purgeMember(slot)
        }
        reclaimNameIfFree()
        warnIfAdvertisedAddressUnreachable()
        checkPartitions()
        advanceMemberLinkChecks()
        guard let slot = randomLiveMemberSlots(count: 1).first else { return }
        memberTable.entries[slot].healthReports.removeExpired(now: time, after: healthReportTTL)
        if memberTable.entries[slot].isTCPOnly {
            // UDP gossip does not reach the member, so send it the full state over TCP, unless a sync is already
            // running.
            guard !pendingTCPRequests.contains(.sync) else { return }
            let request = encodeState(.stateRequest, sections: .all)
            _ = sendTCPRequest(.sync, to: memberTable.entries[slot].address, request: request)
            return
        }
        var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
        writer.writeDigest(digest, isResponse: false)
        writeCertificateDigest(&writer)
        piggybackUpdates(&writer)
        // Pad the request, since a response to an unknown address may not exceed the request's size. If another node
        // has taken this node's name, the response needs room for that node's member record.
        writer.pad(to: settings.maxUDPPayloadBytes)
        send(writer, to: memberTable.entries[slot].address)
    }

    /// Returns whether a live member's digest differs from the local one.
    ///
    /// A persistent mismatch starts a state transfer.
    mutating func handlePeerDigest(_ peerDigest: GossipStateDigest, from sender: MemberIdentity) -> Bool {
        guard let slot = memberTable.slot(ofMemberNamed: sender.name), memberTable.entries[slot].isLive,
            memberTable.entries[slot].identity == sender
        else { return false }
        var localDigest = digest
        // Compare the hash of backends added at runtime only if the member sent one.
        if peerDigest.additionsHash == nil { localDigest.additionsHash = nil }
        let sections = antiEntropy.sectionsToTransfer(
            localDigest: localDigest,
            peerDigest: peerDigest,
            now: time,
            gracePeriod: settings.digestComparisonInterval * 0.75,
            isTransferRunning: pendingTCPRequests.contains(.sync)
        )
        if !sections.isEmpty {
            let request = encodeState(.stateRequest, sections: sections)
            _ = sendTCPRequest(.sync, to: memberTable.entries[slot].address, request: request)
        }
        return localDigest != peerDigest
    }

    /// Exchanges the full cluster state with a member that is reachable again, since it may have updates that this node
    /// missed.
    mutating func synchronizeState(withMemberAt slot: Int) {
        guard lifecycle == .running, isJoined, slot > 0, !pendingTCPRequests.contains(.sync),
            antiEntropy.tryStartTransfer(now: time)
        else { return }
        let request = encodeState(.stateRequest, sections: .all)
        _ = sendTCPRequest(.sync, to: memberTable.entries[slot].address, request: request)
    }

    /// Exchanges the full cluster state with the named member, and reports the result.
    mutating func copyState(fromMember name: String) {
        if lifecycle == .running, let slot = memberTable.slot(ofMemberNamed: name), slot > 0 {
            let request: [UInt8] = encodeState(.stateRequest, sections: .all)
            if sendTCPRequest(.copy(name), to: memberTable.entries[slot].address, request: request) != nil { return }
        }
        pendingEffects.append(.stateCopied(from: name, isComplete: false))
    }

    /// Returns the response to a TCP request, or nil if the request is invalid.
    mutating func respondToTCPRequest(
        _ request: [UInt8],
        from sender: MemberIdentity,
        lookUp: (PeerServiceDiscoveryResult.Query) -> PeerServiceDiscoveryResult?,
        certificates: ([UInt8]) -> [UInt8]?
    ) -> [UInt8]? {
        guard lifecycle != .idle else { return nil }
        // This node has contacted itself through a seed address. Respond so that it recognizes the address, but merge
        // no state.
        guard sender != localIdentity else { return encodeState(.stateResponse, sections: []) }
        guard lifecycle == .running else { return encodeState(.stateResponse, sections: .members) }
        guard let content = mergeStateTransfer(request, from: sender), !content.isMalformed else {
            log(.malformed(sender: sender))
            return nil
        }
        if let sections = content.requestedSections {
            if sections.contains(.members), !content.isOutdated { markJoined() }
            return encodeState(.stateResponse, sections: sections)
        }
        if let request = content.connectivityRequest { return respondToConnectivityRequest(request) }
        if !content.nameRequests.isEmpty { return encodeLookupResponse(to: content.nameRequests, using: lookUp) }
        if let certificateRequest = content.certificateRequest {
            return encodeCertificateResponse(certificates(certificateRequest))
        }
        guard let target = content.streamPing else { return nil }
        var writer = PayloadWriter(maxBytes: settings.maxTCPPayloadBytes)
        if target == .anyNode || target == Ping.Target(nameHash: localNameHash, epoch: localIdentity.epoch) {
            let mark = writer.beginMessage(.streamAck)
            writer.endMessage(startingAt: mark)
        }
        writer.writeMember(localRecord)
        if let slot = memberTable.slot(ofMemberNamed: sender.name), slot > 0,
            memberTable.entries[slot].state != .alive || memberTable.entries[slot].identity.epoch > sender.epoch
        {
            // Include the stored record for the requester's name, which tells it that it is suspected or that a newer
            // node has that name.
            writer.writeMember(memberTable.entries[slot].memberRecord(now: time))
        }
        return writer.bytes
    }

    mutating func handleTCPResult(_ id: UInt64, response: [UInt8]?, sender: MemberIdentity?) {
        guard let pending = pendingTCPRequests.remove(id), lifecycle == .running else { return }
        guard let response, let sender else { return handleTCPFailure(pending) }
        seeds.recordContact(with: pending.address, reachedSelf: sender == localIdentity)
        guard sender != localIdentity else { return handleTCPFailure(pending) }
        guard let content = mergeStateTransfer(response, from: sender), !content.isMalformed else {
            log(.malformed(sender: sender))
            return handleTCPFailure(pending)
        }
        switch pending.purpose {
        case .join:
            guard content.isResponse, !content.isOutdated else { return endJoinRound() }
            markJoined()
        case .copy(let name):
            // A member that has left responds without its overrides.
            guard content.isResponse, !content.isOutdated, sender.name == name,
                case .live = memberTable.status(of: sender)
            else { return handleTCPFailure(pending) }
            markJoined()
            pendingEffects.append(.stateCopied(from: name, isComplete: true))
        case .probe(let slot, let epoch):
            let entry = memberTable.entries[slot]
            let isAlive = entry.isLive && entry.identity == sender && entry.identity.epoch == epoch
            finishTCPProbe(id, memberSlot: slot, isAlive: isAlive)
        case .connectivityProbe(let name):
            connectivity.localCheck?.finishTCPProbe(peerNameHash: name, succeeded: HashMixer.hash(sender.name) == name)
        case .surveyPoll(let name):
            connectivity.clusterWideSurvey?.receive(content.connectivityResponse, senderNameHash: name, now: time)
        case .peerLookup(let name, let search):
            var results: [PeerServiceDiscoveryResult.Query: PeerServiceDiscoveryResult] = content.nameResponses
            for query in content.nameResponses.keys { results[query]?.memberName = sender.name }
            peerResolver.receive(results, from: name, batchID: search, now: time)
        case .certificates(let name): pendingEffects.append(.certificates(content.certificates, of: name))
        case .linkCheck: finishLinkCheckTCPProbe(id, didRespond: true)
        case .sync: antiEntropy.transferCompleted()
        case .reconnect: break
        }
    }

    mutating func handleTCPFailure(_ pending: PendingTCPRequests.Request) {
        switch pending.purpose {
        case .join: endJoinRound()
        case .copy(let name): pendingEffects.append(.stateCopied(from: name, isComplete: false))
        case .probe(let slot, _): finishTCPProbe(pending.id, memberSlot: slot, isAlive: false)
        case .sync:
            antiEntropy.transferFailed()
            regossipRandomBackendOverrides()
        case .connectivityProbe(let name): connectivity.localCheck?.finishTCPProbe(peerNameHash: name, succeeded: false)
        case .surveyPoll(let name): connectivity.clusterWideSurvey?.receive(nil, senderNameHash: name, now: time)
        case .peerLookup(let name, let search): peerResolver.receive([:], from: name, batchID: search, now: time)
        case .certificates(let name): pendingEffects.append(.certificates(nil, of: name))
        case .linkCheck: finishLinkCheckTCPProbe(pending.id, didRespond: false)
        case .reconnect: break
        }
    }

    /// Merges a TCP payload and returns its other contents, or nil if its version is unsupported.
    private mutating func mergeStateTransfer(_ payload: [UInt8], from sender: MemberIdentity) -> TransferContents? {
        guard var reader = PayloadReader(payload) else { return nil }
        var content = TransferContents(isOutdated: isOutdated(sender))
        changesInCurrentStateMerge = StateMergeChanges()
        while let kind = reader.nextMessageKind() {
            guard let kind = MessageKind(rawValue: kind), !(content.isOutdated && kind.carriesSharedState) else {
                continue
            }
            switch kind {
            case .stateRequest, .stateResponse:
                let sections = reader.readByte().map(StateTransferContentFlags.init(rawValue:))
                if kind == .stateRequest { content.requestedSections = sections } else { content.isResponse = true }
                content.protocolNumber = max(reader.readByte() ?? 0, GossipProtocolVersion.first)
            case .streamPing: content.streamPing = reader.readTarget()
            case .pathRequest: content.connectivityRequest = reader.readConnectivityRequest()
            case .pathResponse: content.connectivityResponse = reader.readConnectivityResponse()
            case .nameRequest:
                if let query = reader.readServiceDiscoveryQuery() { content.nameRequests.append(query) }
            case .nameResponse:
                if let query = reader.readServiceDiscoveryQuery() {
                    content.nameResponses[query] = reader.readServiceDiscoveryResult()
                }
            case .certificateDigest: receiveCertificateDigest(reader.readFixed64(), from: sender)
            case .certificateRequest: content.certificateRequest = reader.currentMessageBody
            case .certificateResponse: content.certificates = reader.currentMessageBody
            case .member:
                guard let head = reader.readMemberHead() else { continue }
                let isNews: Bool = mayHaveNewInformation(head, from: sender)
                guard isNews || head.identity == sender, let record = reader.readMember(after: head) else { continue }
                // The sender's record precedes its overrides, and counts even if the member table does not take it.
                if head.identity == sender { content.isOutdated = record.metadata.isOutdated }
                if isNews { receive(record, from: sender, isStateTransfer: true) }
            case .override: receive(reader.readBackendOverride(.override, wallMilliseconds: wallMilliseconds))
            case .addition: receive(reader.readBackendOverride(.addition, wallMilliseconds: wallMilliseconds))
            case .healthReports:
                if let owner = reader.readIdentity(), let healthReports = reader.readHealthReports() {
                    receive(healthReports, reportedBy: owner)
                }
            default: break
            }
        }
        content.isMalformed = reader.isTruncated
        if let slot = memberTable.slot(ofMemberNamed: sender.name), memberTable.entries[slot].identity == sender,
            memberTable.entries[slot].isLive
        {
            memberTable.entries[slot].lastSeenAt = time
            if let number = content.protocolNumber { setProtocolVersion(number, ofMemberAt: slot) }
        }
        gossipMergedChanges(from: sender)
        return content
    }

    /// Gossips the records that changed while merging a peer's state, if there are only a few.
    ///
    /// Peers already know most of a large change, or learn it by comparing digests.
    private mutating func gossipMergedChanges(from sender: MemberIdentity) {
        guard let changes = changesInCurrentStateMerge else { return }
        changesInCurrentStateMerge = nil
        let first = memberTable.slot(ofMemberNamed: sender.name)
        for slot in changes.changedMemberSlots
        where slot == first || changes.changedMemberSlots.count <= Self.maxRecordsGossipedPerTransfer {
            enqueueUpdate(aboutMemberAt: slot)
        }
        for backendOverride in changes.overrides.prefix(Self.maxOverridesGossipedPerTransfer) {
            enqueueUpdate(backendOverride)
        }
    }
}
