/// Detects members that report most backends down which this node sees as up.
///
/// Typical causes are a new host without a route to the backends, or a wrong health check port. Backends that are also
/// down for this node are ignored, so a general outage marks no member as faulty.
package struct FaultyMemberDetector: Sendable {
    /// The minimum number of healthy backends that a member must report as down to be considered faulty itself.
    private static let minDownReportsToSuspectMember = 2

    private struct ReportCounts {
        var up = 0
        var down = 0
    }

    private var reportCountsByMember: [String: ReportCounts] = [:]

    package init() {}

    /// Counts the members' health reports on one backend.
    package mutating func countReports(_ health: BackendHealthConsensus) {
        guard health.state == .up else { return }
        for record in health.storedReports where record.member != health.nodeName {
            if record.result.isUp {
                reportCountsByMember[record.member, default: ReportCounts()].up += 1
            } else {
                reportCountsByMember[record.member, default: ReportCounts()].down += 1
            }
        }
    }

    /// The names of the members that appear to be faulty.
    package var faultyMembers: Set<String> {
        Set(
            reportCountsByMember.filter {
                $0.value.down >= Self.minDownReportsToSuspectMember && $0.value.down > $0.value.up
            }
            .keys
        )
    }
}
