/// The members' health reports, this node's included.
extension ClusterHealthState {
    /// The maximum number of stored reports, several times the number of checkers.
    static let maxRecords = 16

    /// A member's latest health report, with times of this node's clock.
    struct Record: Sendable, Equatable {
        var member: String
        var result: HealthConsensusRule.CheckResult
        var streak: Int
        var checkedAt: Duration
        var upSince: Duration?
        /// When this node first found the backend already up, without observing a down-to-up transition.
        ///
        /// Nil in peers' records.
        var firstSeenUpAt: Duration?
        /// Whether the reporting member is one of those assigned to health-check this backend and trusted by this node.
        var isChecker = false
        /// Whether a local check has contradicted the report.
        var isContradictedLocally = false
    }

    func index(of member: String) -> Int? {
        records.firstIndex { $0.member == member }
    }

    /// The result of this node's own checks; nil while there is no recent one.
    var localResult: HealthConsensusRule.CheckResult? {
        records.first { $0.member == nodeName }?.result
    }

    /// The other members' health reports that were not contradicted.
    var peerReports: [Record] {
        records.filter { !$0.isContradictedLocally && $0.member != nodeName }
    }

    /// The records that count as votes: the checkers' records, or all records if there are none.
    static func votingRecords(_ records: [Record]) -> [Record] {
        let checkers = records.filter(\.isChecker)
        return checkers.isEmpty ? records : checkers
    }

    /// Stores a report, evicting the oldest non-checker's report if full.
    ///
    /// Returns false if none can be evicted.
    mutating func store(_ record: Record) -> Bool {
        if let index = index(of: record.member) {
            records[index] = record
            return true
        }
        if records.count >= Self.maxRecords, record.member != nodeName {
            let others = records.indices.filter { records[$0].member != nodeName && !records[$0].isChecker }
            guard let stalest = others.min(by: { records[$0].checkedAt < records[$1].checkedAt }) else { return false }
            records.remove(at: stalest)
        }
        records.append(record)
        return true
    }

    /// Selects the members whose health checks of this backend this node relies on.
    mutating func chooseCheckers() {
        let refuted = Set(records.lazy.filter(\.isContradictedLocally).map(\.member))
        let able = checkerCandidates.filter { $0 == nodeName || !faultyMembers.contains($0) && !refuted.contains($0) }
        checkers = Array(able.prefix(CheckerAssignment.checkerCount))
        for index in records.indices { records[index].isChecker = checkers.contains(records[index].member) }
    }

    /// Marks the health reports that this node's own checks contradict.
    mutating func markContradictedReports(by localResult: HealthConsensusRule.CheckResult) {
        guard localResult.lastCheckMatchesState else { return }
        var isChanged = false
        for index in records.indices
        where records[index].member != nodeName && records[index].result.lastCheckMatchesState {
            let isContradictedLocally = records[index].result != localResult
            isChanged = isChanged || isContradictedLocally != records[index].isContradictedLocally
            records[index].isContradictedLocally = isContradictedLocally
        }
        if isChanged { chooseCheckers() }
    }
}
