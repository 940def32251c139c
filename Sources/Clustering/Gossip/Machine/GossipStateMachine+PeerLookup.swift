/// Resolves backend host names through peers whose DNS still works.
extension GossipStateMachine {
    /// Starts a lookup through peers.
    mutating func resolveNameThroughPeers(_ query: PeerServiceDiscoveryResult.Query) {
        guard lifecycle == .running, nameConflict == nil else { return pendingEffects.append(.resolved(query, nil)) }
        peerResolver.add(query, now: time)
    }

    /// Emits completed lookups and sends the queries that are due.
    mutating func advancePeerAssistedLookups() {
        for (query, lookUp) in peerResolver.takeResolved() { pendingEffects.append(.resolved(query, lookUp)) }
        let queries = peerResolver.activeLookupQueries
        guard !queries.isEmpty else { return }
        let members = memberTable.liveMemberSlots.filter { slot in
            memberTable.entries[slot].acceptsQueries
                && peerResolver.canQuery(memberHash: memberTable.entries[slot].nameHash)
        }
        var writer = PayloadWriter(maxBytes: settings.maxTCPPayloadBytes)
        for query in queries { writer.writeServiceDiscoveryRequest(query) }
        writer.writeMember(localRecord)
        for slot in members.shuffled(using: &random).prefix(PeerAssistedNameResolver.maxConcurrentQueries) {
            let (member, address) = (memberTable.entries[slot].nameHash, memberTable.entries[slot].address)
            let purpose = PendingTCPRequests.Purpose.peerLookup(member, search: peerResolver.batchID)
            guard sendTCPRequest(purpose, to: address, request: writer.bytes) != nil else { break }
            peerResolver.markQueried(memberHash: member, now: time)
        }
        guard peerResolver.nextStepAt == nil else { return }
        for query in peerResolver.abandonBatch(now: time) { pendingEffects.append(.resolved(query, nil)) }
    }

    /// Responds to a peer's lookups with the results that this node has.
    func encodeLookupResponse(
        to queries: [PeerServiceDiscoveryResult.Query],
        using lookUp: (PeerServiceDiscoveryResult.Query) -> PeerServiceDiscoveryResult?
    )
        -> [UInt8]
    {
        var writer = PayloadWriter(maxBytes: settings.maxTCPPayloadBytes)
        writer.writeMember(localRecord)
        for query in queries {
            if let known = lookUp(query) { writer.writeServiceDiscoveryResponse(known, to: query) }
        }
        return writer.bytes
    }
}
