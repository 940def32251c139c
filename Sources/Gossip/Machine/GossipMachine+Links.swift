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
    private static let retryInterval = Duration.seconds(1)
    /// A member repeatedly reports failing connections to this node.
    ///
    /// After this long without a report, they count as fixed.
    private static let tcpBlockedExpiry = Duration.seconds(60)

    /// Evaluates finished link checks and starts the next one.
    mutating func checkLinks() {
        let timeout = settings.exchangeTimeout + settings.digestInterval / 2
        while let index = links.checks.firstIndex(where: { $0.isFinished(at: time, within: timeout) }) {
            evaluate(links.checks.remove(at: index))
        }
        clearLinkFailures()
        // After a failure all members are checked soon, to find out whether one is affected or all.
        let isDue =
            time - (links.checkedAt ?? startedAt) >= settings.linkInterval
            || table.live.contains { table.entries[$0].link.isFailing }
        guard isDue, nameConflict == nil, links.checks.count < Self.checksMax else { return }
        let due = table.live.filter { slot in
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
        let isReachable = table.versions.canReach(entry.address)
        recordResult(.otherVersion, of: slot, passes: isReachable)
        guard isReachable else { return report(.otherVersion, of: slot) }
        let full = sendLinkPing(to: slot, at: entry.address, size: settings.payloadMax)
        var check = LinkCheck(slot: slot, epoch: entry.identity.epoch, startedAt: time, fullSequence: full)
        if entry.link.isFailing(.fullPackets) { check.smallSequence = sendLinkPing(to: slot, at: entry.address) }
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
    mutating func handleLinkAck(_ sequence: UInt64, of slot: Int) -> Bool {
        if let detour = links.takeAddressProbe(sequence, of: slot) {
            apply(detour)
            return true
        }
        let index = links.checks.firstIndex {
            $0.slot == slot && ($0.fullSequence == sequence || $0.smallSequence == sequence)
        }
        guard let index else { return false }
        links.checks[index].acked.insert(sequence)
        return true
    }

    /// Records the result of a link check's TCP probe.
    mutating func endLinkStream(_ id: UInt64, isAnswered: Bool) {
        guard let index = links.checks.firstIndex(where: { $0.exchange == id }) else { return }
        links.checks[index].exchange = nil
        links.checks[index].isTCPAcked = isAnswered
    }

    private mutating func evaluate(_ check: LinkCheck) {
        let entry = table.entries[check.slot]
        guard entry.isLive, entry.identity.epoch == check.epoch else { return }
        // Not even a small packet was acknowledged: the member may be dead, or not reachable at this address.
        if !check.isFullAcked, check.isSmallAcked == false { return tryOtherAddresses(of: check.slot) }
        evaluate(.fullPackets, of: check.slot, passes: check.isFullAcked)
        guard check.isFullAcked || check.isSmallAcked == true, let passes = check.isTCPAcked else { return }
        evaluate(.streams, of: check.slot, passes: passes)
    }

    private mutating func evaluate(_ failure: LinkFailure, of slot: Int, passes: Bool) {
        recordResult(failure, of: slot, passes: passes)
        guard !passes else { return }
        guard table.entries[slot].link.isBlocked(failure) else {
            table.entries[slot].link.dueAt = time + Self.retryInterval
            return
        }
        report(failure, of: slot)
    }

    private mutating func recordResult(_ failure: LinkFailure, of slot: Int, passes: Bool) {
        let wasBlocked = table.entries[slot].link.isBlocked(failure)
        table.entries[slot].link.record(failure, passes: passes)
        if table.entries[slot].link.isBlocked(failure) != wasBlocked { isViewStale = true }
    }

    /// Logs a link failure once per outage, and notifies the member, which may be causing it unknowingly.
    private mutating func report(_ failure: LinkFailure, of slot: Int) {
        // A failure that affects all members is probably caused by this node.
        let isEverywhere =
            table.live.count > 1 && table.live.allSatisfy { table.entries[$0].link.isFailing(failure) }
        if failure == .streams, !isEverywhere { sendTCPBlocked(slot) }
        guard links.reported[failure] == nil else { return }
        let identity = table.entries[slot].identity
        links.reported[failure] = identity
        log(.blocked(failure, with: identity, isEverywhere: isEverywhere))
    }

    private mutating func clearLinkFailures() {
        for (failure, identity) in links.reported
        where !table.live.contains(where: { table.entries[$0].link.isBlocked(failure) }) {
            links.reported[failure] = nil
            if case .live = table.status(of: identity) { log(.unblocked(failure, with: identity)) }
        }
    }

    /// Tells a member over UDP that TCP connections to it fail, in a form that older releases ignore.
    private mutating func sendTCPBlocked(_ slot: Int) {
        var record = table.entries[slot].record(now: time)
        record.state = .alive
        record.accuser = 0
        record.alternateAddresses = record.alternateAddresses ?? []
        record.isTCPBlocked = true
        var writer = PayloadWriter(limit: settings.payloadMax)
        writer.member(record)
        send(writer, to: table.entries[slot].address)
    }

    /// Handles a member's report that its TCP connections to this node fail.
    mutating func receiveTCPBlocked(from sender: MemberIdentity) {
        guard case .live = table.status(of: sender) else { return }
        let isKnown = links.tcpBlockedAt.map { time - $0 < Self.tcpBlockedExpiry } ?? false
        links.tcpBlockedAt = time
        if !isKnown { log(.inboundTCPBlocked(to: sender)) }
    }
}
