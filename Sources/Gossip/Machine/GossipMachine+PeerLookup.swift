/// Resolves backend host names through peers whose DNS still works.
extension GossipMachine {
    /// Starts a lookup through peers.
    mutating func resolveThroughPeers(_ question: PeerLookupResult.Question) {
        guard lifecycle == .running, nameConflict == nil else { return effects.append(.resolved(question, nil)) }
        names.add(question, now: time)
    }

    /// Emits completed lookups and sends the queries that are due.
    mutating func advanceLookups() {
        for (question, list) in names.takeResolved() { effects.append(.resolved(question, list)) }
        let questions = names.questions
        guard !questions.isEmpty else { return }
        let members = table.live.filter { slot in
            supportedProtocol(by: slot) >= GossipProtocol.names && names.canQuery(table.entries[slot].nameHash)
        }
        var writer = PayloadWriter(limit: settings.transferMax)
        for question in questions { writer.nameRequest(question) }
        writer.member(localRecord)
        for slot in members.shuffled(using: &random).prefix(PeerResolver.concurrentMembers) {
            let (member, address) = (table.entries[slot].nameHash, table.entries[slot].address)
            let purpose = PendingExchanges.Purpose.names(member, search: names.searchID)
            guard openExchange(purpose, to: address, request: writer.bytes) != nil else { break }
            names.markQueried(member, now: time)
        }
        guard names.dueAt == nil else { return }
        for question in names.giveUp(now: time) { effects.append(.resolved(question, nil)) }
    }

    /// Responds to a peer's lookups with the results that this node has.
    func respond(_ questions: [PeerLookupResult.Question], by list: (PeerLookupResult.Question) -> PeerLookupResult?)
        -> [UInt8]
    {
        var writer = PayloadWriter(limit: settings.transferMax)
        writer.member(localRecord)
        for question in questions {
            if let known = list(question) { writer.nameResponse(known, to: question) }
        }
        return writer.bytes
    }
}
