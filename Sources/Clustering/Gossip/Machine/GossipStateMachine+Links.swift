/// Link checks, which detect partially blocked traffic between members.
///
/// A firewall may pass UDP but not TCP, and a small path MTU drops only large packets. All members then look alive,
/// while state transfers and many updates are lost. So each member is periodically checked with a small packet, a
/// full-size packet and a TCP connection.
extension GossipStateMachine {
    private static let maxConcurrentLinkChecks = 4
    /// The delay before the first link check of a new member, which lets it finish starting.
    private static let newMemberGracePeriod = Duration.seconds(3)
    /// The delay before a failed check of the link to a member is repeated.
    private static let linkCheckRetryInterval = Duration.seconds(1)
    /// How long after a member's last report of failed TCP connections to this node the problem counts as resolved.
    private static let inboundTCPFailureReportTTL = Duration.seconds(60)

    /// Evaluates finished link checks and starts the next one.
    mutating func advanceMemberLinkChecks() {
        let timeout = settings.tcpRequestTimeout + settings.digestComparisonInterval / 2
        while let index = linkMonitor.checks.firstIndex(where: { $0.isFinished(at: time, timeout: timeout) }) {
            evaluateLinkCheck(linkMonitor.checks.remove(at: index))
        }
        clearLinkFailures()
        // While any link is failing, skip the check interval to learn quickly whether one member or all are affected.
        let isDue =
            time - (linkMonitor.lastCheckStartedAt ?? startedAt) >= settings.linkCheckInterval
            || memberTable.liveMemberSlots.contains { memberTable.entries[$0].link.isFailing }
        guard isDue, nameConflict == nil, linkMonitor.checks.count < Self.maxConcurrentLinkChecks else { return }
        let due = memberTable.liveMemberSlots.filter { slot in
            let entry = memberTable.entries[slot]
            return entry.state == .alive && entry.link.nextCheckAt <= time
                && time - entry.stateChangedAt >= Self.newMemberGracePeriod
                && !linkMonitor.checks.contains { $0.memberSlot == slot }
        }
        if let slot = due.min(by: {
            memberTable.entries[$0].link.nextCheckAt < memberTable.entries[$1].link.nextCheckAt
        }) {
            checkLink(toMemberAt: slot)
        }
    }

    private mutating func checkLink(toMemberAt slot: Int) {
        let entry = memberTable.entries[slot]
        linkMonitor.lastCheckStartedAt = time
        memberTable.entries[slot].link.nextCheckAt = time + settings.linkCheckInterval * 2
        let isReachable = memberTable.ipVersions.canReach(entry.address)
        recordLinkCheckResult(for: .ipVersionMismatch, memberSlot: slot, succeeded: isReachable)
        guard isReachable else { return reportLinkFailure(.ipVersionMismatch, memberSlot: slot) }
        let full = sendLinkCheckPing(toMemberAt: slot, at: entry.address, paddedToSize: settings.maxUDPPayloadBytes)
        var check = MemberNetworkPathCheck(
            memberSlot: slot,
            memberEpoch: entry.identity.epoch,
            startedAt: time,
            fullSizePingSequence: full
        )
        if entry.link.didFailLastCheck(for: .largePacketsLost) {
            check.smallPingSequence = sendLinkCheckPing(toMemberAt: slot, at: entry.address)
        }
        check.tcpProbeID = startTCPProbe(
            .linkCheck,
            of: entry.memberRecord(now: time),
            target: entry.pingTarget,
            at: entry.address
        )
        linkMonitor.checks.append(check)
    }

    /// Sends a ping that checks a link or address, outside failure detection, and returns its sequence number.
    mutating func sendLinkCheckPing(toMemberAt slot: Int, at address: PeerAddress, paddedToSize size: Int = 0) -> UInt64
    {
        let sequence = nextPingSequence()
        var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
        writer.writePing(Ping(sequence: sequence, target: memberTable.entries[slot].pingTarget))
        writer.pad(to: size)
        send(writer, to: address)
        return sequence
    }

