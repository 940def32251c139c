/// The replicated state of one member.
struct MemberRecord: Sendable, Equatable {
    var identity: MemberIdentity
    /// The SWIM incarnation number.
    ///
    /// Only the member itself increments it, with each update to its record.
    var incarnation: UInt64
    var state: MemberState
    /// The member's primary gossip address, the only one that older releases know.
    var address: PeerAddress
    /// Additional addresses, such as one of the other IP version.
    ///
    /// Nil if an older release forwarded the record without them.
    var alternateAddresses: [PeerAddress]? = []
    var metadata: MemberMetadata
    /// The name hash of the member that reported this one as suspect or dead, or 0 in any other state.
    var accuser: UInt64 = 0
    /// Seconds since the member was found to be dead or to have left.
    var ageSeconds: UInt64 = 0
    /// Whether the sender is notifying the member that TCP connections to it fail.
    ///
    /// Never forwarded.
    var isTCPBlocked = false

    /// The maximum number of alternate addresses sent per member.
    static let maxAlternateAddresses = 3
}

/// The leading fields of a member record, enough to skip known records without decoding the rest.
struct MemberRecordHead: Sendable, Equatable {
    var identity: MemberIdentity
    var incarnation: UInt64
    var state: MemberState
}

extension PayloadWriter {
    /// Appends a member record and returns whether it fit.
    @discardableResult
    mutating func member(_ record: MemberRecord) -> Bool {
        let mark = beginMessage(.member)
        writeByte(record.state.rawValue)
        writeVarint(record.identity.epoch)
        writeVarint(record.incarnation)
        writeString(record.identity.name)
        address(record.address)
        writeFixed64(record.accuser)
        writeVarint(record.ageSeconds)
        writeString(record.metadata.host)
        writeVarint(UInt64(record.metadata.instance))
        writeString(record.metadata.zone)
        writeString(record.metadata.version, max: PayloadFormat.maxVersionLength)
        writeByte((record.metadata.isReady ? 1 : 0) | (record.metadata.isDraining ? 2 : 0))
        if let alternateAddresses = record.alternateAddresses {
            addresses(alternateAddresses)
            if record.isTCPBlocked { writeByte(1) }
        }
        return end(mark)
    }
}

extension PayloadReader {
    /// Reads the leading fields of a member record.
    mutating func memberHead() -> MemberRecordHead? {
        guard let state = readByte().flatMap(MemberState.init(rawValue:)),
            let epoch = readVarint(max: PayloadFormat.maxTimestampMilliseconds),
            let incarnation = readVarint(max: PayloadFormat.maxIncarnation),
            let name = readString(), !name.isEmpty,
            state == .alive || state == .left || incarnation <= PayloadFormat.maxAccusedIncarnation
        else { return nil }
        return MemberRecordHead(
            identity: MemberIdentity(name: name, epoch: epoch),
            incarnation: incarnation,
            state: state
        )
    }

    /// Reads the rest of a member record, ignoring fields added by newer releases.
    mutating func member(after head: MemberRecordHead) -> MemberRecord? {
        guard let primaryAddress = address(),
            let accuser = readFixed64(), let age = readVarint(max: UInt64(UInt32.max)),
            let host = readString(), let instance = readVarint(max: UInt64(UInt16.max)), let zone = readString(),
            let version = readString(max: PayloadFormat.maxVersionLength), let flags = readByte()
        else { return nil }
        let metadata = MemberMetadata(
            host: host,
            instance: UInt16(instance),
            zone: zone,
            version: version,
            isReady: flags & 1 != 0,
            isDraining: flags & 2 != 0
        )
        // Records of earlier releases end here.
        let hasMoreFields = remaining > 0
        let alternateAddresses = hasMoreFields ? addresses() : nil
        guard !hasMoreFields || alternateAddresses != nil else { return nil }
        let isTCPBlocked = readByte().map { $0 & 1 != 0 } ?? false
        return MemberRecord(
            identity: head.identity,
            incarnation: head.incarnation,
            state: head.state,
            address: primaryAddress,
            alternateAddresses: alternateAddresses,
            metadata: metadata,
            accuser: accuser,
            ageSeconds: age,
            isTCPBlocked: isTCPBlocked
        )
    }
}
