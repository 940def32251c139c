import Base

extension GossipMachine {
    /// The multiple of ``GossipSettings/exchangeTimeout`` after which a TCP request fails even if the runner has
    /// reported no result.
    private static let exchangeTimeoutFactor = 3
    /// If a merge changes more members than this, only the sender's record is gossiped, since peers already know the
    /// rest.
    private static let maxMergedMembers = 8

    /// The contents of a payload that came over TCP, apart from the state that was merged.
    private struct TransferContents {
        var requestedSections: TransferSections?
        var isResponse = false
        /// The sender's protocol number; nil where the payload has none, as with a TCP probe.
        var protocolNumber: UInt8?
        var streamPing: Ping.Target?
        var connectivityRequest: ConnectivityRequest?
        var connectivityResponse: ConnectivityResponse?
        var nameRequests: [PeerLookupResult.Question] = []
        var nameResponses: [PeerLookupResult.Question: PeerLookupResult] = [:]
        var certificateRequest: [UInt8]?
        var certificates: [UInt8]?
        /// The hash of the payload's backend additions and removals.
        var additionsHash: UInt64 = 0
        var isMalformed = false
    }

    /// The hashes of the member table and the override store, which peers compare to detect divergence.
    var digest: Digest {
        Digest(
            members: table.digest,
            overrides: overrides.digest(of: .override),
            additions: overrides.digest(of: .addition)
        )
    }

    /// Returns the table hashes to send to a member.
    ///
    /// `slot` is its member table index, or nil if it is unknown.
    func digest(for slot: Int?) -> Digest {
        var digest = digest
        if slot.map({ supportedProtocol(by: $0) < GossipProtocol.backendAdditions }) ?? true { digest.additions = nil }
        return digest
    }

    /// Sends a request over TCP and returns the exchange ID, or nil if too many are in progress.
    mutating func sendTCPRequest(_ purpose: PendingTCPRequests.Purpose, to address: PeerAddress, request: [UInt8])
        -> UInt64?
    {
        let deadline = time + settings.exchangeTimeout * Self.exchangeTimeoutFactor
        guard let id = exchanges.open(purpose, to: address, deadline: deadline) else { return nil }
        effects.append(.exchange(id: id, to: address, request: request))
        return id
    }

    /// Compares digests with a random member, after regular housekeeping such as forgetting members.
    mutating func compareDigests() {
        timers.nextDigestAt = time + settings.digestInterval
        for slot in table.gone where slot > 0 && time - table.entries[slot].stateChangedAt > settings.deadRetention {
            purgeMember(slot)
        }
        reclaimNameIfFree()
        checkReachability()
        checkPartitions()
        checkLinks()
        guard let slot = randomLiveSlots(1).first else { return }
        table.entries[slot].healthReports.removeExpired(now: time, after: healthReportTTL)
        if table.entries[slot].isTCPOnly {
            // Neither updates nor digests reach the member over UDP, so it gets the whole state.
            guard !exchanges.contains(.sync) else { return }
            let request = encodeState(.stateRequest, sections: .all, for: supportedProtocol(by: slot))
            _ = sendTCPRequest(.sync, to: table.entries[slot].address, request: request)
            return
        }
        var writer = PayloadWriter(limit: settings.maxPayload)
        writer.digest(digest(for: slot), isResponse: false)
        writeCertificateDigest(&writer, for: supportedProtocol(by: slot))
        piggybackUpdates(&writer, to: slot)
        // Padded, since the response must not be longer: it may have to hold the record of a node that started later under this
        // node's name.
        writer.pad(to: settings.maxPayload)
        send(writer, to: table.entries[slot].address)
    }

    /// Returns whether a live member's digest differs from the local one.
    ///
    /// A persistent mismatch starts a state transfer.
    mutating func handlePeerDigest(_ theirs: Digest, of sender: MemberIdentity) -> Bool {
        guard let slot = table.slot(of: sender.name), table.entries[slot].isLive,
            table.entries[slot].identity == sender
        else { return false }
        var mine = digest
        // The member does not support runtime backend additions, or does not know yet that this node does, so skip
        // their hash.
        if theirs.additions == nil { mine.additions = nil }
        let sections = antiEntropy.compare(
            mine: mine,
            theirs: theirs,
            now: time,
            gracePeriod: settings.digestInterval * 0.75
        )
        if !sections.isEmpty, !exchanges.contains(.sync) {
            let request = encodeState(.stateRequest, sections: sections, for: supportedProtocol(by: slot))
            _ = sendTCPRequest(.sync, to: table.entries[slot].address, request: request)
        }
        return mine != theirs
    }

