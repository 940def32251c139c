import Base

/// Address selection for members and for this node.
extension GossipStateMachine {
    /// Announces this node's new addresses with the same identity and a higher incarnation.
    mutating func setLocalAddresses(_ addresses: [PeerAddress]) {
        guard nameConflict == nil, lifecycle != .left, let first = addresses.first else { return }
        var record = localRecord
        record.address = first
        record.alternateAddresses = Array(addresses.dropFirst())
        guard record != localRecord else { return }
        if lifecycle == .running { record.incarnation = nextIncarnation }
        memberTable.update(0, to: record, now: time)
        seeds.localAddress = first
        isClusterViewStale = true
        didLogSelfUnreachable = false
        announceSelf(bypassesRateLimit: true)
    }

    /// Handles a send that the kernel rejected, which suggests a local problem.
    ///
    /// Switches to another of the member's addresses, if one is usable.
    mutating func sendFailed(to address: PeerAddress) {
        if sendFailurePenaltyLimiter.tryAcquire(at: time) { localHealth.recordFailure() }
        for slot in memberTable.liveMemberSlots where memberTable.entries[slot].address == address {
            let other = memberTable.entries[slot].addresses.first {
                $0 != address && memberTable.ipVersions.canReach($0)
            }
            if let other { memberTable.entries[slot].address = other }
        }
    }

    /// Pings an unresponsive member at its alternate addresses, to switch to one that responds.
    mutating func tryOtherAddresses(ofMemberAt slot: Int) {
        let entry = memberTable.entries[slot]
        guard !entry.alternateAddresses.isEmpty else { return }
        for address in entry.addresses
        where memberTable.ipVersions.canReach(address) && !address.isSameEndpoint(as: entry.address) {
            let sequence = sendLinkCheckPing(toMemberAt: slot, at: address)
            linkMonitor.add(
                AlternateAddressProbe(
                    memberSlot: slot,
                    memberEpoch: entry.identity.epoch,
                    address: address,
                    sequence: sequence
                )
            )
        }
    }

    /// Switches to the alternate address at which a member responded.
    mutating func switchAddress(confirmedBy addressProbe: AlternateAddressProbe) {
        let entry = memberTable.entries[addressProbe.memberSlot]
        // The member may have advertised other addresses since the ping.
        guard entry.identity.epoch == addressProbe.memberEpoch, entry.hasAddress(addressProbe.address) else { return }
        memberTable.entries[addressProbe.memberSlot].address = addressProbe.address
    }
}
