extension GossipMachine {
    private static let probesMax = 16
    private static let silentProbesMax = 3
    private static let relayedMax = 64
    /// For how long after its last load report a silent member is probed ahead of the rotation.
    private static let silenceMax = Duration.seconds(5)

    /// The current ack timeout, scaled by the local health multiplier.
    private mutating func probeTimeout() -> Duration { roundTrips.timeout() * localHealth.multiplier }

    /// Probes the next member in the rotation that was silent for a probe period, plus members whose load reports
    /// stopped.
    mutating func probeNext() {
        timers.probe = time + settings.probePeriod * localHealth.multiplier
        let fresh = time - settings.probePeriod
        let probed = probes.map(\.slot)
        let slot = order.next(in: table, using: &random) { entry in
            // Only UDP packets count: a response over TCP does not show that UDP works.
            !entry.isHeardByPacket(since: fresh) || entry.isTCPOnly
        }
        if let slot {
            if !probed.contains(slot) { startProbe(slot) }
        } else if !table.live.isEmpty {
            localHealth.succeed()
            // This node hears all members, so it is healthy and need not prolong its probe period.
            timers.probe = time + settings.probePeriod
        }
        var started = 0
        for slot in table.live where started < Self.silentProbesMax {
            guard let lastLoad = table.entries[slot].lastLoad, time - lastLoad < Self.silenceMax,
                !table.entries[slot].isHeardByPacket(since: fresh), !probes.contains(where: { $0.slot == slot })
            else { continue }
            startProbe(slot)
            started += 1
        }
    }

    mutating func startProbe(_ slot: Int) {
        guard probes.count < Self.probesMax, !probes.contains(where: { $0.slot == slot }) else { return }
        let entry = table.entries[slot]
        let probe = Probe(
            slot: slot,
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
        var writer = PayloadWriter(limit: settings.payloadMax)
        writer.ping(Ping(sequence: sequence, target: entry.target))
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
            let entry = table.entries[probe.slot]
            if probe.stage == .direct, !entry.isHeardByPacket(since: probe.sentAt) { tryOtherAddresses(of: probe.slot) }
            if !entry.isLive || entry.identity.epoch != probe.epoch {
                probes.remove(at: index)
            } else if entry.isHeardByPacket(since: probe.sentAt) {
                probes.remove(at: index)
                localHealth.succeed()
            } else if probe.stage == .direct, !entry.isTCPOnly, startIndirectProbe(index) {
                index += 1
            } else if probe.stage != .stream, openStreamProbe(index) {
                index += 1
            } else {
                probes.remove(at: index)
                if entry.isHeard(since: probe.sentAt) { localHealth.succeed() } else { fail(probe) }
            }
        }
    }

    /// Asks other members to ping on this node's behalf.
    ///
    /// Returns false if none is available.
    private mutating func startIndirectProbe(_ index: Int) -> Bool {
        let helpers = helpers(except: probes[index].slot)
        guard !helpers.isEmpty else { return false }
        let wait = probeTimeout() * 2
        probes[index].stage = .indirect
        probes[index].deadline = time + wait
        probes[index].helpers = helpers.count
        let request = PingRequest(
            sequence: probes[index].sequence,
            target: table.entries[probes[index].slot].target,
            waitMilliseconds: wait.wholeMilliseconds
        )
        for slot in helpers {
            var writer = PayloadWriter(limit: settings.payloadMax)
            writer.pingRequest(request)
            piggybackUpdates(&writer, to: slot)
            send(writer, to: table.entries[slot].address)
        }
        return true
    }

    private mutating func openStreamProbe(_ index: Int) -> Bool {
        let slot = probes[index].slot
        let entry = table.entries[slot]
        let purpose = PendingExchanges.Purpose.probe(slot: slot, epoch: entry.identity.epoch)
        guard let id = openStreamProbe(purpose, of: entry.record(now: time), target: entry.target, at: entry.address)
        else { return false }
        probes[index].stage = .stream
        probes[index].exchange = id
        // If only TCP reaches the member, there is no other way to probe it, so the exchange gets its whole timeout.
        let wait = entry.isTCPOnly ? settings.exchangeTimeout : max(probeTimeout() * 2, .milliseconds(250))
        probes[index].deadline = time + wait
        return true
    }

