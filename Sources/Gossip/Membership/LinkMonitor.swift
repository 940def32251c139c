extension LinkFailure {
    /// The number of consecutive failed checks after which the traffic counts as blocked.
    ///
    /// Occasional UDP packet loss is normal, while TCP connections rarely fail.
    fileprivate var failureThreshold: Int {
        switch self {
        case .tcpBlocked: 3
        case .largePacketsLost: 5
        case .ipVersionMismatch: 1
        }
    }
}

/// Which kinds of traffic get through to a member.
struct LinkState: Sendable {
    /// When the link is checked again.
    var nextCheckAt = Duration.zero
    private var consecutiveFailures: [LinkFailure: Int] = [:]

    /// Whether any kind of traffic failed in the last check.
    var isFailing: Bool { !consecutiveFailures.isEmpty }

    /// Whether this kind of traffic failed in the last check.
    func isFailing(_ failure: LinkFailure) -> Bool { consecutiveFailures[failure] != nil }

    /// Whether this kind of traffic counts as blocked.
    func isBlocked(_ failure: LinkFailure) -> Bool {
        consecutiveFailures[failure, default: 0] >= failure.failureThreshold
    }

    /// Records whether this type of traffic got through.
    mutating func record(_ failure: LinkFailure, succeeded: Bool) {
        consecutiveFailures[failure] =
            succeeded ? nil : min(consecutiveFailures[failure, default: 0] + 1, failure.failureThreshold)
    }
}

/// One check of the link to a member: a full packet and a TCP connection, and a small packet if a full one was lost before.
struct LinkCheck: Sendable {
    var memberSlot: Int
    var epoch: UInt64
    /// When the packets were sent.
    var startedAt: Duration
    /// The sequence number of the full-size ping.
    var fullSizePingSequence: UInt64
    /// The sequence number of the small ping, if one was sent.
    var smallPingSequence: UInt64?
    /// The acknowledged sequence numbers.
    var ackedSequences: Set<UInt64> = []
    /// The ID of the pending TCP probe, or nil if it has finished or was skipped because too many requests were in
    /// flight.
    var exchangeID: UInt64?
    /// Whether the TCP probe succeeded, or nil if not yet known.
    var didTCPProbeSucceed: Bool?

    /// The timeout for UDP acks.
    private static let packetTimeout = Duration.seconds(1)

    var isFullSizePingAcked: Bool { ackedSequences.contains(fullSizePingSequence) }
    /// Whether the small packet was acknowledged; nil when there is none.
    var isSmallPingAcked: Bool? { smallPingSequence.map(ackedSequences.contains) }

    /// Whether all UDP and TCP probes of this check have completed or timed out.
    func isFinished(at now: Duration, within timeout: Duration) -> Bool {
        let arePacketsOver = isFullSizePingAcked && isSmallPingAcked ?? true || now - startedAt >= Self.packetTimeout
        return arePacketsOver && exchangeID == nil || now - startedAt >= timeout
    }
}

/// A ping to one of a member's alternate addresses.
struct AlternateAddressProbe: Sendable {
    var memberSlot: Int
    var epoch: UInt64
    var address: PeerAddress
    /// The sequence number, echoed in the ack.
    var sequence: UInt64
}

/// The running link checks and their findings.
struct LinkMonitor: Sendable {
    private static let maxAddressProbes = 64
    var checks: [LinkCheck] = []
    /// When the last check started.
    var lastCheckStartedAt: Duration?
    /// Ongoing failures that have been logged, each with the member that it was logged for.
    var loggedFailures: [LinkFailure: MemberIdentity] = [:]
    /// Members that have been logged as partitioned from this node.
    var partitionedMembers: Set<MemberIdentity> = []
    /// When a member last reported that it cannot connect to this node.
    var tcpBlockedReportedAt: Duration?
    /// When unsolicited packets stopped reaching this node, though replies still do.
    var unreachableSince: Duration?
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
