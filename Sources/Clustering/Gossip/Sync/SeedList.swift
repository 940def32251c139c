/// The addresses from the configuration at which members may be found.
struct SeedList: Sendable {
    private var addresses: [PeerAddress] = []
    /// This node's own address, which is never asked as a seed.
    var localAddress: PeerAddress
    /// Seeds' addresses that led to this node itself when they were last tried.
    ///
    /// They are tried again: an address that several nodes share may lead to another one the next time.
    private var addressesReachingSelf: Set<PeerAddress> = []
    private var triedSeedCount = 0

    init(localAddress: PeerAddress) {
        self.localAddress = localAddress
    }

    /// All seeds but this node's own address.
    var remoteAddresses: [PeerAddress] { addresses.filter { !$0.isSameEndpoint(as: localAddress) } }

    /// Whether every seed address turned out to be this node itself.
    var areAllSeedsLocalNode: Bool { remoteAddresses.allSatisfy(addressesReachingSelf.contains) }

    /// Whether every seed has been tried in this round.
    var hasTriedAllSeeds: Bool { triedSeedCount >= remoteAddresses.count }

    mutating func replace(_ addresses: [PeerAddress]) {
        self.addresses = []
        for address in addresses where !self.addresses.contains(address) { self.addresses.append(address) }
        addressesReachingSelf.formIntersection(self.addresses)
        triedSeedCount = 0
    }

    /// Whether an address led back to this node when it was last tried.
    func leadsToSelf(_ address: PeerAddress) -> Bool { addressesReachingSelf.contains(address) }

    /// Records whether an address led to this node itself or to another one.
    mutating func recordContact(with address: PeerAddress, reachedSelf: Bool) {
        guard addresses.contains(address) else { return }
        if reachedSelf { addressesReachingSelf.insert(address) } else { addressesReachingSelf.remove(address) }
    }

    /// Returns up to `count` seeds not yet tried in this round.
    mutating func takeNextSeeds(count: Int) -> [PeerAddress] {
        let next = remoteAddresses.dropFirst(triedSeedCount).prefix(count)
        triedSeedCount += next.count
        return Array(next)
    }

    /// Begins a new round, in which all seeds are asked again.
    mutating func beginRound() { triedSeedCount = 0 }
}

extension PeerAddress {
    /// Whether two addresses have the same IP address and port, whatever interface they are reached through.
    package func isSameEndpoint(as other: PeerAddress) -> Bool {
        port == other.port && bytes == other.bytes
    }
}
