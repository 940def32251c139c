extension LinkFailure {
    /// After this many failures in a row the traffic counts as blocked: packets are lost now and then, connections hardly ever
    /// fail.
    fileprivate var failuresMin: Int {
        switch self {
        case .streams: 3
        case .fullPackets: 5
        case .otherVersion: 1
        }
    }
}

/// Which kinds of traffic get through to a member.
struct LinkState: Sendable {
    /// When the link is checked again.
    var dueAt = Duration.zero
    private var failures: [LinkFailure: Int] = [:]

    /// Whether any kind of traffic failed in the last check.
    var isDoubtful: Bool { !failures.isEmpty }

    /// Whether this kind of traffic failed in the last check.
    func isDoubtful(_ fault: LinkFailure) -> Bool { failures[fault] != nil }

    /// Whether this kind of traffic counts as blocked.
    func isBlocked(_ fault: LinkFailure) -> Bool { failures[fault, default: 0] >= fault.failuresMin }

    /// Records whether this type of traffic got through.
    mutating func note(_ fault: LinkFailure, passes: Bool) {
        failures[fault] = passes ? nil : min(failures[fault, default: 0] + 1, fault.failuresMin)
    }
}

/// One check of the link to a member: a full packet and a TCP connection, and a small packet if a full one was lost before.
struct LinkCheck: Sendable {
    var slot: Int
    var epoch: UInt64
    /// When the packets were sent.
    var startedAt: Duration
    /// The sequence number of the full-size ping.
    var full: UInt64
    /// The sequence number of the small ping, if one was sent.
    var small: UInt64?
    /// The acknowledged sequence numbers.
    var answered: Set<UInt64> = []
    /// The TCP exchange, until it has ended; nil also when too many exchanges were in progress.
    var exchange: UInt64?
    /// Whether the TCP probe succeeded, or nil if not yet known.
    var isStreamAnswered: Bool?

    /// The timeout for UDP acks.
    private static let packetPatience = Duration.seconds(1)

    var isFullAnswered: Bool { answered.contains(full) }
    /// Whether the small packet was acknowledged; nil when there is none.
    var isSmallAnswered: Bool? { small.map(answered.contains) }

    /// Whether there is nothing more to wait for.
    func isOver(at now: Duration, within patience: Duration) -> Bool {
        let arePacketsOver = isFullAnswered && isSmallAnswered ?? true || now - startedAt >= Self.packetPatience
        return arePacketsOver && exchange == nil || now - startedAt >= patience
    }
}

/// A ping to one of a member's alternate addresses.
struct AlternateAddressProbe: Sendable {
    var slot: Int
    var epoch: UInt64
    var address: PeerAddress
    /// The sequence number, echoed in the ack.
    var sequence: UInt64
}

/// The running link checks and their findings.
struct LinkMonitor: Sendable {
    private static let detoursMax = 64
    var checks: [LinkCheck] = []
    /// When the last check started.
    var checkedAt: Duration?
    /// Ongoing failures that have been logged, each with the member that it was logged for.
    var told: [LinkFailure: MemberIdentity] = [:]
    /// Members that have been logged as partitioned from this node.
    var parted: Set<MemberIdentity> = []
    /// When a member last reported that it cannot connect to this node.
    var closedAt: Duration?
    /// When unsolicited packets stopped reaching this node, though replies still do.
    var unreachedSince: Duration?
    /// The latest pings to addresses that are not in use.
    private var detours: [AlternateAddressProbe] = []

    /// Remembers a ping to another address; the oldest one is forgotten when there are too many.
    mutating func add(_ detour: AlternateAddressProbe) {
        if detours.count >= Self.detoursMax { detours.removeFirst() }
        detours.append(detour)
    }

    /// Removes and returns the ping to another address that a member has acknowledged.
    mutating func takeDetour(_ sequence: UInt64, of slot: Int) -> AlternateAddressProbe? {
        detours.firstIndex { $0.sequence == sequence && $0.slot == slot }.map { detours.remove(at: $0) }
    }
}
