/// Resolves backend host names through peers whose DNS still works.
extension GossipMachine {
    /// Starts a lookup through peers.
    mutating func resolveThroughPeers(_ question: PeerLookupResult.Question) {
        guard lifecycle == .running, nameConflict == nil else { return effects.append(.resolved(question, nil)) }
        peerResolver.add(question, now: time)
    }

    /// Emits completed lookups and sends the queries that are due.
    mutating func advanceLookups() {
        for (question, lookUp) in peerResolver.takeResolved() { effects.append(.resolved(question, lookUp)) }
        let questions = peerResolver.questions
        guard !questions.isEmpty else { return }
        let members = table.live.filter { slot in
            supportedProtocol(by: slot) >= GossipProtocol.peerLookups
                && peerResolver.canQuery(table.entries[slot].nameHash)
        }
        var writer = PayloadWriter(limit: settings.maxTransferBytes)
        for question in questions { writer.writeLookupRequest(question) }
        writer.member(localRecord)
        for slot in members.shuffled(using: &random).prefix(PeerResolver.concurrentMembers) {
            let (member, address) = (table.entries[slot].nameHash, table.entries[slot].address)
            let purpose = PendingTCPRequests.Purpose.peerLookup(member, search: peerResolver.batchID)
            guard sendTCPRequest(purpose, to: address, request: writer.bytes) != nil else { break }
            peerResolver.markQueried(member, now: time)
        }
        guard peerResolver.nextStepAt == nil else { return }
        for question in peerResolver.abandonBatch(now: time) { effects.append(.resolved(question, nil)) }
    }

    /// Responds to a peer's lookups with the results that this node has.
    func lookupResponse(
        _ questions: [PeerLookupResult.Question],
        by lookUp: (PeerLookupResult.Question) -> PeerLookupResult?
    )
        -> [UInt8]
    {
        var writer = PayloadWriter(limit: settings.maxTransferBytes)
        writer.member(localRecord)
        for question in questions {
            if let known = lookUp(question) { writer.writeLookupResponse(known, to: question) }
        }
        return writer.bytes
    }
}
