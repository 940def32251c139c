/// Resolves backend host names through peers whose DNS still works.
extension GossipMachine {
    /// Starts a lookup through peers.
    mutating func find(_ question: PeerLookupResult.Question) {
        guard life == .running, taken == nil else { return effects.append(.found(question, nil)) }
        names.add(question, now: time)
    }

    /// Emits completed lookups and sends the queries that are due.
    mutating func continueNames() {
        for (question, list) in names.takeFound() { effects.append(.found(question, list)) }
        let questions = names.questions
        guard !questions.isEmpty else { return }
        let members = table.living.filter { slot in
            understood(by: slot) >= GossipProtocol.names && names.mayAsk(table.entries[slot].nameHash)
        }
        var writer = PayloadWriter(limit: settings.transferMax)
        for question in questions { writer.nameRequest(question) }
        writer.member(ownRecord)
        for slot in members.shuffled(using: &random).prefix(PeerResolver.membersAtOnce) {
            let (member, address) = (table.entries[slot].nameHash, table.entries[slot].address)
            let purpose = PendingExchanges.Purpose.names(member, search: names.number)
            guard openExchange(purpose, to: address, request: writer.bytes) != nil else { break }
            names.ask(member, now: time)
        }
        guard names.dueAt == nil else { return }
        for question in names.giveUp(now: time) { effects.append(.found(question, nil)) }
    }

    /// Responds to a peer's lookups with the results that this node has.
    func answer(_ questions: [PeerLookupResult.Question], by list: (PeerLookupResult.Question) -> PeerLookupResult?) -> [UInt8] {
        var writer = PayloadWriter(limit: settings.transferMax)
        writer.member(ownRecord)
        for question in questions {
            if let known = list(question) { writer.nameAnswer(known, to: question) }
        }
        return writer.bytes
    }
}