    /// Handles an ack for a link ping.
    ///
    /// Returns false for any other ack, which may belong to a failure detection probe.
    mutating func handleLinkCheckAck(sequence: UInt64, fromMemberAt slot: Int) -> Bool {
        if let detour = linkMonitor.takeAddressProbe(sequence, of: slot) {
            switchAddress(confirmedBy: detour)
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
    mutating func finishLinkCheckTCPProbe(_ id: UInt64, didRespond: Bool) {
        guard let index = linkMonitor.checks.firstIndex(where: { $0.tcpProbeID == id }) else { return }
        linkMonitor.checks[index].tcpProbeID = nil
        linkMonitor.checks[index].didTCPProbeSucceed = didRespond
    }

    private mutating func evaluateLinkCheck(_ check: MemberNetworkPathCheck) {
        let entry = memberTable.entries[check.memberSlot]
        guard entry.isLive, entry.identity.epoch == check.memberEpoch else { return }
        // Not even a small packet was acknowledged: the member may be dead, or not reachable at this address.
        if !check.isFullSizePingAcked, check.isSmallPingAcked == false {
            return tryOtherAddresses(ofMemberAt: check.memberSlot)
        }
        handleLinkCheckResult(
            for: .largePacketsLost,
            memberSlot: check.memberSlot,
            succeeded: check.isFullSizePingAcked
        )
        guard check.isFullSizePingAcked || check.isSmallPingAcked == true, let succeeded = check.didTCPProbeSucceed
        else { return }
        handleLinkCheckResult(for: .tcpBlocked, memberSlot: check.memberSlot, succeeded: succeeded)
    }

    private mutating func handleLinkCheckResult(
        for failureKind: PartialConnectivityFailure,
        memberSlot: Int,
        succeeded: Bool
    ) {
        recordLinkCheckResult(for: failureKind, memberSlot: memberSlot, succeeded: succeeded)
        guard !succeeded else { return }
        guard memberTable.entries[memberSlot].link.hasReachedThreshold(for: failureKind) else {
            memberTable.entries[memberSlot].link.nextCheckAt = time + Self.linkCheckRetryInterval
            return
        }
        reportLinkFailure(failureKind, memberSlot: memberSlot)
    }

    private mutating func recordLinkCheckResult(
        for failureKind: PartialConnectivityFailure,
        memberSlot: Int,
        succeeded: Bool
    ) {
        let wasBlocked = memberTable.entries[memberSlot].link.hasReachedThreshold(for: failureKind)
        memberTable.entries[memberSlot].link.recordCheck(for: failureKind, succeeded: succeeded)
        if memberTable.entries[memberSlot].link.hasReachedThreshold(for: failureKind) != wasBlocked {
            isClusterViewStale = true
        }
    }

    /// Logs a link failure once per outage, and notifies the member, which may be causing it unknowingly.
    private mutating func reportLinkFailure(_ failure: PartialConnectivityFailure, memberSlot: Int) {
        // A failure that affects all members is probably caused by this node.
        let isEverywhere =
            memberTable.liveMemberSlots.count > 1
            && memberTable.liveMemberSlots.allSatisfy { memberTable.entries[$0].link.didFailLastCheck(for: failure) }
        if failure == .tcpBlocked, !isEverywhere { sendTCPBlockedNotice(toMemberAt: memberSlot) }
        guard linkMonitor.loggedFailures[failure] == nil else { return }
        let identity = memberTable.entries[memberSlot].identity
        linkMonitor.loggedFailures[failure] = identity
        log(.blocked(failure, with: identity, isEverywhere: isEverywhere))
    }

    private mutating func clearLinkFailures() {
        for (failure, identity) in linkMonitor.loggedFailures
        where !memberTable.liveMemberSlots.contains(where: {
            memberTable.entries[$0].link.hasReachedThreshold(for: failure)
        }) {
            linkMonitor.loggedFailures[failure] = nil
            if case .live = memberTable.status(of: identity) { log(.unblocked(failure, with: identity)) }
        }
    }

    /// Tells a member over UDP that TCP connections to it fail.
    private mutating func sendTCPBlockedNotice(toMemberAt slot: Int) {
        var record = memberTable.entries[slot].memberRecord(now: time)
        record.state = .alive
        record.accuserHash = 0
        record.isTCPBlocked = true
        var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
        writer.writeMember(record)
        send(writer, to: memberTable.entries[slot].address)
    }

    /// Handles a member's report that its TCP connections to this node fail.
    mutating func receiveTCPBlockedNotice(from sender: MemberIdentity) {
        guard case .live = memberTable.status(of: sender) else { return }
        let isKnown =
            linkMonitor.inboundTCPFailureReportedAt.map { time - $0 < Self.inboundTCPFailureReportTTL } ?? false
        linkMonitor.inboundTCPFailureReportedAt = time
        if !isKnown { log(.inboundTCPBlocked(to: sender)) }
    }
}
