/// A duration, or a time on a monotonic clock.
package typealias Microseconds = Int

/// The intervals and packet rates of the protocol that enforces cluster-wide connection limits.
package enum LimitTiming {
    static let heartbeatInterval: Microseconds = 100_000
    /// The time without a completed round trip after which a member or the connection limit coordinator counts as unreachable.
    ///
    /// Detection takes up to one more heartbeat interval, so a failure delays requests by less than a second.
    package static let unreachableTimeout: Microseconds = 800_000
    /// The delay of a link up to which a member never counts as distant.
    static let fastRoundTrip: Microseconds = 5_000
    /// A member's share follows its highest demand in the current and the previous period of this length.
    static let demandPeriod: Microseconds = 1_000_000
    /// The arrival time with which a claim yields to all other waiters.
    static let lastInLine: Microseconds = 1 << 51
    /// How long an acknowledgment is delayed so that it can be piggybacked on another packet.
    static let acknowledgmentDelay: Microseconds = 2_000
    /// The maximum cluster size for exact connection limits, beyond which heartbeats would use much of the allowed
    /// packet rate.
    package static let maxMembers: Int = 128

    /// Returns the mean interval to keep between packets from the connection limit coordinator to one member, or back.
    ///
    /// It allows at most 1,000 packets per second for each member, and 8,000 for all members together.
    static func packetInterval(memberCount: Int) -> Microseconds { max(1_000, (memberCount - 1) * 125) }
}
