import Base

extension GossipMachine {
    /// The runner reports the end of an exchange within ``GossipSettings/exchangeTimeout``; after this many timeouts without a
    /// report it counts as failed.
    private static let exchangePatience = 3
    /// A merge that changed more members than this spreads only the sender's record for gossip: the others know the rest already.
    private static let mergedMembersMax = 8

    /// The contents of a payload that came over TCP, apart from the state that was merged.
    private struct TransferContents {
        var request: TransferSections?
        var isAnswer = false
        /// The sender's protocol number; nil where the payload has none, as with a TCP probe.
        var protocolNumber: UInt8?
        var streamPing: Ping.Target?
        var pathRequest: ConnectivityRequest?
        var pathAnswer: ConnectivityResponse?
        var nameRequests: [PeerLookupResult.Question] = []
        var nameAnswers: [PeerLookupResult.Question: PeerLookupResult] = [:]
        var certificateQuestion: [UInt8]?
        var certificates: [UInt8]?
        /// The digest over the additions in the payload.
        var additions: UInt64 = 0
        var isMalformed = false
    }

    /// The digests of the tables.
    var digest: Digest {
        Digest(
            members: table.digest,
            overrides: decisions.digest(of: .override),
            additions: decisions.digest(of: .addition)
        )
    }

    /// The digests to send to the member in a slot; nil for an unknown member.
    func digest(for slot: Int?) -> Digest {
        var digest = digest
        if slot.map({ understood(by: $0) < GossipProtocol.additions }) ?? true { digest.additions = nil }
        return digest
    }

    /// Sends a request over TCP and returns the exchange ID, or nil if too many are in progress.
    mutating func openExchange(_ purpose: PendingExchanges.Purpose, to address: PeerAddress, request: [UInt8]) -> UInt64? {
        let deadline = time + settings.exchangeTimeout * Self.exchangePatience
        guard let id = exchanges.open(purpose, to: address, deadline: deadline) else { return nil }
        effects.append(.exchange(id: id, to: address, request: request))
        return id
    }

    /// Compares digests with a random member, after regular housekeeping such as forgetting members.
    mutating func compareDigests() {
        agenda.digest = time + settings.digestInterval
        for slot in table.gone where slot > 0 && time - table.entries[slot].since > settings.deadMemory { forget(slot) }
        releaseName()
        checkReach()
        checkParted()
        checkLinks()
        guard let slot = randomLiving(1).first else { return }
        table.entries[slot].opinions.forget(now: time, after: opinionLife)
        if table.entries[slot].isTCPOnly {
            // Neither updates nor digests reach the member over UDP, so it gets the whole state.
            guard !exchanges.contains(.sync) else { return }
            let request = state(.stateRequest, sections: .all, for: understood(by: slot))
            _ = openExchange(.sync, to: table.entries[slot].address, request: request)
            return
        }
        var writer = PayloadWriter(limit: settings.payloadMax)
        writer.digest(digest(for: slot), isAnswer: false)
        writeCertificateDigest(&writer, for: understood(by: slot))
        tellNews(&writer, to: slot)
        // Padded, since the response must not be longer: it may have to hold the record of a node that started later under this
        // node's name.
        writer.pad(to: settings.payloadMax)
        send(writer, to: table.entries[slot].address)
    }

    /// Returns whether a live member's digest differs from the local one.
    ///
    /// A persistent mismatch starts a state transfer.
    mutating func compare(_ theirs: Digest, of sender: MemberIdentity) -> Bool {
        guard let slot = table.slot(of: sender.name), table.entries[slot].isLiving,
            table.entries[slot].identity == sender
        else { return false }
        var mine = digest
        // The member does not support additions, or does not know yet that this node does.
        if theirs.additions == nil { mine.additions = nil }
        let sections = digestWatch.compare(
            mine: mine,
            theirs: theirs,
            now: time,
            patience: settings.digestInterval * 0.75
        )
        if !sections.isEmpty, !exchanges.contains(.sync) {
            let request = state(.stateRequest, sections: sections, for: understood(by: slot))
            _ = openExchange(.sync, to: table.entries[slot].address, request: request)
        }
        return mine != theirs
    }

    /// Exchanges the whole state with a member that has come back: it may know what this node missed.
    mutating func synchronize(with slot: Int) {
        guard life == .running, isJoined, slot > 0, !exchanges.contains(.sync), digestWatch.mayTransfer(now: time)
        else { return }
        let request = state(.stateRequest, sections: .all, for: understood(by: slot))
        _ = openExchange(.sync, to: table.entries[slot].address, request: request)
    }

    /// Returns the response to a TCP request, or nil if the request is invalid.
    mutating func answerTransfer(
        _ request: [UInt8],
        from sender: MemberIdentity,
        list: (PeerLookupResult.Question) -> PeerLookupResult?,
        certificates: ([UInt8]) -> [UInt8]?
    ) -> [UInt8]? {
        guard life != .idle else { return nil }
        // The request comes from this node itself, through a seed's address. The response shows it that the address is its own;
        // there is nothing to merge.
        guard sender != own else { return state(.stateAnswer, sections: [], for: GossipProtocol.own) }
        guard life == .running else { return state(.stateAnswer, sections: .members, for: GossipProtocol.first) }
        guard let content = merge(request, from: sender), !content.isMalformed else {
            note(.malformed(sender: sender))
            return nil
        }
        if let sections = content.request {
            if sections.contains(.members) { becomeJoined() }
            return state(.stateAnswer, sections: sections, for: content.protocolNumber ?? GossipProtocol.first)
        }
        if let request = content.pathRequest { return answerPathRequest(request) }
        if !content.nameRequests.isEmpty { return answer(content.nameRequests, by: list) }
        if let question = content.certificateQuestion { return answer(certificates(question)) }
        guard let target = content.streamPing else { return nil }
        var writer = PayloadWriter(limit: settings.transferMax)
        if target == .anyone || target == Ping.Target(nameHash: ownHash, epoch: own.epoch) {
            let mark = writer.begin(.streamAck)
            writer.end(mark)
        }
        writer.member(ownRecord)
        if let slot = table.slot(of: sender.name), slot > 0,
            table.entries[slot].state != .alive || table.entries[slot].identity.epoch > sender.epoch
        {
            // This is how the sender learns that it must refute an accusation, or that its name is taken.
            writer.member(table.entries[slot].record(now: time))
        }
        return writer.bytes
    }

