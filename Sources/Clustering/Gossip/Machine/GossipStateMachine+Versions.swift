/// The protocol versions that members announce.
extension GossipStateMachine {
    /// Whether a sender is known to be an ``OutdatedMember``.
    package func isOutdated(_ sender: MemberIdentity) -> Bool {
        guard let slot = memberTable.slot(ofMemberNamed: sender.name) else { return false }
        return memberTable.entries[slot].isOutdated && memberTable.entries[slot].identity == sender
    }

    /// Records a live member's version; an outdated member is logged and leaves the cluster view.
    mutating func setProtocolVersion(_ protocolVersion: UInt8, ofMemberAt slot: Int) {
        guard memberTable.entries[slot].protocolNumber != protocolVersion else { return }
        memberTable.entries[slot].protocolNumber = protocolVersion
        isClusterViewStale = true
        guard let outdated = OutdatedMember(memberTable.entries[slot]) else { return }
        memberTable.entries[slot].healthReports = HealthReportTable()
        pendingEffects.append(.memberGone(memberTable.entries[slot].identity))
        log(.outdated(outdated))
    }
}

extension OutdatedMember {
    /// Fails unless the member is outdated.
    init?(_ entry: MemberEntry) {
        guard entry.isOutdated, let number = entry.protocolNumber else { return nil }
        self.init(name: entry.identity.name, protocolNumber: number)
    }
}

extension MessageKind {
    /// Whether the message changes state other than membership, and so is ignored from an ``OutdatedMember``.
    ///
    /// A load message is checked by the version that it contains.
    var carriesSharedState: Bool {
        switch self {
        case .override, .addition, .healthReports, .digest, .certificateDigest: true
        default: false
        }
    }
}
