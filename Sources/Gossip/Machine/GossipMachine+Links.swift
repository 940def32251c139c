/// Link checks, which detect partially blocked traffic between members.
///
/// A firewall may pass UDP but not TCP, and a small path MTU drops only large packets. All members then look alive,
/// while state transfers and many updates are lost. So each member is periodically checked with a small packet, a
/// full-size packet and a TCP connection.
extension GossipMachine {
    private static let maxConcurrentLinkChecks = 4
    /// A new member is not checked before this time has passed, so that it can finish starting.
    private static let newMemberGracePeriod = Duration.seconds(3)
    /// A failed check is repeated after this time.
    private static let linkCheckRetryInterval = Duration.seconds(1)
    /// How long after a member's last report of failed TCP connections to this node the problem counts as resolved.
    private static let tcpBlockedExpiry = Duration.seconds(60)

    /// Evaluates finished link checks and starts the next one.
    mutating func checkLinks() {
        let timeout = settings.exchangeTimeout + settings.digestInterval / 2
        while let index = linkMonitor.checks.firstIndex(where: { $0.isFinished(at: time, within: timeout) }) {
            evaluate(linkMonitor.checks.remove(at: index))
        }
        clearLinkFailures()
        // After a failure all members are checked soon, to find out whether one is affected or all.
        let isDue =
            time - (linkMonitor.lastCheckStartedAt ?? startedAt) >= settings.linkCheckInterval
            || table.live.contains { table.entries[$0].link.isFailing }
        guard isDue, nameConflict == nil, linkMonitor.checks.count < Self.maxConcurrentLinkChecks else { return }
        let due = table.live.filter { slot in
            let entry = table.entries[slot]
            return entry.state == .alive && entry.link.nextCheckAt <= time
                && time - entry.stateChangedAt >= Self.newMemberGracePeriod
                && !linkMonitor.checks.contains { $0.memberSlot == slot }
        }
        if let slot = due.min(by: { table.entries[$0].link.nextCheckAt < table.entries[$1].link.nextCheckAt }) {
            checkLink(to: slot)
        }
    }

    private mutating func checkLink(to slot: Int) {
        let entry = table.entries[slot]
        linkMonitor.lastCheckStartedAt = time
        table.entries[slot].link.nextCheckAt = time + settings.linkCheckInterval * 2
        let isReachable = table.ipVersions.canReach(entry.address)
        recordResult(.ipVersionMismatch, of: slot, succeeded: isReachable)
        guard isReachable else { return reportLinkFailure(.ipVersionMismatch, of: slot) }
        let full = sendLinkPing(to: slot, at: entry.address, size: settings.maxPayload)
        var check = LinkCheck(
            memberSlot: slot,
            epoch: entry.identity.epoch,
            startedAt: time,
            fullSizePingSequence: full
        )
        if entry.link.isFailing(.largePacketsLost) {
            check.smallPingSequence = sendLinkPing(to: slot, at: entry.address)
        }
        check.exchangeID = startTCPProbe(
            .linkCheck,
            of: entry.record(now: time),
            target: entry.pingTarget,
            at: entry.address
        )
        linkMonitor.checks.append(check)
    }

    /// Sends a ping that checks a link or address, outside failure detection, and returns its sequence number.
    mutating func sendLinkPing(to slot: Int, at address: PeerAddress, size: Int = 0) -> UInt64 {
        let sequence = nextSequence()
        var writer = PayloadWriter(limit: settings.maxPayload)
        writer.ping(Ping(sequence: sequence, target: table.entries[slot].pingTarget))
        writer.pad(to: size)
        send(writer, to: address)
        return sequence
    }