    /// Probes a member over TCP, by default at the address in its record.
    ///
    /// - Returns: The exchange ID, or nil if too many exchanges are in progress.
    mutating func openStreamProbe(
        _ purpose: PendingExchanges.Purpose,
        of record: MemberRecord,
        target: Ping.Target,
        at address: PeerAddress? = nil
    ) -> UInt64? {
        var writer = PayloadWriter(limit: settings.transferMax)
        writer.streamPing(target)
        if record.state != .alive { writer.member(record) }
        if nameConflict == nil { writer.member(localRecord) }
        return openExchange(purpose, to: address ?? record.address, request: writer.bytes)
    }

    /// Suspects a member after the direct, indirect and TCP probes all failed.
    private mutating func fail(_ probe: Probe) {
        localHealth.fail(probe.helpers > 0 ? probe.helpers - probe.nacks : 1)
        let incarnation = table.entries[probe.slot].incarnation
        accuse(probe.slot, incarnation: incarnation, accuser: localHash)
    }

    /// Handles the end of a TCP probe.
    ///
    /// `isAlive` is true if the expected member responded.
    mutating func endStreamProbe(_ id: UInt64, slot: Int, isAlive: Bool) {
        let index = probes.firstIndex { $0.exchange == id }
        if isAlive {
            // A node whose name is taken gets no indirect probes from others, so it cannot tell packet loss from a blocked path.
            if !table.entries[slot].isTCPOnly, nameConflict == nil {
                table.entries[slot].isTCPOnly = true
                isViewStale = true
                log(.tcpOnly(table.entries[slot].identity))
            }
            if let index { probes.remove(at: index) }
            localHealth.succeed()
        } else if let index {
            // The stage counts as timed out in the next step.
            probes[index].deadline = time
        }
    }

    /// Handles an ack from the member in slot `sender`, for a direct, indirect or relayed probe.
    mutating func receiveAck(sequence: UInt64, from sender: Int) {
        if handleLinkAck(sequence, of: sender) { return }
        if let index = probes.firstIndex(where: { $0.sequence == sequence }) {
            let probe = probes[index]
            guard table.entries[probe.slot].identity.epoch == probe.epoch else { return }
            if sender == probe.slot {
                roundTrips.record(time - probe.sentAt)
                if table.entries[sender].isTCPOnly {
                    table.entries[sender].isTCPOnly = false
                    isViewStale = true
                }
            } else if probe.helpers == 0 {
                return
            }
            probes.remove(at: index)
            table.entries[probe.slot].lastHeard = time
            localHealth.succeed()
        } else if let index = relayedProbes.firstIndex(where: { $0.sequence == sequence }) {
            guard relayedProbes[index].slot == sender else { return }
            let relayed = relayedProbes.remove(at: index)
            var writer = PayloadWriter(limit: settings.payloadMax)
            writer.response(.ack, sequence: relayed.originalSequence)
            if relayed.isAddressKnown { updates.fill(&writer, limit: retransmitLimit) }
            send(writer, to: relayed.requester)
        }
    }

    /// Records that an indirect prober got no ack.
    mutating func receiveNack(sequence: UInt64) {
        guard let index = probes.firstIndex(where: { $0.sequence == sequence }) else { return }
        probes[index].nacks = min(probes[index].helpers, probes[index].nacks + 1)
    }

    /// Handles an indirect ping request from the member in slot `sender`.
    mutating func receivePingRequest(_ request: PingRequest, of sender: Int, from requester: PeerAddress) {
        guard relayedProbes.count < Self.relayedMax,
            let slot = table.slot(ofHash: request.target.nameHash), slot > 0,
            table.entries[slot].identity.epoch == request.target.epoch
        else { return }
        let wait = Duration.milliseconds(Int64(min(max(request.waitMilliseconds, 20), 4_000)))
        let sequence = nextSequence()
        relayedProbes.append(
            RelayedProbe(
                sequence: sequence,
                slot: slot,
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
            var writer = PayloadWriter(limit: settings.payloadMax)
            writer.response(.nack, sequence: relayedProbes[index].originalSequence)
            send(writer, to: relayedProbes[index].requester)
        }
        let moment = time
        relayedProbes.removeAll { $0.deadline <= moment }
    }
}