    /// Exchanges the whole state with a member that has come back: it may know what this node missed.
    mutating func synchronize(with slot: Int) {
        guard lifecycle == .running, isJoined, slot > 0, !exchanges.contains(.sync),
            antiEntropy.tryStartTransfer(now: time)
        else { return }
        let request = encodeState(.stateRequest, sections: .all, for: supportedProtocol(by: slot))
        _ = sendTCPRequest(.sync, to: table.entries[slot].address, request: request)
    }

    /// Returns the response to a TCP request, or nil if the request is invalid.
    mutating func respondToTransfer(
        _ request: [UInt8],
        from sender: MemberIdentity,
        lookUp: (PeerLookupResult.Question) -> PeerLookupResult?,
        certificates: ([UInt8]) -> [UInt8]?
    ) -> [UInt8]? {
        guard lifecycle != .idle else { return nil }
        // The request comes from this node itself, through a seed's address. The response shows it that the address is its own;
        // there is nothing to merge.
        guard sender != localIdentity else {
            return encodeState(.stateResponse, sections: [], for: GossipProtocol.current)
        }
        guard lifecycle == .running else {
            return encodeState(.stateResponse, sections: .members, for: GossipProtocol.first)
        }
        guard let content = merge(request, from: sender), !content.isMalformed else {
            log(.malformed(sender: sender))
            return nil
        }
        if let sections = content.requestedSections {
            if sections.contains(.members) { markJoined() }
            return encodeState(.stateResponse, sections: sections, for: content.protocolNumber ?? GossipProtocol.first)
        }
        if let request = content.connectivityRequest { return respondToConnectivityRequest(request) }
        if !content.nameRequests.isEmpty { return lookupResponse(content.nameRequests, by: lookUp) }
        if let question = content.certificateRequest { return certificateResponse(certificates(question)) }
        guard let target = content.streamPing else { return nil }
        var writer = PayloadWriter(limit: settings.maxTransferBytes)
        if target == .anyNode || target == Ping.Target(nameHash: localNameHash, epoch: localIdentity.epoch) {
            let mark = writer.beginMessage(.streamAck)
            writer.end(mark)
        }
        writer.member(localRecord)
        if let slot = table.slot(of: sender.name), slot > 0,
            table.entries[slot].state != .alive || table.entries[slot].identity.epoch > sender.epoch
        {
            // Send the requester its own record, from which it learns that it is suspected or that another node has its
            // name.
            writer.member(table.entries[slot].record(now: time))
        }
        return writer.bytes
    }

    mutating func handleTCPResult(_ id: UInt64, response: [UInt8]?, sender: MemberIdentity?) {
        guard let pending = exchanges.close(id), lifecycle == .running else { return }
        guard let response, let sender else { return handleTCPFailure(pending) }
        seeds.record(pending.address, isLocal: sender == localIdentity)
        guard sender != localIdentity else { return handleTCPFailure(pending) }
        guard let content = merge(response, from: sender), !content.isMalformed else {
            log(.malformed(sender: sender))
            return handleTCPFailure(pending)
        }
        switch pending.purpose {
        case .join:
            guard content.isResponse else { return endJoinRound() }
            markJoined()
            // The request omitted this node's saved backend additions, since the member's protocol version was still
            // unknown.
            if content.additionsHash != overrides.digest(of: .addition), case .live(let slot) = table.status(of: sender)
            {
                synchronize(with: slot)
            }
        case .probe(let slot, let epoch):
            let entry = table.entries[slot]
            let isAlive = entry.isLive && entry.identity == sender && entry.identity.epoch == epoch
            finishTCPProbe(id, slot: slot, isAlive: isAlive)
        case .connectivityProbe(let name):
            connectivity.check?.finishTCPProbe(to: name, succeeded: HashMixer.hash(sender.name) == name)
        case .surveyPoll(let name): connectivity.survey?.receive(content.connectivityResponse, of: name, now: time)
        case .peerLookup(let name, let search):
            peerResolver.receive(content.nameResponses, of: name, in: search, now: time)
        case .certificates(let name): effects.append(.certificates(content.certificates, of: name))
        case .linkCheck: finishLinkTCPProbe(id, didRespond: true)
        case .sync, .reconnect: break
        }
    }

