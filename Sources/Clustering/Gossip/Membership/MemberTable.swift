import Base

/// The known members.
///
/// A member's slot is its index in the table, which is stable until it is purged. Slot 0 is this node.
struct MemberTable: Sendable {
    /// The membership status of a packet's sender.
    enum SenderStatus: Sendable, Equatable {
        /// No member has the name.
        case unknown
        case live(Int)
        /// The sender is dead or has left.
        case gone(Int)
        /// A newer process uses the sender's name, after a restart or a name conflict.
        case olderEpoch(Int)
        /// The sender has a known member's name and a later epoch, after a restart or a name conflict.
        case newerEpoch
    }

    /// The member entries.
    ///
    /// The indices of purged members are reused.
    var entries: [MemberEntry]
    /// The table indices of the live members, excluding this node.
    private(set) var liveMemberSlots: [Int] = []
    /// Incremented whenever the set of live members changes.
    private(set) var liveMembersVersion: UInt64 = 0
    /// An order-independent hash of all member records, in which suspect members count as alive.
    private(set) var digest: UInt64 = 0
    /// The member table indices, sorted by member name.
    private(set) var slotsSortedByMemberName: [Int] = [0]
    private var slotsByName: [String: Int]
    private var freeSlots: [Int] = []
    /// The IP versions that this node can send to.
    let ipVersions: IPVersions

    /// Creates a table that contains only this node.
    init(local: MemberRecord, ipVersions: IPVersions) {
        self.ipVersions = ipVersions
        entries = [MemberEntry(local, now: .zero, versions: ipVersions)]
        entries[0].protocolNumber = GossipProtocolVersion.current
        slotsByName = [local.identity.name: 0]
        updateDigestAndLiveSet(0)
    }

    /// The number of known members, including this node.
    var count: Int { slotsSortedByMemberName.count }

    /// The lowest gossip protocol version among this node and all live members.
    var minProtocolVersion: UInt8 {
        liveMemberSlots.reduce(GossipProtocolVersion.current) {
            min($0, entries[$1].protocolNumber ?? GossipProtocolVersion.first)
        }
    }

    func slot(ofMemberNamed name: String) -> Int? { slotsByName[name] }

    func status(of sender: MemberIdentity) -> SenderStatus {
        guard let slot = slotsByName[sender.name] else { return .unknown }
        let epoch = entries[slot].identity.epoch
        if epoch == sender.epoch { return entries[slot].isLive ? .live(slot) : .gone(slot) }
        return epoch > sender.epoch ? .olderEpoch(slot) : .newerEpoch
    }

    /// Returns the table index of a member whose name has this hash.
    ///
    /// - Complexity: O(members).
    func slot(forNameHash hash: UInt64) -> Int? {
        slotsSortedByMemberName.first { entries[$0].nameHash == hash }
    }

    /// Adds a previously unknown member and returns its table index.
    mutating func add(_ record: MemberRecord, now: Duration) -> Int {
        let entry = MemberEntry(record, now: now, versions: ipVersions)
        let slot: Int
        if let reused = freeSlots.popLast() {
            slot = reused
            entries[slot] = entry
        } else {
            slot = entries.count
            entries.append(entry)
        }
        slotsByName[record.identity.name] = slot
        slotsSortedByMemberName.insert(slot, at: sortedIndex(of: record.identity.name))
        updateDigestAndLiveSet(slot)
        return slot
    }

    /// Replaces a member's record, discarding the state kept about the member if it has restarted.
    mutating func update(_ slot: Int, to record: MemberRecord, now: Duration) {
        let old = entries[slot]
        if old.identity.epoch != record.identity.epoch {
            var entry = MemberEntry(record, now: now, versions: ipVersions)
            entry.memberTableDigestContribution = old.memberTableDigestContribution
            entries[slot] = entry
        } else {
            entries[slot].incarnation = record.incarnation
            entries[slot].updateAddresses(from: record, versions: ipVersions)
            entries[slot].metadata = record.metadata
            entries[slot].accuserHash = record.accuserHash
            if old.state != record.state {
                entries[slot].stateChangedAt =
                    record.state.isLive ? now : now - .seconds(Int64(clamping: record.ageSeconds))
                entries[slot].state = record.state
            }
            if !record.state.isLive { entries[slot].isTCPOnly = false }
        }
        updateDigestAndLiveSet(slot)
    }

    /// Removes a member other than this node.
    mutating func purge(_ slot: Int) {
        guard slot > 0, !entries[slot].isPurged else { return }
        let name = entries[slot].identity.name
        digest &-= entries[slot].memberTableDigestContribution
        entries[slot].memberTableDigestContribution = 0
        entries[slot].isPurged = true
        entries[slot].healthReports = HealthReportTable()
        slotsByName[name] = nil
        slotsSortedByMemberName.removeAll { $0 == slot }
        freeSlots.append(slot)
        setLive(slot, false)
    }

    /// The table indices of the members that are dead or have left the cluster.
    var deadOrLeftSlots: [Int] { slotsSortedByMemberName.filter { !entries[$0].isLive } }

    /// The member that has been dead or gone for longest.
    var oldestDeadOrLeftSlot: Int? {
        deadOrLeftSlots.filter { $0 > 0 }.min { entries[$0].stateChangedAt < entries[$1].stateChangedAt }
    }

    /// Updates the digest and the list of live members.
    private mutating func updateDigestAndLiveSet(_ slot: Int) {
        let entry = entries[slot]
        let phase: UInt64 = entry.state == .dead ? 1 : entry.state == .left ? 2 : 0
        var part = HashMixer.combine(entry.nameHash, entry.identity.epoch)
        part = HashMixer.combine(part, entry.incarnation &<< 2 | phase)
        digest = digest &- entry.memberTableDigestContribution &+ part
        entries[slot].memberTableDigestContribution = part
        setLive(slot, entry.isLive)
    }

    private mutating func setLive(_ slot: Int, _ isLive: Bool) {
        guard slot > 0 else { return }
        let index = liveMemberSlots.firstIndex(of: slot)
        if isLive, index == nil {
            liveMemberSlots.append(slot)
            liveMembersVersion &+= 1
        } else if !isLive, let index {
            liveMemberSlots.remove(at: index)
            liveMembersVersion &+= 1
        }
    }

    /// The index or insertion point of a member name in ``slotsSortedByMemberName``.
    private func sortedIndex(of name: String) -> Int {
        slotsSortedByMemberName.partitionPoint { entries[$0].identity.name >= name }
    }
}
