/// What one member says about another, or about itself: everything about a member that is replicated.
struct MemberRecord: Sendable, Equatable {
    var identity: MemberIdentity
    /// The refutation counter (SWIM's incarnation number): only the member itself raises it, for each new statement about itself.
    var incarnation: UInt64
    var state: MemberState
    /// Where it receives packets; members of earlier releases know this address only.
    var address: PeerAddress
    /// Its other addresses, such as that of the other IP version; nil when a member of an earlier release forwarded the record
    /// without them.
    var others: [PeerAddress]? = []
    /// The facts that it announces about itself.
    var facts: NodeFacts
    /// The hash of the name of the member that accused it, for a suspect or dead member; else 0.
    var accuser: UInt64 = 0
    /// For a member that is dead or has left, the seconds since that was found out.
    var ageSeconds: UInt64 = 0
    /// Whether the sender uses the record to tell the member itself that TCP connections to it fail; never forwarded.
    var isClosed = false

    /// The most addresses besides the first that are sent of a member.
    static let othersMax = 3
}

/// The beginning of a record, which is enough to decide whether the rest must be read: records that are known already cost
/// little.
struct MemberRecordHead: Sendable, Equatable {
    var identity: MemberIdentity
    /// The refutation counter.
    var incarnation: UInt64
    var state: MemberState
}

extension PayloadWriter {
    /// Appends a member message.
    ///
    /// - Parameter record: The record.
    /// - Returns: Whether there was room.
    @discardableResult
    mutating func member(_ record: MemberRecord) -> Bool {
        let mark = begin(.member)
        byte(record.state.rawValue)
        varint(record.identity.epoch)
        varint(record.incarnation)
        string(record.identity.name)
        address(record.address)
        fixed64(record.accuser)
        varint(record.ageSeconds)
        string(record.facts.host)
        varint(UInt64(record.facts.instance))
        string(record.facts.zone)
        string(record.facts.version, max: PayloadFormat.versionMax)
        byte((record.facts.isReady ? 1 : 0) | (record.facts.isDraining ? 2 : 0))
        if let others = record.others {
            addresses(others)
            if record.isClosed { byte(1) }
        }
        return end(mark)
    }
}

extension PayloadReader {
    /// Reads the beginning of a member message.
    mutating func memberHead() -> MemberRecordHead? {
        guard let state = byte().flatMap(MemberState.init(rawValue:)),
            let epoch = varint(max: PayloadFormat.millisecondsMax),
            let incarnation = varint(max: PayloadFormat.incarnationMax),
            let name = string(), !name.isEmpty,
            state == .alive || state == .left || incarnation <= PayloadFormat.accusedIncarnationMax
        else { return nil }
        return MemberRecordHead(
            identity: MemberIdentity(name: name, epoch: epoch),
            incarnation: incarnation,
            state: state
        )
    }

    /// Reads what follows the beginning of a member message; more may follow in newer versions.
    mutating func member(after head: MemberRecordHead) -> MemberRecord? {
        guard let place = address(),
            let accuser = fixed64(), let age = varint(max: UInt64(UInt32.max)),
            let host = string(), let instance = varint(max: UInt64(UInt16.max)), let zone = string(),
            let version = string(max: PayloadFormat.versionMax), let flags = byte()
        else { return nil }
        let facts = NodeFacts(
            host: host,
            instance: UInt16(instance),
            zone: zone,
            version: version,
            isReady: flags & 1 != 0,
            isDraining: flags & 2 != 0
        )
        // Records of earlier releases end here.
        let saysMore = remaining > 0
        let others = saysMore ? addresses() : nil
        guard !saysMore || others != nil else { return nil }
        let isClosed = byte().map { $0 & 1 != 0 } ?? false
        return MemberRecord(
            identity: head.identity,
            incarnation: head.incarnation,
            state: head.state,
            address: place,
            others: others,
            facts: facts,
            accuser: accuser,
            ageSeconds: age,
            isClosed: isClosed
        )
    }
}
