extension GossipStateMachine {
    private static let maxConcurrentProbes = 16
    private static let maxSilentMemberProbes = 3
    private static let maxRelayedProbes = 64
    /// How long after its last load report a member that has gone silent is probed out of turn, to detect its failure sooner.
    private static let priorityProbePeriodAfterLastLoadReport = Duration.seconds(5)

    /// The current ack timeout, scaled by the local health multiplier.
    private mutating func probeTimeout() -> Duration { rttEstimator.timeout() * localHealth.multiplier }

    /// Probes the next member in the rotation that was silent for a probe period, plus members whose load reports
    /// stopped.
    mutating func probeNextMember() {
        timers.nextProbeAt = time + settings.probePeriod * localHealth.multiplier
        let fresh = time - settings.probePeriod
        let probed = probes.map(\.memberSlot)
        let slot = probeOrder.nextMemberSlot(in: memberTable, using: &random) { entry in
            // Only UDP packets count: a response over TCP does not show that UDP works.
            !entry.wasSeenOverUDP(since: fresh) || entry.isTCPOnly
        }
        if let slot {
            if !probed.contains(slot) { startProbe(ofMemberAt: slot) }
        } else if !memberTable.liveMemberSlots.isEmpty {
            localHealth.recordSuccess()
            // Recent packets from all members show that this node is healthy, so use the normal probe period.
            timers.nextProbeAt = time + settings.probePeriod
        }
        var started = 0
        for slot in memberTable.liveMemberSlots where started < Self.maxSilentMemberProbes {
            guard let lastLoad = memberTable.entries[slot].lastLoadReportAt,
                time - lastLoad < Self.priorityProbePeriodAfterLastLoadReport,
                !memberTable.entries[slot].wasSeenOverUDP(since: fresh),
                !probes.contains(where: { $0.memberSlot == slot })
            else { continue }
            startProbe(ofMemberAt: slot)
            started += 1
        }
    }

    mutating func startProbe(ofMemberAt slot: Int) {
        guard probes.count < Self.maxConcurrentProbes, !probes.contains(where: { $0.memberSlot == slot }) else {
            return
        }
        let entry = memberTable.entries[slot]
        let probe = LivenessProbe(
            memberSlot: slot,
            memberEpoch: entry.identity.epoch,
            sequence: nextPingSequence(),
            sentAt: time,
            deadline: time + probeTimeout()
        )
        probes.append(probe)
        sendPing(sequence: probe.sequence, toMemberAt: slot)
    }

    /// Sends a ping; a suspect is told in the same packet that it is suspected, so that it can refute that at once (Lifeguard's
    /// buddy system).
    private mutating func sendPing(sequence: UInt64, toMemberAt slot: Int) {
        let entry = memberTable.entries[slot]
        var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
        writer.writePing(Ping(sequence: sequence, target: entry.pingTarget))
        if entry.state != .alive { writer.writeMember(entry.memberRecord(now: time)) }
        piggybackUpdates(&writer)
        send(writer, to: entry.address)
    }

    /// Moves the probes whose current stage has timed out to the next stage, or ends them.
    mutating func expireProbes() {
        var index = 0
        while index < probes.count {
            guard probes[index].deadline <= time else {
                index += 1
                continue
            }
            let probe = probes[index]
            let entry = memberTable.entries[probe.memberSlot]
            if probe.stage == .direct, !entry.wasSeenOverUDP(since: probe.sentAt) {
                tryOtherAddresses(ofMemberAt: probe.memberSlot)
            }
            if !entry.isLive || entry.identity.epoch != probe.memberEpoch {
                probes.remove(at: index)
            } else if entry.wasSeenOverUDP(since: probe.sentAt) {
                probes.remove(at: index)
                localHealth.recordSuccess()
            } else if probe.stage == .direct, !entry.isTCPOnly, startIndirectProbe(probeIndex: index) {
                index += 1
            } else if probe.stage != .tcp, startTCPProbe(probeIndex: index) {
                index += 1
            } else {
                probes.remove(at: index)
                if entry.wasSeen(since: probe.sentAt) {
                    localHealth.recordSuccess()
                } else {
                    handleProbeFailure(probe)
                }
            }
        }
    }

