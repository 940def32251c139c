import Base

/// A message that was just broadcast, and is repeated once with the next load report in case it was lost.
struct Rebroadcast: Sendable {
    var message: [UInt8]
    /// The lowest protocol number (``GossipProtocol``) of the members that it is sent to.
    var protocolNumber: UInt8
}

extension GossipMachine {
    /// This node's member record or, after losing a name conflict, the record of the node that holds the name.
    var localRecord: MemberRecord { table.entries[0].record(now: time) }

    /// How often an update is sent: `retransmitFactor * ceil(log10(N + 1))`.
    var retransmitLimit: Int {
        settings.retransmitFactor * max(1, Logarithm.ceilLog10(table.live.count + 2))
    }

    mutating func nextSequence() -> UInt64 {
        lastSequence &+= 1
        return lastSequence
    }

    /// Sends a payload, unless it has no messages.
    mutating func send(_ writer: PayloadWriter, to address: PeerAddress) {
        guard !writer.isEmpty else { return }
        effects.append(.send(payload: writer.bytes, to: address))
    }

    /// A member's ``GossipProtocol`` number, or the lowest one until it announces its own.
    func supportedProtocol(by slot: Int) -> UInt8 { table.entries[slot].protocolNumber ?? GossipProtocol.first }

    /// Piggybacks the queued updates that a member supports on a packet.
    mutating func piggybackUpdates(_ writer: inout PayloadWriter, to slot: Int) {
        updates.fill(&writer, limit: retransmitLimit, for: supportedProtocol(by: slot))
    }

    /// Queues a member's record for gossip.
    mutating func enqueueUpdate(_ slot: Int) {
        let entry = table.entries[slot]
        if mergedChanges != nil, slot > 0 {
            mergedChanges?.memberSlots.append(slot)
            return
        }
        updates.add(
            Self.encoded { $0.member(entry.record(now: time)) },
            priority: .membership,
            subject: entry.nameHash,
            variant: entry.state == .suspect ? entry.accuserHash : 0
        )
    }

    /// The bytes of a single message, without a payload's version byte.
    static func encoded(_ write: (inout PayloadWriter) -> Void) -> [UInt8] {
        var writer = PayloadWriter(limit: 4_096)
        write(&writer)
        return Array(writer.bytes[1...])
    }

    /// Sends a message to all members now and again with the next load report.
    ///
    /// The update queue covers members that miss both.
    ///
    /// - Parameters:
    ///   - message: The encoded message.
    ///   - isForced: Whether to bypass the broadcast rate limit.
    ///   - number: The minimum ``GossipProtocol`` number of the recipients.
    mutating func broadcast(
        _ message: [UInt8],
        isForced: Bool = false,
        for number: UInt8 = GossipProtocol.first
    ) {
        guard lifecycle != .idle, broadcastLimiter.allow(at: time) || isForced else { return }
        var writer = PayloadWriter(limit: settings.maxPayload)
        guard writer.append(message: message) else { return }
        for slot in broadcastTargets() where supportedProtocol(by: slot) >= number {
            effects.append(.send(payload: writer.bytes, to: table.entries[slot].address))
        }
        if rebroadcasts.count < 8 { rebroadcasts.append(Rebroadcast(message: message, protocolNumber: number)) }
    }

    /// The live members and the dead ones, which may be alive across a partition.
    ///
    /// A random subset if there are many.
    private mutating func broadcastTargets() -> [Int] {
        var targets = table.live
        if table.count > targets.count + 1 {
            for slot in table.sortedSlots where slot > 0 && table.entries[slot].state == .dead { targets.append(slot) }
        }
        let max = max(settings.maxFullMeshMembers, 1)
        guard targets.count > max else { return targets }
        for index in 0..<max { targets.swapAt(index, index + random.below(targets.count - index)) }
        return Array(targets[..<max])
    }

    /// Announces this node's current record.
    mutating func announceSelf(isForced: Bool = false) {
        guard nameConflict == nil, lifecycle != .idle else { return }
        enqueueUpdate(0)
        broadcast(Self.encoded { $0.member(localRecord) }, isForced: isForced)
    }

    /// Sends a round of updates to a few random members.
    mutating func sendUpdateRound() {
        timers.nextUpdateRoundAt = time + settings.updateInterval
        for slot in randomLiveSlots(settings.updateFanout) where !updates.isEmpty {
            var writer = PayloadWriter(limit: settings.maxPayload)
            piggybackUpdates(&writer, to: slot)
            send(writer, to: table.entries[slot].address)
        }
    }

    /// Picks random member slots for an indirect probe of `excluded`, preferring recently seen members.
    mutating func pickIndirectProbers(except excluded: Int) -> [Int] {
        let drawn = randomLiveSlots(settings.indirectProbes * 3, except: excluded)
        let recently = time - settings.probePeriod * 2
        let heard = drawn.filter { table.entries[$0].wasSeen(stateChangedAt: recently) }
        let others = drawn.filter { !table.entries[$0].wasSeen(stateChangedAt: recently) }
        return Array((heard + others).prefix(settings.indirectProbes))
    }

    /// Returns the slots of up to `count` distinct random live members.
    mutating func randomLiveSlots(_ count: Int, except excluded: Int = 0) -> [Int] {
        let live = table.live
        guard live.count > count else { return live.filter { $0 != excluded } }
        var drawn: [Int] = []
        var tries = 0
        while drawn.count < count, tries < count * 8 {
            tries += 1
            let slot = live[random.below(live.count)]
            if slot != excluded, !drawn.contains(slot) { drawn.append(slot) }
        }
        return drawn
    }

    /// Logs an event, subject to rate limiting.
    mutating func log(_ event: GossipLogEvent) {
        if logLimiter.allow(event, at: time) { effects.append(.log(event)) }
    }
}
