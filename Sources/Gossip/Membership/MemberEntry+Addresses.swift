extension MemberEntry {
    /// All addresses that the member advertises, first the one that older releases use.
    var addresses: [PeerAddress] {
        [advertisedAddress] + alternateAddresses.filter { !$0.isSameEndpoint(as: advertisedAddress) }
    }

    /// Whether ``alternateAddresses`` comes from the same announcement as the rest of the record.
    var hasAllAddresses: Bool { addressesIncarnation == incarnation }

    func hasAddress(_ address: PeerAddress) -> Bool {
        address.isSameEndpoint(as: advertisedAddress) || alternateAddresses.contains { address.isSameEndpoint(as: $0) }
    }

    /// The address for an attempt with this number, so that attempts rotate among the addresses that this node can send to.
    func address(in attempt: Int, _ versions: IPVersions) -> PeerAddress {
        let reachable = addresses.filter(versions.canReach)
        return reachable.isEmpty ? advertisedAddress : reachable[attempt % reachable.count]
    }

    /// Updates the addresses from a record with the member's current epoch.
    ///
    /// The active address is kept while the member advertises it. If the record omits the alternate addresses, the
    /// known ones are kept: they are probably right, and the member will announce them.
    mutating func use(addressesOf record: MemberRecord, versions: IPVersions) {
        advertisedAddress = record.address
        if let announced = record.alternateAddresses {
            alternateAddresses = announced
            addressesIncarnation = record.incarnation
        }
        let same = addresses.first { $0.isSameEndpoint(as: address) }
        if let same, versions.canReach(same) { address = same } else { address = self.address(in: 0, versions) }
    }
}