    /// Asks other members to ping on this node's behalf.
    ///
    /// Returns false if none is available.
    private mutating func startIndirectProbe(probeIndex: Int) -> Bool {
        let helpers = pickIndirectProbers(exceptMemberAt: probes[probeIndex].memberSlot)
        guard !helpers.isEmpty else { return false }
        let wait = probeTimeout() * 2
        probes[probeIndex].stage = .indirect
        probes[probeIndex].deadline = time + wait
        probes[probeIndex].indirectProberCount = helpers.count
        let request = PingRequest(
            sequence: probes[probeIndex].sequence,
            target: memberTable.entries[probes[probeIndex].memberSlot].pingTarget,
            waitMilliseconds: wait.wholeMilliseconds
        )
        for slot in helpers {
            var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
            writer.writePingRequest(request)
            piggybackUpdates(&writer)
            send(writer, to: memberTable.entries[slot].address)
        }
        return true
    }

    private mutating func startTCPProbe(probeIndex: Int) -> Bool {
        let slot = probes[probeIndex].memberSlot
        let entry = memberTable.entries[slot]
        let purpose = PendingTCPRequests.Purpose.probe(slot: slot, epoch: entry.identity.epoch)
        guard
            let id = startTCPProbe(
                purpose,
                of: entry.memberRecord(now: time),
                target: entry.pingTarget,
                at: entry.address
            )
        else { return false }
        probes[probeIndex].stage = .tcp
        probes[probeIndex].tcpProbeID = id
        // A member that is reachable only over TCP cannot be probed any other way, so wait for the full TCP timeout.
        let wait = entry.isTCPOnly ? settings.tcpRequestTimeout : max(probeTimeout() * 2, .milliseconds(250))
        probes[probeIndex].deadline = time + wait
        return true
    }

    /// Probes a member over TCP, by default at the address in its record.
    ///
    /// - Returns: The exchange ID, or nil if too many exchanges are in progress.
    mutating func startTCPProbe(
        _ purpose: PendingTCPRequests.Purpose,
        of record: MemberRecord,
        target: Ping.Target,
        at address: PeerAddress? = nil
    ) -> UInt64? {
        var writer = PayloadWriter(maxBytes: settings.maxTCPPayloadBytes)
        writer.writeTCPPing(target)
        if record.state != .alive { writer.writeMember(record) }
        if nameConflict == nil { writer.writeMember(localRecord) }
        return sendTCPRequest(purpose, to: address ?? record.address, request: writer.bytes)
    }

    /// Suspects a member after the direct, indirect and TCP probes all failed.
    private mutating func handleProbeFailure(_ probe: LivenessProbe) {
        localHealth.recordFailure(probe.indirectProberCount > 0 ? probe.indirectProberCount - probe.nackCount : 1)
        let incarnation = memberTable.entries[probe.memberSlot].incarnation
        markSuspect(memberSlot: probe.memberSlot, incarnation: incarnation, accuserHash: localNameHash)
    }

    /// Handles the end of a TCP probe.
    ///
    /// `isAlive` is true if the expected member responded.
    mutating func finishTCPProbe(_ id: UInt64, memberSlot slot: Int, isAlive: Bool) {
        let index = probes.firstIndex { $0.tcpProbeID == id }
        if isAlive {
            // The member responded over TCP but not UDP, so mark it as TCP-only. Skip this if another node has taken
            // this node's name: peers then ignore its indirect ping requests, so the UDP failure may be mere packet
            // loss.
            if !memberTable.entries[slot].isTCPOnly, nameConflict == nil {
                memberTable.entries[slot].isTCPOnly = true
                memberTable.entries[slot].unconfirmedTCPOnlySince = time
                isClusterViewStale = true
            } else if let index, let since = memberTable.entries[slot].unconfirmedTCPOnlySince,
                probes[index].sentAt >= since, nameConflict == nil
            {
                // Warn only after a second probe, because a member that was merely paused also responds over TCP.
                memberTable.entries[slot].unconfirmedTCPOnlySince = nil
                log(.tcpOnly(memberTable.entries[slot].identity))
            }
            if let index { probes.remove(at: index) }
            localHealth.recordSuccess()
        } else if let index {
            // The TCP probe failed, so make it time out immediately.
            probes[index].deadline = time
        }
    }

