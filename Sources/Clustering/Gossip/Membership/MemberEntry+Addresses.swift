extension MemberEntry {
    /// All addresses that the member advertises, starting with the primary address.
    var addresses: [PeerAddress] {
        [advertisedAddress] + alternateAddresses.filter { !$0.isSameEndpoint(as: advertisedAddress) }
    }

    func hasAddress(_ address: PeerAddress) -> Bool {
        address.isSameEndpoint(as: advertisedAddress) || alternateAddresses.contains { address.isSameEndpoint(as: $0) }
    }

    /// Returns the member's address for the given attempt number.
    ///
    /// Successive attempts rotate through the addresses that this node can reach.
    func address(forAttempt attempt: Int, reachableOver versions: IPVersions) -> PeerAddress {
        let reachable = addresses.filter(versions.canReach)
        return reachable.isEmpty ? advertisedAddress : reachable[attempt % reachable.count]
    }

    /// Updates the addresses from a record with the member's current epoch.
    ///
    /// The active address is kept while the member advertises it. If the record omits the alternate addresses, the
    /// known ones are kept: they are probably right, and the member will announce them.
    mutating func updateAddresses(from record: MemberRecord, versions: IPVersions) {
        advertisedAddress = record.address
        if let announced = record.alternateAddresses { alternateAddresses = announced }
        let same = addresses.first { $0.isSameEndpoint(as: address) }
        if let same, versions.canReach(same) {
            address = same
        } else {
            address = self.address(forAttempt: 0, reachableOver: versions)
        }
    }
}
