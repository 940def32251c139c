import Base

extension GossipStateMachine {
    /// The number of resend periods after which a peer's health report expires unless the peer has sent it again.
    private static let healthReportTTLInResendPeriods = 10

    /// For how many resend periods a health report received from its author takes precedence over copies that others forward.
    private static let resendPeriodsToPreferDirectHealthReports = 3

    /// The bytes of load entries that a node receives per second from all members together, at most.
    static let loadBytesPerSecond: Int = 1_200_000

    /// How long a health report stays valid without a refresh.
    var healthReportTTL: Duration { settings.unchangedReportResendPeriod * Self.healthReportTTLInResendPeriods }

    /// Updates and sends this node's load.
    mutating func setLocalLoad(_ report: LoadReport) {
        loadMessageBuilder.update(report)
        sendLoadReport()
    }

    /// Updates this node's health reports.
    ///
    /// They go out with the next load report, or immediately if none was sent recently.
    mutating func setLocalHealthReports(_ healthReports: [HealthReport]) {
        if healthReports.count > settings.maxHealthReports { log(.limitReached(.healthReports)) }
        loadMessageBuilder.update(healthReports, now: time, maxCount: settings.maxHealthReports)
        if time - (loadMessageBuilder.lastTickAt ?? .zero) > settings.unchangedReportResendPeriod { sendLoadReport() }
    }

    /// Returns the load messages for a new gossip interval.
    ///
    /// If the set of live members changed, all values are included so that new members get them.
    private mutating func nextLoadMessages(maxMessageBytes: Int, wantsRelay: Bool) -> [LoadReportMessage] {
        let isFullReport = memberListVersionAtLastFullLoadReport != memberTable.liveMembersVersion
        memberListVersionAtLastFullLoadReport = memberTable.liveMembersVersion
        return loadMessageBuilder.nextMessages(
            now: time,
            refreshPeriod: isFullReport ? .zero : settings.unchangedReportResendPeriod,
            maxMessageBytes: maxMessageBytes,
            wantsRelay: wantsRelay,
            bytesPerSecond: Self.loadBytesPerSecond / max(1, memberTable.liveMemberSlots.count)
        )
    }

    /// Sends this node's load and health reports to all members, directly or through relays.
    private mutating func sendLoadReport() {
        guard lifecycle == .running, nameConflict == nil else { return }
        if memberTable.liveMemberSlots.count + 1 > settings.maxFullMeshMembers {
            sendLoadThroughRelays()
        } else if !memberTable.liveMemberSlots.isEmpty {
            sendLoadReportToAll()
        }
        forwardRelayedLoadReports()
    }

    private mutating func sendLoadReportToAll() {
        let rebroadcastBytes = takeMessagesToRebroadcast()
        let parts = nextLoadMessages(
            maxMessageBytes: settings.maxUDPPayloadBytes - 1 - rebroadcastBytes.count,
            wantsRelay: false
        )
        let relays = loadRelayMemberSlotsDuringPartition(tick: loadMessageBuilder.sequence)
        for (index, message) in parts.enumerated() {
            var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
            if index == 0 { _ = writer.append(message: rebroadcastBytes) }
            let beginning = writer
            writer.writeLoadReport(message)
            for slot in memberTable.liveMemberSlots where !relays.contains(slot) {
                pendingEffects.append(.send(payload: writer.bytes, to: memberTable.entries[slot].address))
            }
            guard !relays.isEmpty else { continue }
            var (relayWriter, relayed) = (beginning, message)
            relayed.wantsRelay = true
            relayWriter.writeLoadReport(relayed)
            for slot in relays {
                pendingEffects.append(.send(payload: relayWriter.bytes, to: memberTable.entries[slot].address))
            }
        }
    }

    private mutating func sendLoadThroughRelays() {
        relayPlan.update(memberTable)
        let envelope = localIdentity.name.utf8.count + 24
        let parts = nextLoadMessages(maxMessageBytes: settings.maxUDPPayloadBytes - envelope, wantsRelay: true)
        let relays = relayPlan.relayMemberSlots(tick: loadMessageBuilder.sequence)
        for message in parts {
            var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
            writer.writeLoadReport(message)
            for slot in relays {
                if slot == 0 {
                    queueLoadReportForRelay(writer.bytes)
                } else {
                    send(writer, to: memberTable.entries[slot].address)
                }
            }
        }
    }

