import Base

/// Address selection for members and for this node.
extension GossipMachine {
    /// Announces this node's new addresses with the same identity and a higher incarnation.
    mutating func setLocalAddresses(_ addresses: [PeerAddress]) {
        guard nameConflict == nil, lifecycle != .left, let first = addresses.first else { return }
        var record = localRecord
        record.address = first
        record.alternateAddresses = Array(addresses.dropFirst())
        guard record != localRecord else { return }
        if lifecycle == .running { record.incarnation = nextIncarnation }
        table.update(0, to: record, now: time)
        seeds.localAddress = first
        isViewStale = true
        didLogUnreachable = false
        announceSelf(isForced: true)
    }

    /// Fills in the alternate addresses that an older release dropped from the same record.
    mutating func restoreAlternateAddresses(_ slot: Int, by record: MemberRecord) {
        let entry = table.entries[slot]
        guard record.incarnation == entry.incarnation, record.alternateAddresses != nil, !entry.hasAllAddresses else {
            return
        }
        table.entries[slot].use(addressesOf: record, versions: table.ipVersions)
        isViewStale = true
    }

    /// Handles a send that the kernel rejected, which suggests a local problem.
    ///
    /// Switches to another of the member's addresses, if one is usable.
    mutating func sendFailed(to address: PeerAddress) {
        if sendFailureLimiter.allow(at: time) { localHealth.recordFailure() }
        for slot in table.live where table.entries[slot].address == address {
            let other = table.entries[slot].addresses.first { $0 != address && table.ipVersions.canReach($0) }
            if let other { table.entries[slot].address = other }
        }
    }

    /// Pings an unresponsive member at its alternate addresses, to switch to one that responds.
    mutating func tryOtherAddresses(of slot: Int) {
        let entry = table.entries[slot]
        guard !entry.alternateAddresses.isEmpty else { return }
        for address in entry.addresses
        where table.ipVersions.canReach(address) && !address.isSameEndpoint(as: entry.address) {
            let sequence = sendLinkPing(to: slot, at: address)
            linkMonitor.add(
                AlternateAddressProbe(
                    memberSlot: slot,
                    epoch: entry.identity.epoch,
                    address: address,
                    sequence: sequence
                )
            )
        }
    }

    /// Switches to the alternate address at which a member responded.
    mutating func apply(_ addressProbe: AlternateAddressProbe) {
        let entry = table.entries[addressProbe.memberSlot]
        // The member may have advertised other addresses since the ping.
        guard entry.identity.epoch == addressProbe.epoch, entry.hasAddress(addressProbe.address) else { return }
        table.entries[addressProbe.memberSlot].address = addressProbe.address
    }
}
