/// The state of connectivity checks between members.
struct ConnectivityState: Sendable {
    /// This node's own check of which members it reaches; kept after it has ended, so that others can fetch the result.
    var check: ConnectivityCheck?
    /// The cluster-wide survey that an operator started on this node, if any.
    var survey: ConnectivitySurvey?

    /// When the connectivity check or survey next needs the timer, or nil if neither is running.
    var dueAt: Duration? {
        guard let check = check?.nextStepAt else { return survey?.nextStepAt }
        return min(check, survey?.nextStepAt ?? check)
    }
}

/// Connectivity surveys, in which every member probes the others and the operator's node collects the results.
extension GossipMachine {
    /// Connectivity checks open no TCP connection while this many gossip requests are in flight, which reserves
    /// capacity for failure detection.
    private static let maxConnectivityExchanges = 10
    /// Members that were declared dead within this time may be alive but unreachable, so they are checked too.
    private static let recentlyDeadWindow = Duration.seconds(600)
    /// The maximum number of recently dead members to check.
    ///
    /// Each costs the other members several seconds.
    private static let maxRecentlyDead = 16

    /// Starts a connectivity survey.
    ///
    /// If one is already running, its result serves this request too.
    mutating func surveyConnectivity() {
        guard lifecycle == .running, nameConflict == nil, connectivity.survey == nil else { return }
        let lost = table.gone.filter { slot in
            slot > 0 && table.entries[slot].state == .dead
                && time - table.entries[slot].stateChangedAt < Self.recentlyDeadWindow
        }
        let latest = lost.sorted { table.entries[$0].stateChangedAt > table.entries[$1].stateChangedAt }.prefix(
            Self.maxRecentlyDead
        )
        let members = ([0] + table.live + latest).map { ConnectivityPeer(table.entries[$0]) }
        connectivity.survey = ConnectivitySurvey(random.next(), of: members, now: time)
    }

    mutating func advanceConnectivityChecks() {
        continueSurvey()
        continueCheck()
    }

    /// Responds to a connectivity request with the results so far.
    ///
    /// The first request starts the check.
    mutating func respondToConnectivityRequest(_ request: ConnectivityRequest) -> [UInt8] {
        var writer = PayloadWriter(limit: settings.maxTransferBytes)
        writer.connectivityResponse(startOrPollCheck(for: request))
        writer.member(localRecord)
        return writer.bytes
    }

    private mutating func startOrPollCheck(for request: ConnectivityRequest) -> ConnectivityResponse {
        if let check = connectivity.check, connectivity.check?.adoptSurvey(request.survey) == true {
            return check.response
        }
        let wanted = Set(request.names)
        let members = table.sortedSlots.filter { $0 > 0 && wanted.contains(table.entries[$0].nameHash) }
        let check = ConnectivityCheck(
            for: request.survey,
            of: members.map { ConnectivityPeer(table.entries[$0]) },
            now: time
        )
        connectivity.check = check
        return check.response
    }

    private mutating func continueSurvey() {
        guard var survey = connectivity.survey, survey.nextStepAt <= time else { return }
        while let index = survey.nextMemberToPoll(now: time) {
            let end = survey.members[index].peer
            if end.nameHash == localNameHash {
                survey.markPending(index)
                survey.receive(startOrPollCheck(for: survey.request), of: localNameHash, now: time)
                continue
            }
            guard exchanges.count < Self.maxConnectivityExchanges else { break }
            var writer = PayloadWriter(limit: settings.maxTransferBytes)
            writer.connectivityRequest(survey.request)
            writer.member(localRecord)
            guard sendTCPRequest(.surveyPoll(end.nameHash), to: end.address, request: writer.bytes) != nil else {
                break
            }
            survey.markPending(index)
        }
        let result = survey.endStep(now: time)
        connectivity.survey = result == nil ? survey : nil
        if let result { effects.append(.surveyCompleted(result)) }
    }

    private mutating func continueCheck() {
        guard var check = connectivity.check, let due = check.nextStepAt, due <= time else { return }
        for index in check.takeDuePings(now: time) {
            let sequence = nextSequence()
            check.paths[index].pingSequences.append(sequence)
            var writer = PayloadWriter(limit: settings.maxPayload)
            writer.ping(Ping(sequence: sequence, target: check.paths[index].peer.target))
            // Pad to the maximum size: a path that passes only small packets does not count as working.
            writer.pad(to: settings.maxPayload)
            send(writer, to: check.paths[index].peer.address)
        }
        while exchanges.count < Self.maxConnectivityExchanges, let index = check.nextTCPProbeIndex {
            let end = check.paths[index].peer
            var writer = PayloadWriter(limit: settings.maxTransferBytes)
            writer.writeTCPPing(end.target)
            if nameConflict == nil { writer.member(localRecord) }
            guard sendTCPRequest(.connectivityProbe(end.nameHash), to: end.address, request: writer.bytes) != nil else {
                break
            }
            check.paths[index].tcpProbeState = .open
        }
        check.scheduleNextStep(now: time)
        connectivity.check = check
    }
}