    private mutating func queueLoadReportForRelay(_ payload: [UInt8]) {
        guard var reader = PayloadReader(payload), reader.nextMessageKind() != nil else { return }
        _ = relayBatch.addReport(reader.currentMessageBody, from: localIdentity)
    }

    /// Relays other members' queued load reports: to this node's group of members in a large cluster, otherwise to all members.
    private mutating func forwardRelayedLoadReports() {
        let payloads = relayBatch.takePayloads(maxPayloadBytes: settings.maxUDPPayloadBytes)
        guard !payloads.isEmpty else { return }
        relayPlan.update(memberTable)
        let receivers =
            memberTable.liveMemberSlots.count + 1 > settings.maxFullMeshMembers
            ? relayPlan.recipientMemberSlots : memberTable.liveMemberSlots
        for payload in payloads {
            for slot in receivers {
                pendingEffects.append(.send(payload: payload, to: memberTable.entries[slot].address))
            }
        }
    }

    /// Returns recently broadcast messages to resend, limited to half a packet.
    private mutating func takeMessagesToRebroadcast() -> [UInt8] {
        guard !rebroadcasts.isEmpty else { return [] }
        var bytes: [UInt8] = []
        for message in rebroadcasts where bytes.count + message.count <= settings.maxUDPPayloadBytes / 2 {
            bytes += message
        }
        rebroadcasts = []
        return bytes
    }

    /// Handles a load message from a live member.
    mutating func receive(_ message: LoadReportMessage, fromMemberAt slot: Int) {
        var message = message
        if let last = memberTable.entries[slot].lastLoadSequence, message.sequence < last { return }
        if memberTable.entries[slot].lastLoadSequence != message.sequence {
            memberTable.entries[slot].seenRateLimitReportHashes = []
        }
        memberTable.entries[slot].lastLoadSequence = message.sequence
        setProtocolVersion(message.protocolNumber, ofMemberAt: slot)
        guard !memberTable.entries[slot].isOutdated else { return }
        if !message.report.rateLimitUsage.isEmpty {
            let hash = message.report.rateLimitUsage.reduce(UInt64(0)) {
                HashMixer.combine(HashMixer.combine($0, $1.key.rawValue), $1.refillMicroseconds)
            }
            if memberTable.entries[slot].seenRateLimitReportHashes.contains(hash) {
                message.report.rateLimitUsage = []
            } else {
                memberTable.entries[slot].seenRateLimitReportHashes.append(hash)
            }
        }
        memberTable.entries[slot].countExpiry.update(&message)
        let identity = memberTable.entries[slot].identity
        pendingEffects.append(.load(from: identity, message.report))
        guard !message.healthReports.isEmpty else { return }
        _ = memberTable.entries[slot].healthReports.merge(
            message.healthReports,
            now: time,
            maxCount: settings.maxHealthReports,
            preferringDirectFor: nil
        )
        pendingEffects.append(.healthReports(from: identity, message.healthReports))
    }

    /// Makes the counts of a ``DataPlanePeerMessage`` expire like those of a load message.
    package mutating func trackCounts(_ counts: [LoadReport.BackendCount], from member: MemberIdentity) {
        guard let slot = memberTable.slot(ofMemberNamed: member.name) else { return }
        memberTable.entries[slot].countExpiry.track(counts)
    }

    /// Handles health reports that another member forwarded.
    mutating func receive(_ healthReports: [HealthReport], reportedBy reporter: MemberIdentity) {
        guard let slot = memberTable.slot(ofMemberNamed: reporter.name), slot > 0, memberTable.entries[slot].isLive,
            memberTable.entries[slot].identity == reporter, !memberTable.entries[slot].isOutdated
        else { return }
        let newer = memberTable.entries[slot].healthReports.merge(
            healthReports,
            now: time,
            maxCount: settings.maxHealthReports,
            preferringDirectFor: settings.unchangedReportResendPeriod * Self.resendPeriodsToPreferDirectHealthReports
        )
        if !newer.isEmpty { pendingEffects.append(.healthReports(from: reporter, newer)) }
    }
}
