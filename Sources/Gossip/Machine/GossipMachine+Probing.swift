extension GossipMachine {
    private static let maxConcurrentProbes = 16
    private static let maxPriorityProbes = 3
    private static let maxRelayedProbes = 64
    /// How long after its last load report a silent member is probed ahead of the round-robin order.
    private static let priorityProbeWindow = Duration.seconds(5)

    /// The current ack timeout, scaled by the local health multiplier.
    private mutating func probeTimeout() -> Duration { rttEstimator.timeout() * localHealth.multiplier }

    /// Probes the next member in the rotation that was silent for a probe period, plus members whose load reports
    /// stopped.
    mutating func probeNext() {
        timers.nextProbeAt = time + settings.probePeriod * localHealth.multiplier
        let fresh = time - settings.probePeriod
        let probed = probes.map(\.memberSlot)
        let slot = probeOrder.next(in: table, using: &random) { entry in
            // Only UDP packets count: a response over TCP does not show that UDP works.
            !entry.wasSeenOverUDP(stateChangedAt: fresh) || entry.isTCPOnly
        }
        if let slot {
            if !probed.contains(slot) { startProbe(slot) }
        } else if !table.live.isEmpty {
            localHealth.recordSuccess()
            // Packets from all members arrive, so this node is healthy and uses the normal probe period.
            timers.nextProbeAt = time + settings.probePeriod
        }
        var started = 0
        for slot in table.live where started < Self.maxPriorityProbes {
            guard let lastLoad = table.entries[slot].lastLoadReportAt, time - lastLoad < Self.priorityProbeWindow,
                !table.entries[slot].wasSeenOverUDP(stateChangedAt: fresh),
                !probes.contains(where: { $0.memberSlot == slot })
            else { continue }
            startProbe(slot)
            started += 1
        }
    }

    mutating func startProbe(_ slot: Int) {
        guard probes.count < Self.maxConcurrentProbes, !probes.contains(where: { $0.memberSlot == slot }) else {
            return
        }
        let entry = table.entries[slot]
        let probe = Probe(
            memberSlot: slot,
            epoch: entry.identity.epoch,
            sequence: nextSequence(),
            sentAt: time,
            deadline: time + probeTimeout()
        )
        probes.append(probe)
        sendPing(sequence: probe.sequence, to: slot)
    }

    /// Sends a ping; a suspect is told in the same packet that it is suspected, so that it can refute that at once (Lifeguard's
    /// buddy system).
    private mutating func sendPing(sequence: UInt64, to slot: Int) {
        let entry = table.entries[slot]
        var writer = PayloadWriter(limit: settings.maxPayload)
        writer.ping(Ping(sequence: sequence, target: entry.pingTarget))
        if entry.state != .alive { writer.member(entry.record(now: time)) }
        piggybackUpdates(&writer, to: slot)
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
            let entry = table.entries[probe.memberSlot]
            if probe.stage == .direct, !entry.wasSeenOverUDP(stateChangedAt: probe.sentAt) {
                tryOtherAddresses(of: probe.memberSlot)
            }
            if !entry.isLive || entry.identity.epoch != probe.epoch {
                probes.remove(at: index)
            } else if entry.wasSeenOverUDP(stateChangedAt: probe.sentAt) {
                probes.remove(at: index)
                localHealth.recordSuccess()
            } else if probe.stage == .direct, !entry.isTCPOnly, startIndirectProbe(index) {
                index += 1
            } else if probe.stage != .tcp, startTCPProbe(index) {
                index += 1
            } else {
                probes.remove(at: index)
                if entry.wasSeen(stateChangedAt: probe.sentAt) {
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
    private mutating func startIndirectProbe(_ index: Int) -> Bool {
        let helpers = pickIndirectProbers(except: probes[index].memberSlot)
        guard !helpers.isEmpty else { return false }
        let wait = probeTimeout() * 2
        probes[index].stage = .indirect
        probes[index].deadline = time + wait
        probes[index].indirectProberCount = helpers.count
        let request = PingRequest(
            sequence: probes[index].sequence,
            target: table.entries[probes[index].memberSlot].pingTarget,
            waitMilliseconds: wait.wholeMilliseconds
        )
        for slot in helpers {
            var writer = PayloadWriter(limit: settings.maxPayload)
            writer.pingRequest(request)
            piggybackUpdates(&writer, to: slot)
            send(writer, to: table.entries[slot].address)
        }
        return true
    }

    private mutating func startTCPProbe(_ index: Int) -> Bool {
        let slot = probes[index].memberSlot
        let entry = table.entries[slot]
        let purpose = PendingTCPRequests.Purpose.probe(slot: slot, epoch: entry.identity.epoch)
        guard let id = startTCPProbe(purpose, of: entry.record(now: time), target: entry.pingTarget, at: entry.address)
        else { return false }
        probes[index].stage = .tcp
        probes[index].exchangeID = id
        // A member that is reachable only over TCP cannot be probed any other way, so wait for the full TCP timeout.
        let wait = entry.isTCPOnly ? settings.exchangeTimeout : max(probeTimeout() * 2, .milliseconds(250))
        probes[index].deadline = time + wait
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
        var writer = PayloadWriter(limit: settings.maxTransferBytes)
        writer.writeTCPPing(target)
        if record.state != .alive { writer.member(record) }
        if nameConflict == nil { writer.member(localRecord) }
        return sendTCPRequest(purpose, to: address ?? record.address, request: writer.bytes)
    }

    /// Suspects a member after the direct, indirect and TCP probes all failed.
    private mutating func handleProbeFailure(_ probe: Probe) {
        localHealth.recordFailure(probe.indirectProberCount > 0 ? probe.indirectProberCount - probe.nackCount : 1)
        let incarnation = table.entries[probe.memberSlot].incarnation
        accuse(probe.memberSlot, incarnation: incarnation, accuser: localNameHash)
    }

    /// Handles the end of a TCP probe.
    ///
    /// `isAlive` is true if the expected member responded.
    mutating func finishTCPProbe(_ id: UInt64, slot: Int, isAlive: Bool) {
        let index = probes.firstIndex { $0.exchangeID == id }
        if isAlive {
            // A node that lost a name conflict gets no indirect probes from peers, so it cannot tell packet loss from
            // blocked UDP.
            if !table.entries[slot].isTCPOnly, nameConflict == nil {
                table.entries[slot].isTCPOnly = true
                isViewStale = true
                log(.tcpOnly(table.entries[slot].identity))
            }
            if let index { probes.remove(at: index) }
            localHealth.recordSuccess()
        } else if let index {
            // Expire the probe's current stage at the next step of the state machine.
            probes[index].deadline = time
        }
    }

    /// Handles an ack from the member in slot `sender`, for a direct, indirect or relayed probe.
    mutating func receiveAck(sequence: UInt64, from sender: Int) {
        if handleLinkAck(sequence, of: sender) { return }
        if let index = probes.firstIndex(where: { $0.sequence == sequence }) {
            let probe = probes[index]
            guard table.entries[probe.memberSlot].identity.epoch == probe.epoch else { return }
            if sender == probe.memberSlot {
                rttEstimator.record(time - probe.sentAt)
                if table.entries[sender].isTCPOnly {
                    table.entries[sender].isTCPOnly = false
                    isViewStale = true
                }
            } else if probe.indirectProberCount == 0 {
                return
            }
            probes.remove(at: index)
            table.entries[probe.memberSlot].lastSeenAt = time
            localHealth.recordSuccess()
        } else if let index = relayedProbes.firstIndex(where: { $0.sequence == sequence }) {
            guard relayedProbes[index].memberSlot == sender else { return }
            let relayed = relayedProbes.remove(at: index)
            var writer = PayloadWriter(limit: settings.maxPayload)
            writer.writeResponse(.ack, sequence: relayed.originalSequence)
            if relayed.isAddressKnown { updates.fill(&writer, limit: retransmitLimit) }
            send(writer, to: relayed.requester)
        }
    }

    /// Records that an indirect prober got no ack.
    mutating func receiveNack(sequence: UInt64) {
        guard let index = probes.firstIndex(where: { $0.sequence == sequence }) else { return }
        probes[index].nackCount = min(probes[index].indirectProberCount, probes[index].nackCount + 1)
    }

    /// Handles an indirect ping request from the member in slot `sender`.
    mutating func receivePingRequest(_ request: PingRequest, of sender: Int, from requester: PeerAddress) {
        guard relayedProbes.count < Self.maxRelayedProbes,
            let slot = table.slot(ofHash: request.target.nameHash), slot > 0,
            table.entries[slot].identity.epoch == request.target.epoch
        else { return }
        let wait = Duration.milliseconds(Int64(min(max(request.waitMilliseconds, 20), 4_000)))
        let sequence = nextSequence()
        relayedProbes.append(
            RelayedProbe(
                sequence: sequence,
                memberSlot: slot,
                originalSequence: request.sequence,
                requester: requester,
                isAddressKnown: table.entries[sender].hasAddress(requester),
                nackAt: time + wait * 0.6,
                deadline: time + wait
            )
        )
        sendPing(sequence: sequence, to: slot)
    }

    /// Sends nacks for overdue relayed probes and removes expired ones.
    mutating func expireRelayedProbes() {
        guard !relayedProbes.isEmpty else { return }
        for index in relayedProbes.indices where !relayedProbes[index].isNacked && relayedProbes[index].nackAt <= time {
            relayedProbes[index].isNacked = true
            var writer = PayloadWriter(limit: settings.maxPayload)
            writer.writeResponse(.nack, sequence: relayedProbes[index].originalSequence)
            send(writer, to: relayedProbes[index].requester)
        }
        let moment = time
        relayedProbes.removeAll { $0.deadline <= moment }
    }
}
