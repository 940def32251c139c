import Base

/// A member's replicated record together with this node's local observations.
struct MemberEntry: Sendable {
    var identity: MemberIdentity
    let nameHash: UInt64
    var incarnation: UInt64
    var state: MemberState
    /// The advertised address that this node currently sends to.
    var address: PeerAddress
    var advertised: PeerAddress
    var alternateAddresses: [PeerAddress] = []
    /// The incarnation of the record that supplied ``alternateAddresses``, if any.
    var addressesIncarnation: UInt64?
    var metadata: MemberMetadata
    /// The member's ``GossipProtocol`` number, or nil until it announces one.
    var protocolNumber: UInt8?
    var isTCPOnly = false
    /// When the member entered its current state.
    var since: Duration
    /// The hash of the accuser's name, while suspect or dead.
    var accuser: UInt64 = 0
    /// When the last UDP packet or TCP response arrived from the member.
    var lastHeard: Duration?
    /// When the member was last live.
    ///
    /// Nil while it is live, or if this node never saw it live.
    var lastLiveAt: Duration?
    /// When the last direct UDP packet arrived from the member, which proves that UDP works in this direction.
    var lastPacket: Duration?
    /// When the last direct load report arrived.
    ///
    /// A member that stops sending them is probed immediately.
    var lastLoad: Duration?
    /// The tick of the last load accepted.
    var loadSequence: UInt64?
    /// Hashes of the bucket usage received in that tick.
    ///
    /// Usage is additive, so relayed duplicates must be detected.
    var seenBucketUses: [UInt64] = []
    /// The earliest time to resend the member an accusation against it.
    var nextAccusation = Duration.zero
    /// Which types of traffic reach the member.
    var link = LinkState()
    var healthReports = HealthReportTable()
    /// This entry's contribution to the table's digest.
    var digestPart: UInt64 = 0
    /// Whether the slot is free, since the member was forgotten.
    var isForgotten = false

    /// Creates an entry from a record.
    ///
    /// `versions` are the IP versions that this node can send to.
    init(_ record: MemberRecord, now: Duration, versions: IPVersions) {
        identity = record.identity
        nameHash = HashMixer.hash(record.identity.name)
        incarnation = record.incarnation
        state = record.state
        address = record.address
        advertised = record.address
        metadata = record.metadata
        accuser = record.accuser
        since = record.state.isLive ? now : now - .seconds(Int64(clamping: record.ageSeconds))
        use(addressesOf: record, versions: versions)
    }

    var isLive: Bool { state.isLive && !isForgotten }

    /// The record to send to others now.
    func record(now: Duration) -> MemberRecord {
        MemberRecord(
            identity: identity,
            incarnation: incarnation,
            state: state,
            address: advertised,
            alternateAddresses: hasAllAddresses ? alternateAddresses : nil,
            metadata: metadata,
            accuser: state == .suspect || state == .dead ? accuser : 0,
            ageSeconds: state.isLive ? 0 : (now - since).wholeMilliseconds / 1_000
        )
    }

    var target: Ping.Target { Ping.Target(nameHash: nameHash, epoch: identity.epoch) }

    /// Whether the member was seen over UDP or TCP at or after the given time.
    func isHeard(since moment: Duration) -> Bool {
        guard let lastHeard else { return false }
        return lastHeard >= moment
    }

    /// Whether a direct UDP packet arrived from the member at or after the given time.
    func isHeardByPacket(since moment: Duration) -> Bool {
        guard let lastPacket else { return false }
        return lastPacket >= moment
    }
}

extension MemberState {
    var isLive: Bool { self == .alive || self == .suspect }
}
