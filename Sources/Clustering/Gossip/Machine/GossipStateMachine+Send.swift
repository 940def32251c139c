import Base

extension GossipStateMachine {
    /// This node's member record or, after losing a name conflict, the record of the node that holds the name.
    var localRecord: MemberRecord { memberTable.entries[0].memberRecord(now: time) }

    /// How many times each gossip update is sent in a cluster of N members: `retransmitFactor * ceil(log10(N + 1))`.
    var retransmitLimit: Int {
        settings.retransmitFactor * max(1, Logarithm.ceilLog10(memberTable.liveMemberSlots.count + 2))
    }

    mutating func nextPingSequence() -> UInt64 {
        lastPingSequence &+= 1
        return lastPingSequence
    }

    /// Sends a payload, unless it has no messages.
    mutating func send(_ writer: PayloadWriter, to address: PeerAddress) {
        guard !writer.isEmpty else { return }
        pendingEffects.append(.send(payload: writer.bytes, to: address))
    }

    /// Appends the queued gossip updates to an outgoing packet.
    mutating func piggybackUpdates(_ writer: inout PayloadWriter) {
        updateQueue.writeUpdates(to: &writer, retransmitLimit: retransmitLimit)
    }

    /// Queues a member's record for gossip.
    mutating func enqueueUpdate(aboutMemberAt slot: Int) {
        let entry = memberTable.entries[slot]
        if changesInCurrentStateMerge != nil, slot > 0 {
            changesInCurrentStateMerge?.changedMemberSlots.append(slot)
            return
        }
        updateQueue.add(
            Self.encodeMessage { $0.writeMember(entry.memberRecord(now: time)) },
            priority: .membership,
            subjectHash: entry.nameHash,
            variant: entry.state == .suspect ? entry.accuserHash : 0
        )
    }

    /// The bytes of a single message, without a payload's version byte.
    static func encodeMessage(_ write: (inout PayloadWriter) -> Void) -> [UInt8] {
        var writer = PayloadWriter(maxBytes: 4_096)
        write(&writer)
        return Array(writer.bytes[1...])
    }

    /// Sends a message to all members now and again with the next load report.
    ///
    /// The update queue covers members that miss both.
    ///
    /// - Parameters:
    ///   - message: The encoded message.
    ///   - bypassesRateLimit: Whether to bypass the broadcast rate limit.
    mutating func broadcast(_ message: [UInt8], bypassesRateLimit: Bool = false) {
        guard lifecycle != .idle, broadcastLimiter.tryAcquire(at: time) || bypassesRateLimit else { return }
        var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
        guard writer.append(message: message) else { return }
        for slot in broadcastTargetMemberSlots() {
            pendingEffects.append(.send(payload: writer.bytes, to: memberTable.entries[slot].address))
        }
        if rebroadcasts.count < 8 { rebroadcasts.append(message) }
    }

    /// The live members and the dead ones, which may be alive across a partition.
    ///
    /// If there are many, a random subset in which the live members come first.
    private mutating func broadcastTargetMemberSlots() -> [Int] {
        var targets = memberTable.liveMemberSlots
        let max = max(settings.maxFullMeshMembers, 1)
        let certain: Int = targets.count < max ? targets.count : 0
        if targets.count < max, memberTable.count > targets.count + 1 {
            for slot in memberTable.slotsSortedByMemberName where slot > 0 && memberTable.entries[slot].state == .dead {
                targets.append(slot)
            }
        }
        guard targets.count > max else { return targets }
        for index in certain..<max { targets.swapAt(index, index + random.nextIntBelow(targets.count - index)) }
        return Array(targets[..<max])
    }

    /// Announces this node's current record.
    mutating func announceSelf(bypassesRateLimit: Bool = false) {
        guard nameConflict == nil, lifecycle != .idle else { return }
        enqueueUpdate(aboutMemberAt: 0)
        broadcast(Self.encodeMessage { $0.writeMember(localRecord) }, bypassesRateLimit: bypassesRateLimit)
    }

    /// Sends queued membership and override updates to a few random members.
    mutating func gossipQueuedUpdates() {
        timers.nextUpdateRoundAt = time + settings.updateInterval
        for slot in randomLiveMemberSlots(count: settings.updateFanout) where !updateQueue.isEmpty {
            var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
            piggybackUpdates(&writer)
            send(writer, to: memberTable.entries[slot].address)
        }
    }

    /// Returns the table indices of random members to ping `excludedSlot` on this node's behalf, preferring recently seen
    /// ones.
    mutating func pickIndirectProbers(exceptMemberAt excludedSlot: Int) -> [Int] {
        let drawn = randomLiveMemberSlots(count: settings.indirectProberCount * 3, except: excludedSlot)
        let recently = time - settings.probePeriod * 2
        let recentlySeen = drawn.filter { memberTable.entries[$0].wasSeen(since: recently) }
        let others = drawn.filter { !memberTable.entries[$0].wasSeen(since: recently) }
        return Array((recentlySeen + others).prefix(settings.indirectProberCount))
    }

    /// Returns the slots of up to `count` distinct random live members.
    mutating func randomLiveMemberSlots(count: Int, except excludedSlot: Int = 0) -> [Int] {
        let live = memberTable.liveMemberSlots
        guard live.count > count else { return live.filter { $0 != excludedSlot } }
        var drawn: [Int] = []
        var tries = 0
        while drawn.count < count, tries < count * 8 {
            tries += 1
            let slot = live[random.nextIntBelow(live.count)]
            if slot != excludedSlot, !drawn.contains(slot) { drawn.append(slot) }
        }
        return drawn
    }

    /// Logs an event, subject to rate limiting.
    mutating func log(_ event: GossipLogEvent) {
        if logLimiter.allow(event, at: time) { pendingEffects.append(.log(event)) }
    }
}
