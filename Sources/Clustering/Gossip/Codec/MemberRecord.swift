/// The replicated state of one member.
struct MemberRecord: Sendable, Equatable {
    var identity: MemberIdentity
    /// The SWIM incarnation number.
    ///
    /// Only the member itself increments it, with each update to its record.
    var incarnation: UInt64
    var state: MemberState
    /// The member's primary gossip address.
    var address: PeerAddress
    /// Additional addresses, such as one of the other IP version.
    ///
    /// Nil if the sender omits them, which it may do for a suspect or dead member whose latest record it has missed.
    var alternateAddresses: [PeerAddress]? = []
    var metadata: MemberMetadata
    /// The name hash of the member that reported this one as suspect or dead, or 0 in any other state.
    var accuserHash: UInt64 = 0
    /// Seconds since the member was found to be dead or to have left.
    var ageSeconds: UInt64 = 0
    /// Whether the record's sender cannot open TCP connections to the member that the record describes.
    ///
    /// The flag is sent only to that member and is never forwarded.
    var isTCPBlocked = false

    /// The maximum number of alternate addresses sent per member.
    static let maxAlternateAddresses = 3
}

/// The leading fields of a member record, enough to skip known records without decoding the rest.
struct MemberRecordLeadingFields: Sendable, Equatable {
    var identity: MemberIdentity
    var incarnation: UInt64
    var state: MemberState
}

extension PayloadWriter {
    /// Appends a member record and returns whether it fit.
    @discardableResult
    mutating func writeMember(_ record: MemberRecord) -> Bool {
        let mark = beginMessage(.member)
        writeByte(record.state.rawValue)
        writeVarint(record.identity.epoch)
        writeVarint(record.incarnation)
        writeString(record.identity.name)
        writeAddress(record.address)
        writeFixed64(record.accuserHash)
        writeVarint(record.ageSeconds)
        writeString(record.metadata.host)
        writeVarint(UInt64(record.metadata.instance))
        writeString(record.metadata.zone)
        writeString(record.metadata.version, maxBytes: GossipWireFormat.maxVersionLength)
        writeByte((record.metadata.isReady ? 1 : 0) | (record.metadata.isDraining ? 2 : 0))
        if let alternateAddresses = record.alternateAddresses {
            writeAddresses(alternateAddresses)
            let digest: UInt64? = record.metadata.configurationDigest
            if record.isTCPBlocked || digest != nil { writeByte(record.isTCPBlocked ? 1 : 0) }
            if let digest { writeFixed64(digest) }
        }
        return endMessage(startingAt: mark)
    }
}

extension PayloadReader {
    /// Reads the leading fields of a member record.
    mutating func readMemberHead() -> MemberRecordLeadingFields? {
        guard let state = readByte().flatMap(MemberState.init(rawValue:)),
            let epoch = readVarint(max: GossipWireFormat.maxTimestampMilliseconds),
            let incarnation = readVarint(max: GossipWireFormat.maxIncarnation),
            let name = readString(), !name.isEmpty,
            state == .alive || state == .left || incarnation <= GossipWireFormat.maxSuspectOrDeadIncarnation
        else { return nil }
        return MemberRecordLeadingFields(
            identity: MemberIdentity(name: name, epoch: epoch),
            incarnation: incarnation,
            state: state
        )
    }

    /// Reads the rest of a member record, ignoring fields added by newer releases.
    mutating func readMember(after head: MemberRecordLeadingFields) -> MemberRecord? {
        guard let primaryAddress = readAddress(),
            let accuser = readFixed64(), let age = readVarint(max: UInt64(UInt32.max)),
            let host = readString(), let instance = readVarint(max: UInt64(UInt16.max)), let zone = readString(),
            let version = readString(maxBytes: GossipWireFormat.maxVersionLength), let flags = readByte()
        else { return nil }
        var metadata = MemberMetadata(
            host: host,
            instance: UInt16(instance),
            zone: zone,
            version: version,
            isReady: flags & 1 != 0,
            isDraining: flags & 2 != 0
        )
        let hasMoreFields = remainingByteCount > 0
        let alternateAddresses = hasMoreFields ? readAddresses() : nil
        guard !hasMoreFields || alternateAddresses != nil else { return nil }
        let isTCPBlocked = readByte().map { $0 & 1 != 0 } ?? false
        metadata.configurationDigest = readFixed64()
        return MemberRecord(
            identity: head.identity,
            incarnation: head.incarnation,
            state: head.state,
            address: primaryAddress,
            alternateAddresses: alternateAddresses,
            metadata: metadata,
            accuserHash: accuser,
            ageSeconds: age,
            isTCPBlocked: isTCPBlocked
        )
    }
}
