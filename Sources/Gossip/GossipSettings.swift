/// Gossip intervals, timeouts and limits.
///
/// The simulations use the defaults.
package struct GossipSettings: Sendable, Equatable {
    /// The interval between probes, which visit the members round-robin.
    package var probePeriod = Duration.milliseconds(500)
    /// The bounds of the probe timeout, which is three times the 99th percentile RTT.
    package var probeTimeout: ClosedRange<Duration> = .milliseconds(50) ... .milliseconds(200)
    /// The number of members that are asked to ping an unresponsive member on this node's behalf.
    package var indirectProbes = 3
    /// The bounds of the suspicion timeout, which starts at the maximum and shrinks with each confirmation.
    package var suspicionTimeout: ClosedRange<Duration> = .milliseconds(1_500) ... .seconds(6)
    /// The number of independent accusations at which the suspicion timeout reaches its minimum.
    package var suspicionConfirmations = 3
    /// The worst local health multiplier (Lifeguard): 1 is healthy.
    package var maxLocalHealthMultiplier = 8
    /// The interval between dedicated update packets, as opposed to updates piggybacked on probes.
    package var updateInterval = Duration.milliseconds(100)
    /// The number of members that receive each round of updates.
    package var updateFanout = 3
    /// Each update is sent `retransmitFactor * ceil(log10(members + 1))` times.
    package var retransmitFactor = 4
    /// The interval between digest comparisons with a random member.
    package var digestInterval = Duration.seconds(1)
    /// The interval between attempts to reach a dead member or a seed.
    ///
    /// They are retried round-robin indefinitely.
    package var reconnectInterval = Duration.milliseconds(1_500)
    /// How long an isolated node waits to be contacted.
    ///
    /// Members that know it as a seed, or from before its restart, try its address every ``reconnectInterval``.
    package var discoveryTimeout = Duration.seconds(5)
    /// How long dead members are remembered.
    package var deadRetention = Duration.seconds(24 * 3_600)
    /// The timeout of a state transfer or TCP probe, including the connect.
    package var exchangeTimeout = Duration.seconds(2)
    /// The maximum UDP payload size: 1,200 bytes minus the sealing overhead.
    package var maxPayload = 1_100
    /// The maximum TCP payload size in bytes.
    package var maxTransferBytes = 4 << 20
    /// The maximum number of known members.
    ///
    /// Further members are rejected and logged.
    package var maxMembers = 1_024
    /// The maximum number of overrides of each kind, including tombstones.
    package var maxOverrides = 16_384
    /// The maximum length in bytes of a pool or backend name in an override, set by the wire format.
    package var maxNameLength = PayloadFormat.maxNameLength
    /// The maximum number of health reports stored per member.
    package var maxHealthReports = 16_384
    /// The most live members for which load is sent in a full mesh.
    ///
    /// Larger clusters use a ``RelayPlan``.
    package var maxFullMeshMembers = 64
    /// The period within which every backend's load and health report is resent, even if unchanged.
    package var refreshPeriod = Duration.seconds(1)
    /// The interval between link checks.
    ///
    /// A member is rechecked after twice this time at the earliest.
    package var linkCheckInterval = Duration.seconds(5)
    /// The IP versions that this node's socket can send to.
    package var ipVersions = IPVersions.all
    /// How long a cleared or expired override is retained, so that a returning node cannot resurrect it from disk.
    package var tombstoneRetention = Duration.seconds(365 * 24 * 3_600)

    package init() {}
}
