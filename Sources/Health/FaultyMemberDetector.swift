/// Detects members that report most backends down which this node sees as up.
///
/// Typical causes are a new host without a route to the backends, or a wrong health check port. Backends that are also
/// down for this node are ignored, so a general outage marks no member as faulty.
package struct FaultyMemberDetector: Sendable {
    /// The minimum number of backends that a member must report down.
    ///
    /// One alone does not implicate the member.
    private static let minDownCount = 2

    private struct Count {
        var up = 0
        var down = 0
    }

    private var counts: [String: Count] = [:]

    package init() {}

    /// Counts the members' health reports on one backend.
    package mutating func countReports(_ health: ClusterHealthState) {
        guard health.state == .up else { return }
        for record in health.records where record.member != health.nodeName {
            if record.result.isUp {
                counts[record.member, default: Count()].up += 1
            } else {
                counts[record.member, default: Count()].down += 1
            }
        }
    }

    /// The names of the members that appear to be faulty.
    package var faultyMembers: Set<String> {
        Set(counts.filter { $0.value.down >= Self.minDownCount && $0.value.down > $0.value.up }.keys)
    }
}
