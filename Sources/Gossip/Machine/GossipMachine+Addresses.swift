import Base

/// Which addresses members are reached at, this node included.
extension GossipMachine {
    /// This node's addresses have changed: it announces them under the same identity, with a higher refutation counter.
    mutating func setOwn(_ addresses: [PeerAddress]) {
        guard taken == nil, life != .left, let first = addresses.first else { return }
        var record = ownRecord
        record.address = first
        record.others = Array(addresses.dropFirst())
        guard record != ownRecord else { return }
        if life == .running { record.incarnation = nextIncarnation }
        table.update(0, to: record, now: time)
        seeds.own = first
        isViewStale = true
        isUnreachedTold = false
        announce(isForced: true)
    }

    /// Takes in the addresses that a member of an earlier release had left out of the same record.
    mutating func completeAddresses(_ slot: Int, by record: MemberRecord) {
        let entry = table.entries[slot]
        guard record.incarnation == entry.incarnation, record.others != nil, !entry.hasAllAddresses else { return }
        table.entries[slot].use(addressesOf: record, versions: table.versions)
        isViewStale = true
    }

    /// The kernel refused to send to an address.
    ///
    /// This suggests a fault of this node, not of the member. If the member has another address that this node can send to, such
    /// as one of the other IP version, that one is used.
    mutating func sendFailed(to address: PeerAddress) {
        if sendFailures.allow(at: time) { localHealth.fail() }
        for slot in table.living where table.entries[slot].address == address {
            let other = table.entries[slot].addresses.first { $0 != address && table.versions.reach($0) }
            if let other { table.entries[slot].address = other }
        }
    }

    /// Pings an unresponsive member at its other addresses; the one that answers is used from then on.
    mutating func tryOtherAddresses(of slot: Int) {
        let entry = table.entries[slot]
        guard !entry.others.isEmpty else { return }
        for address in entry.addresses where table.versions.reach(address) && !address.isSamePlace(as: entry.address) {
            let sequence = sendLinkPing(to: slot, at: address)
            links.add(Detour(slot: slot, epoch: entry.identity.epoch, address: address, sequence: sequence))
        }
    }

    /// A member has answered at another address than the one in use: use that.
    mutating func apply(_ detour: Detour) {
        let entry = table.entries[detour.slot]
        // The member may have advertised other addresses since the ping.
        guard entry.identity.epoch == detour.epoch, entry.isAt(detour.address) else { return }
        table.entries[detour.slot].address = detour.address
    }
}
