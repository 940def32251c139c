/// The state of connectivity checks between members.
struct ConnectivityCheckState: Sendable {
    /// This node's own check of which members it reaches; kept after it has ended, so that others can fetch the result.
    var localCheck: ConnectivityCheck?
    /// The cluster-wide survey that an operator started on this node, if any.
    var clusterWideSurvey: ClusterWideConnectivitySurvey?

    /// When the connectivity check or survey next needs the timer, or nil if neither is running.
    var nextTimerDeadline: Duration? {
        guard let check = localCheck?.nextStepAt else { return clusterWideSurvey?.nextStepAt }
        return min(check, clusterWideSurvey?.nextStepAt ?? check)
    }
}

/// Connectivity surveys, in which every member probes the others and the operator's node collects the results.
extension GossipStateMachine {
    /// Connectivity checks open no TCP connection while this many gossip requests are in flight, which reserves
    /// capacity for failure detection.
    private static let maxTCPRequestsForConnectivityChecks = 10
    /// Members that were declared dead within this time may be alive but unreachable, so they are checked too.
    private static let deadMemberConnectivityCheckPeriod = Duration.seconds(600)
    /// The maximum number of recently dead members that a connectivity survey includes.
    ///
    /// The other members may wait several seconds for their probes of each one to time out.
    private static let maxRecentlyDeadMembers = 16

    /// Starts a connectivity survey.
    ///
    /// If one is already running, its result serves this request too.
    mutating func surveyConnectivity() {
        guard lifecycle == .running, nameConflict == nil, connectivity.clusterWideSurvey == nil else { return }
        let lost = memberTable.deadOrLeftSlots.filter { slot in
            slot > 0 && memberTable.entries[slot].state == .dead
                && time - memberTable.entries[slot].stateChangedAt < Self.deadMemberConnectivityCheckPeriod
        }
        let latest = lost.sorted { memberTable.entries[$0].stateChangedAt > memberTable.entries[$1].stateChangedAt }
            .prefix(
                Self.maxRecentlyDeadMembers
            )
        let members = ([0] + memberTable.liveMemberSlots + latest).map {
            ConnectivityCheckTarget(memberTable.entries[$0])
        }
        connectivity.clusterWideSurvey = ClusterWideConnectivitySurvey(random.next(), of: members, now: time)
    }

    mutating func advanceConnectivityChecks() {
        advanceConnectivitySurvey()
        sendDueConnectivityProbes()
    }

    /// Responds to a connectivity request with the results so far.
    ///
    /// The first request starts the check.
    mutating func respondToConnectivityRequest(_ request: ConnectivityRequest) -> [UInt8] {
        var writer = PayloadWriter(maxBytes: settings.maxTCPPayloadBytes)
        writer.writeConnectivityResponse(startOrPollConnectivityCheck(for: request))
        writer.writeMember(localRecord)
        return writer.bytes
    }

    private mutating func startOrPollConnectivityCheck(for request: ConnectivityRequest) -> ConnectivityResponse {
        if let check = connectivity.localCheck,
            connectivity.localCheck?.tryShareResults(withSurvey: request.surveyID) == true
        {
            return check.response
        }
        let wanted = Set(request.memberNameHashes)
        let members = memberTable.slotsSortedByMemberName.filter {
            $0 > 0 && wanted.contains(memberTable.entries[$0].nameHash)
        }
        let check = ConnectivityCheck(
            for: request.surveyID,
            of: members.map { ConnectivityCheckTarget(memberTable.entries[$0]) },
            now: time
        )
        connectivity.localCheck = check
        return check.response
    }

    private mutating func advanceConnectivitySurvey() {
        guard var survey = connectivity.clusterWideSurvey, survey.nextStepAt <= time else { return }
        while let index = survey.nextMemberToPoll(now: time) {
            let end = survey.members[index].peer
            if end.nameHash == localNameHash {
                survey.markPollInFlight(memberIndex: index)
                survey.receive(
                    startOrPollConnectivityCheck(for: survey.request),
                    senderNameHash: localNameHash,
                    now: time
                )
                continue
            }
            guard pendingTCPRequests.count < Self.maxTCPRequestsForConnectivityChecks else { break }
            var writer = PayloadWriter(maxBytes: settings.maxTCPPayloadBytes)
            writer.writeConnectivityRequest(survey.request)
            writer.writeMember(localRecord)
            guard sendTCPRequest(.surveyPoll(end.nameHash), to: end.address, request: writer.bytes) != nil else {
                break
            }
            survey.markPollInFlight(memberIndex: index)
        }
        let result = survey.rescheduleOrFinish(now: time)
        connectivity.clusterWideSurvey = result == nil ? survey : nil
        if let result { pendingEffects.append(.surveyCompleted(result)) }
    }

    private mutating func sendDueConnectivityProbes() {
        guard var check = connectivity.localCheck, let due = check.nextStepAt, due <= time else { return }
        for index in check.takePathIndicesToPing(now: time) {
            let sequence = nextPingSequence()
            check.paths[index].pingSequences.append(sequence)
            var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
            writer.writePing(Ping(sequence: sequence, target: check.paths[index].peer.target))
            // Pad to the maximum size: a path that passes only small packets does not count as working.
            writer.pad(to: settings.maxUDPPayloadBytes)
            send(writer, to: check.paths[index].peer.address)
        }
        while pendingTCPRequests.count < Self.maxTCPRequestsForConnectivityChecks, let index = check.nextTCPProbeIndex {
            let end = check.paths[index].peer
            var writer = PayloadWriter(maxBytes: settings.maxTCPPayloadBytes)
            writer.writeTCPPing(end.target)
            if nameConflict == nil { writer.writeMember(localRecord) }
            guard sendTCPRequest(.connectivityProbe(end.nameHash), to: end.address, request: writer.bytes) != nil else {
                break
            }
            check.paths[index].tcpProbeState = .open
        }
        check.scheduleNextStep(now: time)
        connectivity.localCheck = check
    }
}
