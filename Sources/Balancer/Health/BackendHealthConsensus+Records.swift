import Base

/// The members' health reports, this node's included.
extension BackendHealthConsensus {
    /// The maximum number of health reports stored per backend, several times the number of members assigned to check
    /// it.
    static let maxStoredReports = 16

    /// A member's latest health report, with times of this node's clock.
    struct StoredReport: Sendable, Equatable {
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
        var isFromAssignedChecker = false
        /// Whether a local check has contradicted the report.
        var isContradictedLocally = false
        /// Since when a peer has seen the backend drain itself.
        @Boxed var drainingSince: Duration?
    }

    func indexOfReport(fromMember member: String) -> Int? {
        storedReports.firstIndex { $0.member == member }
    }

    /// The result of this node's own checks; nil while there is no recent one.
    var localCheckResult: HealthConsensusRule.CheckResult? {
        storedReports.first { $0.member == nodeName }?.result
    }

    /// The other members' health reports, excluding those that a local check has contradicted.
    var peerReports: [StoredReport] {
        storedReports.keeping { !$0.isContradictedLocally && $0.member != nodeName }
    }

    /// Returns the health reports that decide the backend's state: those from the members assigned to check it or, if
    /// there are none, all reports.
    static func reportsThatDecideState(among reports: [StoredReport]) -> [StoredReport] {
        let checkers = reports.keeping { $0.isFromAssignedChecker }
        return checkers.isEmpty ? reports : checkers
    }

    /// Returns the number of members that decide the state: the senders of `votes`, and this node if it is a checker.
    func checkerCount(with votes: [StoredReport]) -> Int {
        votes.count + (healthCheckingMemberNames.contains(nodeName) ? 1 : 0)
    }

    /// Stores a health report.
    ///
    /// If the list is full, evicts the oldest report from a member that is not assigned to check the backend, and
    /// returns false if there is none.
    mutating func storeIfNotFull(_ report: StoredReport) -> Bool {
        if let index = indexOfReport(fromMember: report.member) {
            storedReports[index] = report
            return true
        }
        if storedReports.count >= Self.maxStoredReports, report.member != nodeName {
            let others = storedReports.indices.filter {
                storedReports[$0].member != nodeName && !storedReports[$0].isFromAssignedChecker
            }
            guard let stalest = others.min(by: { storedReports[$0].checkedAt < storedReports[$1].checkedAt }) else {
                return false
            }
            storedReports.remove(at: stalest)
        }
        storedReports.append(report)
        return true
    }

    /// Selects the members whose health checks of this backend this node relies on.
    mutating func chooseHealthCheckingMembers() {
        let refuted = Set(storedReports.lazy.filter(\.isContradictedLocally).map(\.member))
        let able = membersEligibleToHealthCheck.filter {
            $0 == nodeName || !faultyMembers.contains($0) && !refuted.contains($0)
        }
        healthCheckingMemberNames = Array(able.prefix(HealthCheckerAssignment.checkersPerBackend))
        for index in storedReports.indices {
            storedReports[index].isFromAssignedChecker = healthCheckingMemberNames.contains(storedReports[index].member)
        }
    }

    /// Marks the health reports that this node's own checks contradict.
    mutating func markContradictedReports(by localCheckResult: HealthConsensusRule.CheckResult) {
        guard localCheckResult.lastCheckMatchesState else { return }
        var isChanged = false
        for index in storedReports.indices
        where storedReports[index].member != nodeName && storedReports[index].result.lastCheckMatchesState {
            let isContradictedLocally = storedReports[index].result != localCheckResult
            isChanged = isChanged || isContradictedLocally != storedReports[index].isContradictedLocally
            storedReports[index].isContradictedLocally = isContradictedLocally
        }
        if isChanged { chooseHealthCheckingMembers() }
    }
}

extension [BackendHealthConsensus.StoredReport] {
    /// Filters without copying if all reports pass, as they do for nearly every report that a member repeats.
    func keeping(_ isKept: (Element) -> Bool) -> Self { allSatisfy(isKept) ? self : filter(isKept) }
}
