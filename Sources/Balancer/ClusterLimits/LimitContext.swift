import Balancing
package import Gossip

/// What a node knows about the members apart from their claims.
package final class LimitContext {
    /// Returns a member's reported use of the limit with this key, or nil if there is no current report.
    package var reportedUsage: (_ limitKey: UInt64, MemberIdentity) -> ReportedUsage? = { _, _ in nil }
    var unreachableMembers: [MemberIdentity] = []
}
