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
        /// The sender's epoch is older than the known one.
        case olderEpoch(Int)
        /// The sender's epoch is newer than the known one.
        case newerEpoch
    }

    /// The entries, indexed by slot.
    ///
    /// Slots of purged members are reused.
    var entries: [MemberEntry]
    /// The table indices of the live members, excluding this node.
    private(set) var live: [Int] = []
    /// Incremented whenever the set of live members changes.
    private(set) var liveVersion: UInt64 = 0
    /// A hash over all records that does not depend on their order; a suspect counts as alive.
    private(set) var digest: UInt64 = 0
    /// The slots, sorted by member name.
    private(set) var sortedSlots: [Int] = [0]
    private var slotsByName: [String: Int]
    private var freeSlots: [Int] = []
    /// The IP versions that this node can send to.
    let ipVersions: IPVersions

    /// Creates a table that contains only this node.
    init(local: MemberRecord, ipVersions: IPVersions) {
        self.ipVersions = ipVersions
        entries = [MemberEntry(local, now: .zero, versions: ipVersions)]
        entries[0].protocolNumber = GossipProtocol.current
        slotsByName = [local.identity.name: 0]
        updateDigestAndLiveSet(0)
    }

    /// The number of known members, including this node.
    var count: Int { sortedSlots.count }

    /// The lowest protocol number of this node and all live members; see ``GossipProtocol``.
    var commonProtocol: UInt8 {
        live.reduce(GossipProtocol.current) { min($0, entries[$1].protocolNumber ?? GossipProtocol.first) }
    }

    func slot(of name: String) -> Int? { slotsByName[name] }

    func status(of sender: MemberIdentity) -> SenderStatus {
        guard let slot = slotsByName[sender.name] else { return .unknown }
        let epoch = entries[slot].identity.epoch
        if epoch == sender.epoch { return entries[slot].isLive ? .live(slot) : .gone(slot) }
        return epoch > sender.epoch ? .olderEpoch(slot) : .newerEpoch
    }

    /// The slot of a member whose name has this hash.
    ///
    /// - Complexity: O(members).
    func slot(ofHash hash: UInt64) -> Int? {
        sortedSlots.first { entries[$0].nameHash == hash }
    }

    /// Adds a member with a new name and returns its slot.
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
        sortedSlots.insert(slot, at: position(of: record.identity.name))
        updateDigestAndLiveSet(slot)
        return slot
    }

    /// Replaces a member's record.
    ///
    /// A new epoch discards all state from the previous one.
    mutating func update(_ slot: Int, to record: MemberRecord, now: Duration) {
        let old = entries[slot]
        if old.identity.epoch != record.identity.epoch {
            var entry = MemberEntry(record, now: now, versions: ipVersions)
            entry.digestContribution = old.digestContribution
            entries[slot] = entry
        } else {
            entries[slot].incarnation = record.incarnation
            entries[slot].use(addressesOf: record, versions: ipVersions)
            entries[slot].metadata = record.metadata
            entries[slot].accuserHash = record.accuser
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
        digest &-= entries[slot].digestContribution
        entries[slot].digestContribution = 0
        entries[slot].isPurged = true
        entries[slot].healthReports = HealthReportTable()
        slotsByName[name] = nil
        sortedSlots.removeAll { $0 == slot }
        freeSlots.append(slot)
        setLive(slot, false)
    }

    /// Slots of members that are dead or have left.
    var gone: [Int] { sortedSlots.filter { !entries[$0].isLive } }

    /// The member that has been dead or gone for longest.
    var longestGoneSlot: Int? { gone.filter { $0 > 0 }.min { entries[$0].stateChangedAt < entries[$1].stateChangedAt } }

    /// Updates the digest and the list of live members.
    private mutating func updateDigestAndLiveSet(_ slot: Int) {
        let entry = entries[slot]
        let phase: UInt64 = entry.state == .dead ? 1 : entry.state == .left ? 2 : 0
        var part = HashMixer.combine(entry.nameHash, entry.identity.epoch)
        part = HashMixer.combine(part, entry.incarnation &<< 2 | phase)
        digest = digest &- entry.digestContribution &+ part
        entries[slot].digestContribution = part
        setLive(slot, entry.isLive)
    }

    private mutating func setLive(_ slot: Int, _ isLive: Bool) {
        guard slot > 0 else { return }
        let index = live.firstIndex(of: slot)
        if isLive, index == nil {
            live.append(slot)
            liveVersion &+= 1
        } else if !isLive, let index {
            live.remove(at: index)
            liveVersion &+= 1
        }
    }

    /// The index or insertion point of a member name in ``sortedSlots``.
    private func position(of name: String) -> Int { sortedSlots.partitionPoint { entries[$0].identity.name >= name } }
}
