extension MemberEntry {
    /// All addresses that the member advertises, first the one that older releases use.
    var addresses: [PeerAddress] { [advertised] + others.filter { !$0.isSamePlace(as: advertised) } }

    /// Whether ``alternateAddresses`` comes from the same announcement as the rest of the record.
    var hasAllAddresses: Bool { othersToldAt == incarnation }

    func isAt(_ address: PeerAddress) -> Bool {
        address.isSamePlace(as: advertised) || others.contains { address.isSamePlace(as: $0) }
    }

    /// The address for an attempt with this number, so that attempts rotate among the addresses that this node can send to.
    func address(in turn: Int, _ versions: IPVersions) -> PeerAddress {
        let reachable = addresses.filter(versions.reach)
        return reachable.isEmpty ? advertised : reachable[turn % reachable.count]
    }

    /// Updates the addresses from a record with the member's current epoch.
    ///
    /// The active address is kept while the member advertises it. If the record omits the alternate addresses, the
    /// known ones are kept: they are probably right, and the member will announce them.
    mutating func use(addressesOf record: MemberRecord, versions: IPVersions) {
        advertised = record.address
        if let told = record.others {
            others = told
            othersToldAt = record.incarnation
        }
        let same = addresses.first { $0.isSamePlace(as: address) }
        if let same, versions.reach(same) { address = same } else { address = self.address(in: 0, versions) }
    }
}
