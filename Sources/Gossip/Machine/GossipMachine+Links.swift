/// Link checks, which detect partially blocked traffic between members.
///
/// A firewall may pass UDP but not TCP, and a small path MTU drops only large packets. All members then look alive,
/// while state transfers and many updates are lost. So each member is periodically checked with a small packet, a
/// full-size packet and a TCP connection.
extension GossipMachine {
    private static let checksMax = 4
    /// A new member is not checked before this time has passed, so that it can finish starting.
    private static let settlingTime = Duration.seconds(3)
    /// A failed check is repeated after this time.
    private static let doubtInterval = Duration.seconds(1)
    /// A member repeatedly reports failing connections to this node.
    ///
    /// After this long without a report, they count as fixed.
    private static let closedMemory = Duration.seconds(60)

    /// Evaluates finished link checks and starts the next one.
    mutating func checkLinks() {
        let patience = settings.exchangeTimeout + settings.digestInterval / 2
        while let index = links.checks.firstIndex(where: { $0.isOver(at: time, within: patience) }) {
            judge(links.checks.remove(at: index))
        }
        endLinkFaults()
        // After a failure all members are checked soon, to find out whether one is affected or all.
        let isDue =
            time - (links.checkedAt ?? startedAt) >= settings.linkInterval
            || table.living.contains { table.entries[$0].link.isDoubtful }
        guard isDue, taken == nil, links.checks.count < Self.checksMax else { return }
        let due = table.living.filter { slot in
            let entry = table.entries[slot]
            return entry.state == .alive && entry.link.dueAt <= time && time - entry.since >= Self.settlingTime
                && !links.checks.contains { $0.slot == slot }
        }
        if let slot = due.min(by: { table.entries[$0].link.dueAt < table.entries[$1].link.dueAt }) {
            checkLink(to: slot)
        }
    }

    private mutating func checkLink(to slot: Int) {
        let entry = table.entries[slot]
        links.checkedAt = time
        table.entries[slot].link.dueAt = time + settings.linkInterval * 2
        let isReachable = table.versions.reach(entry.address)
        note(.otherVersion, of: slot, passes: isReachable)
        guard isReachable else { return report(.otherVersion, of: slot) }
        let full = sendLinkPing(to: slot, at: entry.address, size: settings.payloadMax)
        var check = LinkCheck(slot: slot, epoch: entry.identity.epoch, startedAt: time, full: full)
        if entry.link.isDoubtful(.fullPackets) { check.small = sendLinkPing(to: slot, at: entry.address) }
        check.exchange = openStreamProbe(.link, of: entry.record(now: time), target: entry.target, at: entry.address)
        links.checks.append(check)
    }

    /// Sends a ping that checks a link or address, outside failure detection, and returns its sequence number.
    mutating func sendLinkPing(to slot: Int, at address: PeerAddress, size: Int = 0) -> UInt64 {
        let sequence = nextSequence()
        var writer = PayloadWriter(limit: settings.payloadMax)
        writer.ping(Ping(sequence: sequence, target: table.entries[slot].target))
        writer.pad(to: size)
        send(writer, to: address)
        return sequence
    }

    /// Handles an ack for a link ping.
    ///
    /// Returns false for any other ack, which may belong to a failure detection probe.
    mutating func takeLinkAck(_ sequence: UInt64, of slot: Int) -> Bool {
        if let detour = links.takeDetour(sequence, of: slot) {
            apply(detour)
            return true
        }
        let index = links.checks.firstIndex { $0.slot == slot && ($0.full == sequence || $0.small == sequence) }
        guard let index else { return false }
        links.checks[index].answered.insert(sequence)
        return true
    }

    /// The TCP connection of a link check has ended.
    mutating func endLinkStream(_ id: UInt64, isAnswered: Bool) {
        guard let index = links.checks.firstIndex(where: { $0.exchange == id }) else { return }
        links.checks[index].exchange = nil
        links.checks[index].isStreamAnswered = isAnswered
    }

    private mutating func judge(_ check: LinkCheck) {
        let entry = table.entries[check.slot]
        guard entry.isLiving, entry.identity.epoch == check.epoch else { return }
        // Not even a small packet was acknowledged: the member may be dead, or not reachable at this address.
        if !check.isFullAnswered, check.isSmallAnswered == false { return tryOtherAddresses(of: check.slot) }
        judge(.fullPackets, of: check.slot, passes: check.isFullAnswered)
        guard check.isFullAnswered || check.isSmallAnswered == true, let passes = check.isStreamAnswered else { return }
        judge(.streams, of: check.slot, passes: passes)
    }

    private mutating func judge(_ fault: LinkFailure, of slot: Int, passes: Bool) {
        note(fault, of: slot, passes: passes)
        guard !passes else { return }
        guard table.entries[slot].link.isBlocked(fault) else {
            table.entries[slot].link.dueAt = time + Self.doubtInterval
            return
        }
        report(fault, of: slot)
    }

    private mutating func note(_ fault: LinkFailure, of slot: Int, passes: Bool) {
        let wasBlocked = table.entries[slot].link.isBlocked(fault)
        table.entries[slot].link.note(fault, passes: passes)
        if table.entries[slot].link.isBlocked(fault) != wasBlocked { isViewStale = true }
    }

    /// Logs a link failure once per outage, and notifies the member, which may be causing it unknowingly.
    private mutating func report(_ fault: LinkFailure, of slot: Int) {
        // A failure that affects all members is probably caused by this node.
        let isEverywhere =
            table.living.count > 1 && table.living.allSatisfy { table.entries[$0].link.isDoubtful(fault) }
        if fault == .streams, !isEverywhere { tellClosed(slot) }
        guard links.told[fault] == nil else { return }
        let identity = table.entries[slot].identity
        links.told[fault] = identity
        note(.blocked(fault, with: identity, isEverywhere: isEverywhere))
    }

    private mutating func endLinkFaults() {
        for (fault, identity) in links.told
        where !table.living.contains(where: { table.entries[$0].link.isBlocked(fault) }) {
            links.told[fault] = nil
            if case .living = table.standing(of: identity) { note(.unblocked(fault, with: identity)) }
        }
    }

    /// Tells a member over UDP that TCP connections to it fail, in a form that older releases ignore.
    private mutating func tellClosed(_ slot: Int) {
        var record = table.entries[slot].record(now: time)
        record.state = .alive
        record.accuser = 0
        record.others = record.others ?? []
        record.isClosed = true
        var writer = PayloadWriter(limit: settings.payloadMax)
        writer.member(record)
        send(writer, to: table.entries[slot].address)
    }

    /// A member reports that its TCP connections to this node fail.
    mutating func hearClosed(from sender: MemberIdentity) {
        guard case .living = table.standing(of: sender) else { return }
        let isKnown = links.closedAt.map { time - $0 < Self.closedMemory } ?? false
        links.closedAt = time
        if !isKnown { note(.closed(to: sender)) }
    }
}
