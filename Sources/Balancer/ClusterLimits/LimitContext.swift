package import Gossip

/// What the coordinator knows about the members apart from their claims.
package final class LimitContext {
    /// Returns a member's reported use of the limit with this key, or nil if there is no current report.
    package var reportedUsage: (_ limitKey: UInt64, MemberIdentity) -> ReportedUsage? = { _, _ in nil }
    /// Whether all members can keep using grants while one has a slow link.
    package var isolatesSlowMembers: Bool = true
    var unreachableMembers: [MemberIdentity] = []
}
