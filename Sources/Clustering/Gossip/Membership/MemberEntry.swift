import Base

/// A member's replicated record together with this node's local observations.
struct MemberEntry: Sendable {
    var identity: MemberIdentity
    let nameHash: UInt64
    var incarnation: UInt64
    var state: MemberState
    /// The advertised address that this node currently sends to.
    var address: PeerAddress
    var advertisedAddress: PeerAddress
    var alternateAddresses: [PeerAddress] = []
    var metadata: MemberMetadata
    /// Whether the member is an ``OutdatedMember``, which only a restart can change.
    let isOutdated: Bool
    /// The member's ``GossipProtocolVersion`` number, or nil until it announces one.
    var protocolNumber: UInt8?
    var isTCPOnly = false
    /// When ``isTCPOnly`` was set, or nil once a later probe has confirmed it.
    var unconfirmedTCPOnlySince: Duration?
    /// When the member entered its current state.
    var stateChangedAt: Duration
    /// The name hash of the member that reported this one as suspect or dead.
    var accuserHash: UInt64 = 0
    /// When the last UDP packet or TCP response arrived from the member.
    var lastSeenAt: Duration?
    /// When the member was last live.
    ///
    /// Nil while it is live, or if this node never saw it live.
    var lastLiveAt: Duration?
    /// When the last direct UDP packet arrived from the member, which proves that UDP works in this direction.
    var lastPacketAt: Duration?
    /// When the last direct load report arrived.
    ///
    /// A member that stops sending them is probed immediately.
    var lastLoadReportAt: Duration?
    /// The sequence number of the last load message accepted from the member.
    var lastLoadSequence: UInt64?
    /// Hashes of the rate limit usage reports received from the member for its latest gossip interval.
    ///
    /// A relayed report may arrive more than once, and its usage must not be counted twice.
    var seenRateLimitReportHashes: [UInt64] = []
    /// The earliest time at which the member is notified again that it is suspected or marked dead.
    var nextSuspicionNoticeAt = Duration.zero
    /// Whether TCP connections and full-size UDP packets from this node reach the member.
    var link = MemberLinkState()
    var healthReports = HealthReportTable()
    var countExpiry: PeerCountExpiry = PeerCountExpiry()
    /// This entry's contribution to the member table hash that peers compare to detect divergence.
    var memberTableDigestContribution: UInt64 = 0
    /// Whether the member was purged, so that this table entry can be reused.
    var isPurged = false

    /// Creates an entry from a record.
    ///
    /// `versions` are the IP versions that this node can send to.
    init(_ record: MemberRecord, now: Duration, versions: IPVersions) {
        identity = record.identity
        nameHash = HashMixer.hash(record.identity.name)
        incarnation = record.incarnation
        state = record.state
        address = record.address
        advertisedAddress = record.address
        metadata = record.metadata
        isOutdated = record.metadata.isOutdated
        accuserHash = record.accuserHash
        stateChangedAt = record.state.isLive ? now : now - .seconds(Int64(clamping: record.ageSeconds))
        updateAddresses(from: record, versions: versions)
    }

    var isLive: Bool { state.isLive && !isPurged }

    /// Whether the member has announced its protocol version, and is not outdated.
    var acceptsQueries: Bool { protocolNumber != nil && !isOutdated }

    /// Returns the member's current record for gossiping to peers.
    func memberRecord(now: Duration) -> MemberRecord {
        MemberRecord(
            identity: identity,
            incarnation: incarnation,
            state: state,
            address: advertisedAddress,
            alternateAddresses: alternateAddresses,
            metadata: metadata,
            accuserHash: state == .suspect || state == .dead ? accuserHash : 0,
            ageSeconds: state.isLive ? 0 : (now - stateChangedAt).wholeMilliseconds / 1_000
        )
    }

    var pingTarget: Ping.Target { Ping.Target(nameHash: nameHash, epoch: identity.epoch) }

    /// Whether the member was seen over UDP or TCP at or after the given time.
    func wasSeen(since moment: Duration) -> Bool {
        guard let lastSeenAt else { return false }
        return lastSeenAt >= moment
    }

    /// Whether a direct UDP packet arrived from the member at or after the given time.
    func wasSeenOverUDP(since moment: Duration) -> Bool {
        guard let lastPacketAt else { return false }
        return lastPacketAt >= moment
    }
}

extension MemberState {
    var isLive: Bool { self == .alive || self == .suspect }
}
