import Balancing
package import Gossip

/// What a node knows about the members apart from their claims.
package final class LimitContext {
    /// Returns a member's reported use of the limit with this key, or nil if there is no current report.
    package var reportedUsage: (_ limitKey: UInt64, MemberIdentity) -> ReportedUsage? = { _, _ in nil }
    /// Whether all members can keep using grants while one has a slow link.
    package var isolatesSlowMembers: Bool = true
    /// Whether all members understand queue priorities.
    ///
    /// Otherwise a member claims slots as if it had no priorities, and gives the slots that it gets to its highest one.
    package var sharesPriorities: Bool = true
    var unreachableMembers: [MemberIdentity] = []

    /// Whether a member should claim a slot for a request of one ``QueueRank`` rather than for the other.
    package func precedes(_ rank: Microseconds, _ other: Microseconds) -> Bool {
        sharesPriorities ? rank < other : QueueRank.position(of: rank) < QueueRank.position(of: other)
    }
}