    /// Handles an ack for a link ping.
    ///
    /// Returns false for any other ack, which may belong to a failure detection probe.
    mutating func handleLinkAck(_ sequence: UInt64, of slot: Int) -> Bool {
        if let detour = linkMonitor.takeAddressProbe(sequence, of: slot) {
            apply(detour)
            return true
        }
        let index = linkMonitor.checks.firstIndex {
            $0.memberSlot == slot && ($0.fullSizePingSequence == sequence || $0.smallPingSequence == sequence)
        }
        guard let index else { return false }
        linkMonitor.checks[index].ackedSequences.insert(sequence)
        return true
    }

    /// Records the result of a link check's TCP probe.
    mutating func finishLinkTCPProbe(_ id: UInt64, didRespond: Bool) {
        guard let index = linkMonitor.checks.firstIndex(where: { $0.exchangeID == id }) else { return }
        linkMonitor.checks[index].exchangeID = nil
        linkMonitor.checks[index].didTCPProbeSucceed = didRespond
    }

    private mutating func evaluate(_ check: LinkCheck) {
        let entry = table.entries[check.memberSlot]
        guard entry.isLive, entry.identity.epoch == check.epoch else { return }
        // Not even a small packet was acknowledged: the member may be dead, or not reachable at this address.
        if !check.isFullSizePingAcked, check.isSmallPingAcked == false {
            return tryOtherAddresses(of: check.memberSlot)
        }
        evaluate(.largePacketsLost, of: check.memberSlot, succeeded: check.isFullSizePingAcked)
        guard check.isFullSizePingAcked || check.isSmallPingAcked == true, let succeeded = check.didTCPProbeSucceed
        else { return }
        evaluate(.tcpBlocked, of: check.memberSlot, succeeded: succeeded)
    }

    private mutating func evaluate(_ failure: LinkFailure, of slot: Int, succeeded: Bool) {
        recordResult(failure, of: slot, succeeded: succeeded)
        guard !succeeded else { return }
        guard table.entries[slot].link.isBlocked(failure) else {
            table.entries[slot].link.nextCheckAt = time + Self.linkCheckRetryInterval
            return
        }
        reportLinkFailure(failure, of: slot)
    }

    private mutating func recordResult(_ failure: LinkFailure, of slot: Int, succeeded: Bool) {
        let wasBlocked = table.entries[slot].link.isBlocked(failure)
        table.entries[slot].link.record(failure, succeeded: succeeded)
        if table.entries[slot].link.isBlocked(failure) != wasBlocked { isViewStale = true }
    }

    /// Logs a link failure once per outage, and notifies the member, which may be causing it unknowingly.
    private mutating func reportLinkFailure(_ failure: LinkFailure, of slot: Int) {
        // A failure that affects all members is probably caused by this node.
        let isEverywhere =
            table.live.count > 1 && table.live.allSatisfy { table.entries[$0].link.isFailing(failure) }
        if failure == .tcpBlocked, !isEverywhere { sendTCPBlocked(slot) }
        guard linkMonitor.loggedFailures[failure] == nil else { return }
        let identity = table.entries[slot].identity
        linkMonitor.loggedFailures[failure] = identity
        log(.blocked(failure, with: identity, isEverywhere: isEverywhere))
    }

    private mutating func clearLinkFailures() {
        for (failure, identity) in linkMonitor.loggedFailures
        where !table.live.contains(where: { table.entries[$0].link.isBlocked(failure) }) {
            linkMonitor.loggedFailures[failure] = nil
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
        var writer = PayloadWriter(limit: settings.maxPayload)
        writer.member(record)
        send(writer, to: table.entries[slot].address)
    }

    /// Handles a member's report that its TCP connections to this node fail.
    mutating func receiveTCPBlocked(from sender: MemberIdentity) {
        guard case .live = table.status(of: sender) else { return }
        let isKnown = linkMonitor.tcpBlockedReportedAt.map { time - $0 < Self.tcpBlockedExpiry } ?? false
        linkMonitor.tcpBlockedReportedAt = time
        if !isKnown { log(.inboundTCPBlocked(to: sender)) }
    }
}
