/// A duration, or a time on a monotonic clock.
package typealias Microseconds = Int

/// The intervals and packet rates of the protocol that enforces cluster-wide connection limits.
package enum LimitTiming {
    static let heartbeatInterval: Microseconds = 100_000
    /// The time without a completed round trip after which a member or the connection limit coordinator counts as unreachable.
    ///
    /// Detection takes up to one more heartbeat interval, so a failure delays requests by less than a second.
    package static let unreachableTimeout: Microseconds = 800_000
    /// The round-trip time to the coordinator that always counts as fast enough for exact limits.
    static let fastRoundTrip: Microseconds = 5_000
    /// The mean wait for stalls that always counts as short enough for exact limits.
    static let harmlessStallWait: Microseconds = 2_500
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