    /// Handles an ack from the member in slot `senderSlot`, for a direct, indirect or relayed probe.
    mutating func receiveAck(sequence: UInt64, fromMemberAt senderSlot: Int) {
        if handleLinkCheckAck(sequence: sequence, fromMemberAt: senderSlot) { return }
        if let index = probes.firstIndex(where: { $0.sequence == sequence }) {
            let probe = probes[index]
            guard memberTable.entries[probe.memberSlot].identity.epoch == probe.memberEpoch else { return }
            if senderSlot == probe.memberSlot {
                rttEstimator.record(time - probe.sentAt)
                if memberTable.entries[senderSlot].isTCPOnly {
                    memberTable.entries[senderSlot].isTCPOnly = false
                    isClusterViewStale = true
                }
            } else if probe.indirectProberCount == 0 {
                return
            }
            probes.remove(at: index)
            memberTable.entries[probe.memberSlot].lastSeenAt = time
            localHealth.recordSuccess()
        } else if let index = relayedProbes.firstIndex(where: { $0.sequence == sequence }) {
            guard relayedProbes[index].memberSlot == senderSlot else { return }
            let relayed = relayedProbes.remove(at: index)
            var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
            writer.writeProbeResponse(.ack, sequence: relayed.requesterSequence)
            if relayed.isRequesterAddressKnown {
                updateQueue.writeUpdates(to: &writer, retransmitLimit: retransmitLimit)
            }
            send(writer, to: relayed.requester)
        }
    }

    /// Records that a member asked to ping on this node's behalf got no ack from the target.
    mutating func receiveNack(sequence: UInt64) {
        guard let index = probes.firstIndex(where: { $0.sequence == sequence }) else { return }
        probes[index].nackCount = min(probes[index].indirectProberCount, probes[index].nackCount + 1)
    }

    /// Handles an indirect ping request from the member in slot `senderSlot`.
    mutating func receivePingRequest(_ request: PingRequest, senderSlot: Int, from requester: PeerAddress) {
        guard relayedProbes.count < Self.maxRelayedProbes,
            let slot = memberTable.slot(forNameHash: request.target.nameHash), slot > 0,
            memberTable.entries[slot].identity.epoch == request.target.epoch
        else { return }
        let wait = Duration.milliseconds(Int64(min(max(request.waitMilliseconds, 20), 4_000)))
        let sequence = nextPingSequence()
        relayedProbes.append(
            RelayedProbe(
                sequence: sequence,
                memberSlot: slot,
                requesterSequence: request.sequence,
                requester: requester,
                isRequesterAddressKnown: memberTable.entries[senderSlot].hasAddress(requester),
                nackAt: time + wait * 0.6,
                deadline: time + wait
            )
        )
        sendPing(sequence: sequence, toMemberAt: slot)
    }

    /// Sends nacks for overdue relayed probes and removes expired ones.
    mutating func expireRelayedProbes() {
        guard !relayedProbes.isEmpty else { return }
        for index in relayedProbes.indices where !relayedProbes[index].isNacked && relayedProbes[index].nackAt <= time {
            relayedProbes[index].isNacked = true
            var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
            writer.writeProbeResponse(.nack, sequence: relayedProbes[index].requesterSequence)
            send(writer, to: relayedProbes[index].requester)
        }
        let moment = time
        relayedProbes.removeAll { $0.deadline <= moment }
    }
}
