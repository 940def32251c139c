/// The reason why a pool's `max_connections` limits are approximate.
package enum InexactConnectionLimitReason: String, Sendable, CaseIterable {
    case tooManyMembers = "too_many_members"
    case coordinatorUnreachable = "coordinator_unreachable"
    /// An unreachable member's connection slots went to the other members, although it may still have requests in flight.
    case memberUnreachable = "member_unreachable"
    /// The coordinator runs 0.7.0, which grants no slots to distant members.
    case slowLink = "slow_link"
}