    mutating func handleTCPFailure(_ pending: PendingTCPRequests.Pending) {
        switch pending.purpose {
        case .join: endJoinRound()
        case .probe(let slot, _): finishTCPProbe(pending.id, slot: slot, isAlive: false)
        case .sync:
            antiEntropy.transferFailed()
            requeueOverrides()
        case .connectivityProbe(let name): connectivity.check?.finishTCPProbe(to: name, succeeded: false)
        case .surveyPoll(let name): connectivity.survey?.receive(nil, of: name, now: time)
        case .peerLookup(let name, let search): peerResolver.receive([:], of: name, in: search, now: time)
        case .certificates(let name): effects.append(.certificates(nil, of: name))
        case .linkCheck: finishLinkTCPProbe(pending.id, didRespond: false)
        case .reconnect: break
        }
    }

    /// Merges a TCP payload and returns its other contents, or nil if its version is unsupported.
    private mutating func merge(_ payload: [UInt8], from sender: MemberIdentity) -> TransferContents? {
        guard var reader = PayloadReader(payload) else { return nil }
        var content = TransferContents()
        mergedChanges = MergedChanges()
        while let kind = reader.nextMessageKind() {
            guard let kind = MessageKind(rawValue: kind) else { continue }
            switch kind {
            case .stateRequest, .stateResponse:
                let sections = reader.readByte().map(TransferSections.init(rawValue:))
                if kind == .stateRequest { content.requestedSections = sections } else { content.isResponse = true }
                content.protocolNumber = max(reader.readByte() ?? 0, GossipProtocol.first)
            case .streamPing: content.streamPing = reader.target()
            case .pathRequest: content.connectivityRequest = reader.connectivityRequest()
            case .pathResponse: content.connectivityResponse = reader.connectivityResponse()
            case .nameRequest: if let question = reader.readLookupQuestion() { content.nameRequests.append(question) }
            case .nameResponse:
                if let question = reader.readLookupQuestion() {
                    content.nameResponses[question] = reader.readLookupResult()
                }
            case .certificateDigest: receiveCertificateDigest(reader.readFixed64(), of: sender)
            case .certificateRequest: content.certificateRequest = reader.body
            case .certificateResponse: content.certificates = reader.body
            case .member:
                guard let head = reader.memberHead(), isRelevant(head, from: sender),
                    let record = reader.member(after: head)
                else { continue }
                receive(record, from: sender, isTransfer: true)
            case .override: receive(reader.backendOverride(.override, wall: wallMilliseconds))
            case .addition:
                let addition = reader.backendOverride(.addition, wall: wallMilliseconds)
                receive(addition)
                content.additionsHash &+= addition?.hash ?? 0
            case .healthReports:
                if let owner = reader.identity(), let healthReports = reader.healthReports() {
                    receive(healthReports, of: owner)
                }
            default: break
            }
        }
        content.isMalformed = reader.isTruncated
        if let slot = table.slot(of: sender.name), table.entries[slot].identity == sender, table.entries[slot].isLive {
            table.entries[slot].lastSeenAt = time
            if let number = content.protocolNumber { setProtocolNumber(number, of: slot) }
        }
        gossipMergedChanges(from: sender)
        return content
    }

    /// Gossips the changes from a small merge.
    ///
    /// Peers already know most of a large change, or learn it by comparing digests.
    private mutating func gossipMergedChanges(from sender: MemberIdentity) {
        guard let changes = mergedChanges else { return }
        mergedChanges = nil
        let first = table.slot(of: sender.name)
        for slot in changes.memberSlots where slot == first || changes.memberSlots.count <= Self.maxMergedMembers {
            enqueueUpdate(slot)
        }
        for backendOverride in changes.overrides.prefix(Self.maxMergedUpdates) { enqueueUpdate(backendOverride) }
    }
}
