import Base

/// All that is known of one member: its record, and what only this node has found out.
struct MemberEntry: Sendable {
    var identity: MemberIdentity
    let nameHash: UInt64
    /// Its refutation counter.
    var incarnation: UInt64
    var state: MemberState
    /// Where this node sends to it: one of the addresses that it advertises.
    var address: PeerAddress
    var advertised: PeerAddress
    var others: [PeerAddress] = []
    /// The refutation counter of the record that had ``others``; nil when none had.
    var othersToldAt: UInt64?
    /// The facts that it announces about itself.
    var facts: NodeFacts
    /// Its protocol number (``GossipProtocol``); nil until it has stated one itself.
    var protocolNumber: UInt8?
    var isTCPOnly = false
    /// When it entered its state.
    var since: Duration
    /// The hash of the accuser's name, while suspect or dead.
    var accuser: UInt64 = 0
    /// When a packet, or an answer over TCP, last came from it.
    var lastHeard: Duration?
    /// When it last counted as living; nil while it does, and for members that never did at this node.
    var lastLived: Duration?
    /// When a UDP packet last came directly from it, which also shows that UDP from it reaches this node.
    var lastPacket: Duration?
    /// When load last came directly from it; a member that stops sending it is probed at once.
    var lastLoad: Duration?
    /// The tick of the last load accepted.
    var loadSequence: UInt64?
    /// Hashes of the bucket uses that it sent in that tick.
    ///
    /// Uses are added up, so copies that come through relays must be recognized.
    var bucketUsesHeard: [UInt64] = []
    /// The earliest time to send it again what others say about it.
    var nextAccusation = Duration.zero
    /// Which kinds of traffic get through to it.
    var link = LinkState()
    var opinions = OpinionTable()
    /// Its part of the table's digest.
    var digestPart: UInt64 = 0
    /// Whether the slot is free, since the member was forgotten.
    var isForgotten = false

    /// An entry made from a record.
    ///
    /// - Parameters:
    ///   - record: What is said of the member.
    ///   - now: The monotonic time.
    ///   - versions: The IP versions that this node can send to.
    init(_ record: MemberRecord, now: Duration, versions: IPVersions) {
        identity = record.identity
        nameHash = Mixing.hash(record.identity.name)
        incarnation = record.incarnation
        state = record.state
        address = record.address
        advertised = record.address
        facts = record.facts
        accuser = record.accuser
        since = record.state.isLiving ? now : now - .seconds(Int64(clamping: record.ageSeconds))
        use(addressesOf: record, versions: versions)
    }

    var isLiving: Bool { state.isLiving && !isForgotten }

    /// The record to send to others now.
    func record(now: Duration) -> MemberRecord {
        MemberRecord(
            identity: identity,
            incarnation: incarnation,
            state: state,
            address: advertised,
            others: hasAllAddresses ? others : nil,
            facts: facts,
            accuser: state == .suspect || state == .dead ? accuser : 0,
            ageSeconds: state.isLiving ? 0 : (now - since).wholeMilliseconds / 1_000
        )
    }

    var target: Ping.Target { Ping.Target(nameHash: nameHash, epoch: identity.epoch) }

    /// Whether anything came from it at this moment or later, over UDP or TCP.
    func isHeard(since moment: Duration) -> Bool {
        guard let lastHeard else { return false }
        return lastHeard >= moment
    }

    /// Whether a UDP packet came directly from it at this moment or later.
    func isHeardByPacket(since moment: Duration) -> Bool {
        guard let lastPacket else { return false }
        return lastPacket >= moment
    }
}

extension MemberState {
    var isLiving: Bool { self == .alive || self == .suspect }
}
