/// Finds members that seem to have a fault of their own: most backends that are up for this node are down for them.
///
/// Examples are a new host without a route to the backends, and a configuration with a wrong port for checks. Backends that are
/// down for this node too do not count against a member, so in a general outage no member counts as faulty.
package struct FaultyMembers: Sendable {
    /// The fewest backends that must be down for a member: a single one does not show a fault of the member.
    private static let leastDown = 2

    private struct Count {
        var up = 0
        var down = 0
    }

    private var counts: [String: Count] = [:]

    package init() {}

    /// Counts the members' opinions on one backend.
    package mutating func count(_ verdict: ClusterVerdict) {
        guard verdict.state == .up else { return }
        for record in verdict.records where record.member != verdict.own {
            if record.finding.isUp {
                counts[record.member, default: Count()].up += 1
            } else {
                counts[record.member, default: Count()].down += 1
            }
        }
    }

    /// The names of the members that seem to have a fault.
    package var names: Set<String> {
        Set(counts.filter { $0.value.down >= Self.leastDown && $0.value.down > $0.value.up }.keys)
    }
}