    mutating func endExchange(_ id: UInt64, answer: [UInt8]?, sender: MemberIdentity?) {
        guard let pending = exchanges.close(id), life == .running else { return }
        guard let answer, let sender else { return fail(pending) }
        seeds.note(pending.address, isOwn: sender == own)
        guard sender != own else { return fail(pending) }
        guard let content = merge(answer, from: sender), !content.isMalformed else {
            note(.malformed(sender: sender))
            return fail(pending)
        }
        switch pending.purpose {
        case .join:
            guard content.isAnswer else { return endJoinRound() }
            becomeJoined()
            // The request did not contain the additions that this node had saved, since it was not known whether the member
            // supports them.
            if content.additions != decisions.digest(of: .addition), case .living(let slot) = table.standing(of: sender)
            {
                synchronize(with: slot)
            }
        case .probe(let slot, let epoch):
            let entry = table.entries[slot]
            let isAlive = entry.isLiving && entry.identity == sender && entry.identity.epoch == epoch
            endStreamProbe(id, slot: slot, isAlive: isAlive)
        case .path(let name): paths.check?.endStream(to: name, passes: HashMixer.hash(sender.name) == name)
        case .survey(let name): paths.survey?.receive(content.pathAnswer, of: name, now: time)
        case .names(let name, let search): names.receive(content.nameAnswers, of: name, in: search, now: time)
        case .certificates(let name): effects.append(.certificates(content.certificates, of: name))
        case .link: endLinkStream(id, isAnswered: true)
        case .sync, .revive: break
        }
    }

    mutating func fail(_ pending: PendingExchanges.Pending) {
        switch pending.purpose {
        case .join: endJoinRound()
        case .probe(let slot, _): endStreamProbe(pending.id, slot: slot, isAlive: false)
        case .sync:
            digestWatch.transferFailed()
            repeatDecisions()
        case .path(let name): paths.check?.endStream(to: name, passes: false)
        case .survey(let name): paths.survey?.receive(nil, of: name, now: time)
        case .names(let name, let search): names.receive([:], of: name, in: search, now: time)
        case .certificates(let name): effects.append(.certificates(nil, of: name))
        case .link: endLinkStream(pending.id, isAnswered: false)
        case .revive: break
        }
    }

    /// Merges a TCP payload and returns its other contents, or nil if its version is unsupported.
    private mutating func merge(_ payload: [UInt8], from sender: MemberIdentity) -> TransferContents? {
        guard var reader = PayloadReader(payload) else { return nil }
        var content = TransferContents()
        merged = MergedChanges()
        while let kind = reader.next() {
            guard let kind = MessageKind(rawValue: kind) else { continue }
            switch kind {
            case .stateRequest, .stateAnswer:
                let sections = reader.byte().map(TransferSections.init(rawValue:))
                if kind == .stateRequest { content.request = sections } else { content.isAnswer = true }
                content.protocolNumber = max(reader.byte() ?? 0, GossipProtocol.first)
            case .streamPing: content.streamPing = reader.target()
            case .pathRequest: content.pathRequest = reader.pathRequest()
            case .pathAnswer: content.pathAnswer = reader.pathAnswer()
            case .nameRequest: if let question = reader.nameQuestion() { content.nameRequests.append(question) }
            case .nameAnswer:
                if let question = reader.nameQuestion() { content.nameAnswers[question] = reader.nameList() }
            case .certificateDigest: hearCertificateDigest(reader.fixed64(), of: sender)
            case .certificateRequest: content.certificateQuestion = reader.body
            case .certificateAnswer: content.certificates = reader.body
            case .member:
                guard let head = reader.memberHead(), matters(head, from: sender),
                    let record = reader.member(after: head)
                else { continue }
                receive(record, from: sender, isTransfer: true)
            case .override: receive(reader.decision(.override, wall: wall))
            case .addition:
                let addition = reader.decision(.addition, wall: wall)
                receive(addition)
                content.additions &+= addition?.hash ?? 0
            case .opinions:
                if let owner = reader.identity(), let opinions = reader.opinions() { receive(opinions, of: owner) }
            default: break
            }
        }
        content.isMalformed = reader.isTruncated
        if let slot = table.slot(of: sender.name), table.entries[slot].identity == sender, table.entries[slot].isLiving
        {
            table.entries[slot].lastHeard = time
            if let number = content.protocolNumber { learn(number, of: slot) }
        }
        spreadMerged(from: sender)
        return content
    }

    /// Gossips the changes from a small merge.
    ///
    /// Peers already know most of a large change, or learn it by comparing digests.
    private mutating func spreadMerged(from sender: MemberIdentity) {
        guard let changes = merged else { return }
        merged = nil
        let first = table.slot(of: sender.name)
        for slot in changes.slots where slot == first || changes.slots.count <= Self.mergedMembersMax {
            spread(slot)
        }
        for decision in changes.decisions.prefix(Self.mergedNewsMax) { spread(decision) }
    }
}
