/// The releases and protocol versions that members announce.
extension GossipStateMachine {
    /// Whether a sender is known to be an ``OutdatedMember``.
    package func isOutdated(_ sender: MemberIdentity) -> Bool {
        guard let slot = memberTable.slot(ofMemberNamed: sender.name) else { return false }
        return memberTable.entries[slot].isOutdated && memberTable.entries[slot].identity == sender
    }

    /// Logs a member that has become live, as an error if it is outdated.
    mutating func logArrival(ofMemberAt slot: Int) {
        if let outdated = OutdatedMember(memberTable.entries[slot]) { return log(.outdated(outdated)) }
        log(.memberUp(memberTable.entries[slot].identity))
    }

    /// Records a live member's protocol version.
    mutating func setProtocolVersion(_ protocolVersion: UInt8, ofMemberAt slot: Int) {
        guard memberTable.entries[slot].protocolNumber != protocolVersion else { return }
        memberTable.entries[slot].protocolNumber = protocolVersion
        isClusterViewStale = true
    }
}

extension OutdatedMember {
    /// Fails unless the member is outdated.
    init?(_ entry: MemberEntry) {
        guard entry.isOutdated else { return nil }
        self.init(name: entry.identity.name, release: entry.metadata.version)
    }
}

extension MessageKind {
    /// Whether the message changes state other than membership, and so is ignored from an ``OutdatedMember``.
    ///
    /// A load message is checked by its origin, since another member may have relayed it.
    var carriesSharedState: Bool {
        switch self {
        case .override, .addition, .healthReports, .digest, .certificateDigest: true
        default: false
        }
    }
}
