/// The state of connectivity checks between members.
struct ConnectivityState: Sendable {
    /// This node's own check of which members it reaches; kept after it has ended, so that others can fetch the result.
    var check: ConnectivityCheck?
    /// The cluster-wide survey that an operator started on this node, if any.
    var survey: ConnectivitySurvey?

    /// When the next step is due; nil when there is nothing to do.
    var dueAt: Duration? {
        guard let check = check?.dueAt else { return survey?.dueAt }
        return min(check, survey?.dueAt ?? check)
    }
}

/// Connectivity surveys, in which every member probes the others and the operator's node collects the results.
extension GossipMachine {
    /// Connectivity checks open no exchange while this many are in progress, which reserves the rest for failure
    /// detection.
    private static let pathExchangesMax = 10
    /// Members that were declared dead within this time may be alive but unreachable, so they are checked too.
    private static let lostTime = Duration.seconds(600)
    /// The maximum number of recently dead members to check.
    ///
    /// Each costs the other members several seconds.
    private static let lostMax = 16

    /// Starts a connectivity survey.
    ///
    /// If one is already running, its result serves this request too.
    mutating func surveyPaths() {
        guard life == .running, taken == nil, paths.survey == nil else { return }
        let lost = table.gone.filter { slot in
            slot > 0 && table.entries[slot].state == .dead && time - table.entries[slot].since < Self.lostTime
        }
        let latest = lost.sorted { table.entries[$0].since > table.entries[$1].since }.prefix(Self.lostMax)
        let members = ([0] + table.living + latest).map { ConnectivityPeer(table.entries[$0]) }
        paths.survey = ConnectivitySurvey(random.next(), of: members, now: time)
    }

    mutating func continuePaths() {
        continueSurvey()
        continueCheck()
    }

    /// Responds to another member's path request with the results so far; the first request begins the check.
    mutating func answerPathRequest(_ request: ConnectivityRequest) -> [UInt8] {
        var writer = PayloadWriter(limit: settings.transferMax)
        writer.pathAnswer(findPaths(for: request))
        writer.member(ownRecord)
        return writer.bytes
    }

    private mutating func findPaths(for request: ConnectivityRequest) -> ConnectivityResponse {
        if let check = paths.check, paths.check?.answers(request.survey) == true { return check.answer }
        let wanted = Set(request.names)
        let members = table.sorted.filter { $0 > 0 && wanted.contains(table.entries[$0].nameHash) }
        let check = ConnectivityCheck(for: request.survey, of: members.map { ConnectivityPeer(table.entries[$0]) }, now: time)
        paths.check = check
        return check.answer
    }

    private mutating func continueSurvey() {
        guard var survey = paths.survey, survey.dueAt <= time else { return }
        while let index = survey.nextQuestion(now: time) {
            let end = survey.members[index].end
            if end.nameHash == ownHash {
                survey.ask(index)
                survey.receive(findPaths(for: survey.request), of: ownHash, now: time)
                continue
            }
            guard exchanges.count < Self.pathExchangesMax else { break }
            var writer = PayloadWriter(limit: settings.transferMax)
            writer.pathRequest(survey.request)
            writer.member(ownRecord)
            guard openExchange(.survey(end.nameHash), to: end.address, request: writer.bytes) != nil else {
                break
            }
            survey.ask(index)
        }
        let findings = survey.endTurn(now: time)
        paths.survey = findings == nil ? survey : nil
        if let findings { effects.append(.surveyed(findings)) }
    }

    private mutating func continueCheck() {
        guard var check = paths.check, let due = check.dueAt, due <= time else { return }
        for index in check.takePings(now: time) {
            let sequence = nextSequence()
            check.ways[index].pings.append(sequence)
            var writer = PayloadWriter(limit: settings.payloadMax)
            writer.ping(Ping(sequence: sequence, target: check.ways[index].end.target))
            // As long as the longest packet: a path that only passes short packets does not count as working.
            writer.pad(to: settings.payloadMax)
            send(writer, to: check.ways[index].end.address)
        }
        while exchanges.count < Self.pathExchangesMax, let index = check.nextStream {
            let end = check.ways[index].end
            var writer = PayloadWriter(limit: settings.transferMax)
            writer.streamPing(end.target)
            if taken == nil { writer.member(ownRecord) }
            guard openExchange(.path(end.nameHash), to: end.address, request: writer.bytes) != nil else { break }
            check.ways[index].stream = .open
        }
        check.endTurn(now: time)
        paths.check = check
    }
}
