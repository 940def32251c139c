extension MemberEntry {
    /// All addresses that the member advertises, first the one that members of earlier releases use.
    var addresses: [PeerAddress] { [advertised] + others.filter { !$0.isSamePlace(as: advertised) } }

    /// Whether ``others`` comes from the same announcement as the rest of the record.
    var hasAllAddresses: Bool { othersToldAt == incarnation }

    func isAt(_ address: PeerAddress) -> Bool {
        address.isSamePlace(as: advertised) || others.contains { address.isSamePlace(as: $0) }
    }

    /// The address for an attempt with this number, so that attempts rotate among the addresses that this node can send to.
    func address(in turn: Int, _ versions: IPVersions) -> PeerAddress {
        let reachable = addresses.filter(versions.reach)
        return reachable.isEmpty ? advertised : reachable[turn % reachable.count]
    }

    /// Takes in the addresses of a record with the member's present epoch.
    ///
    /// The address in use stays as long as the member advertises it. If the record lacks the other addresses, the known ones stay
    /// too: they are likely right, and the member itself will announce them.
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
