extension PartialConnectivityFailure {
    /// The number of consecutive link checks that must show this failure before the traffic to a member counts as blocked.
    ///
    /// It is higher for UDP than for TCP, because occasional packet loss is normal.
    fileprivate var failureThreshold: Int {
        switch self {
        case .tcpBlocked: 3
        case .largePacketsLost: 5
        case .ipVersionMismatch: 1
        }
    }
}

/// Tracks whether TCP connections and full-size UDP packets reach a member.
struct MemberLinkState: Sendable {
    /// When the link is checked again.
    var nextCheckAt = Duration.zero
    private var consecutiveFailures: [PartialConnectivityFailure: Int] = [:]

    /// Whether any kind of traffic failed to reach the member in the last link check.
    var isFailing: Bool { !consecutiveFailures.isEmpty }

    /// Whether this kind of traffic failed in the last check.
    func didFailLastCheck(for failureKind: PartialConnectivityFailure) -> Bool {
        consecutiveFailures[failureKind] != nil
    }

    /// Whether this kind of traffic counts as blocked.
    func hasReachedThreshold(for failureKind: PartialConnectivityFailure) -> Bool {
        consecutiveFailures[failureKind, default: 0] >= failureKind.failureThreshold
    }

    /// Records whether this type of traffic got through.
    mutating func recordCheck(for failureKind: PartialConnectivityFailure, succeeded: Bool) {
        consecutiveFailures[failureKind] =
            succeeded ? nil : min(consecutiveFailures[failureKind, default: 0] + 1, failureKind.failureThreshold)
    }
}

/// One test of the network path to a member, using a full-size UDP ping and a TCP probe.
///
/// If an earlier full-size ping was lost, a small ping is sent too, to tell an MTU problem from an unreachable member.
struct MemberNetworkPathCheck: Sendable {
    var memberSlot: Int
    var memberEpoch: UInt64
    /// When this link check's pings were sent.
    var startedAt: Duration
    /// The sequence number of the full-size ping.
    var fullSizePingSequence: UInt64
    /// The sequence number of the small ping, if one was sent.
    var smallPingSequence: UInt64?
    /// The sequence numbers of the pings that the member has acknowledged.
    var ackedSequences: Set<UInt64> = []
    /// The ID of the pending TCP probe, or nil if it has finished or was skipped because too many requests were in
    /// flight.
    var tcpProbeID: UInt64?
    /// Whether the TCP probe succeeded, or nil if not yet known.
    var didTCPProbeSucceed: Bool?

    /// The timeout for UDP acks.
    private static let udpAckTimeout = Duration.seconds(1)

    var isFullSizePingAcked: Bool { ackedSequences.contains(fullSizePingSequence) }
    /// Whether the small packet was acknowledged; nil when there is none.
    var isSmallPingAcked: Bool? { smallPingSequence.map(ackedSequences.contains) }

    /// Whether all UDP and TCP probes of this check have completed or timed out.
    func isFinished(at now: Duration, timeout: Duration) -> Bool {
        let arePacketsOver = isFullSizePingAcked && isSmallPingAcked ?? true || now - startedAt >= Self.udpAckTimeout
        return arePacketsOver && tcpProbeID == nil || now - startedAt >= timeout
    }
}

/// A ping to one of a member's alternate addresses.
struct AlternateAddressProbe: Sendable {
    var memberSlot: Int
    var memberEpoch: UInt64
    var address: PeerAddress
    /// The sequence number, echoed in the ack.
    var sequence: UInt64
}

/// Tracks this node's tests of the network paths to other members, and the failures that they found.
struct MemberLinkMonitor: Sendable {
    private static let maxAddressProbes = 64
    var checks: [MemberNetworkPathCheck] = []
    /// When this node last started checking its network link to a member.
    var lastCheckStartedAt: Duration?
    /// The ongoing network failures, such as blocked TCP, that have been logged, each with the member named in the log.
    var loggedFailures: [PartialConnectivityFailure: MemberIdentity] = [:]
    /// Members that have been logged as partitioned from this node.
    var partitionedMembers: Set<MemberIdentity> = []
    /// When a member last reported that it cannot connect to this node.
    var inboundTCPFailureReportedAt: Duration?
    /// Since when members' packets have failed to reach this node's advertised address, although their replies still arrive.
    var localNodeUnreachableSince: Duration?
    /// The most recent pings to members' alternate addresses.
    private var addressProbes: [AlternateAddressProbe] = []

    /// Remembers a ping to another address; the oldest one is forgotten when there are too many.
    mutating func add(_ probe: AlternateAddressProbe) {
        if addressProbes.count >= Self.maxAddressProbes { addressProbes.removeFirst() }
        addressProbes.append(probe)
    }

    /// Removes and returns the ping to another address that a member has acknowledged.
    mutating func takeAddressProbe(_ sequence: UInt64, of memberSlot: Int) -> AlternateAddressProbe? {
        addressProbes.firstIndex { $0.sequence == sequence && $0.memberSlot == memberSlot }.map {
            addressProbes.remove(at: $0)
        }
    }
}
