/// The addresses from the configuration at which members may be found.
struct SeedList: Sendable {
    private var addresses: [PeerAddress] = []
    /// This node's own address, which is never asked as a seed.
    var localAddress: PeerAddress
    /// Seeds' addresses that led to this node itself when they were last tried.
    ///
    /// They are tried again: an address that several nodes share may lead to another one the next time.
    private var selfAddresses: Set<PeerAddress> = []
    private var triedCount = 0

    init(localAddress: PeerAddress) {
        self.localAddress = localAddress
    }

    /// All seeds but this node's own address.
    var remoteAddresses: [PeerAddress] { addresses.filter { !$0.isSameEndpoint(as: localAddress) } }

    /// Whether every seed address turned out to be this node itself.
    var allLeadToSelf: Bool { remoteAddresses.allSatisfy(selfAddresses.contains) }

    /// Whether every seed has been tried in this round.
    var hasTriedAllSeeds: Bool { triedCount >= remoteAddresses.count }

    mutating func replace(_ addresses: [PeerAddress]) {
        self.addresses = []
        for address in addresses where !self.addresses.contains(address) { self.addresses.append(address) }
        selfAddresses.formIntersection(self.addresses)
        triedCount = 0
    }

    /// Whether an address led back to this node when it was last tried.
    func leadsToSelf(_ address: PeerAddress) -> Bool { selfAddresses.contains(address) }

    /// Records whether an address led to this node itself or to another one.
    mutating func record(_ address: PeerAddress, isLocal: Bool) {
        guard addresses.contains(address) else { return }
        if isLocal { selfAddresses.insert(address) } else { selfAddresses.remove(address) }
    }

    /// Returns up to `count` seeds not yet tried in this round.
    mutating func next(_ count: Int) -> [PeerAddress] {
        let next = remoteAddresses.dropFirst(triedCount).prefix(count)
        triedCount += next.count
        return Array(next)
    }

    /// Begins a new round, in which all seeds are asked again.
    mutating func beginRound() { triedCount = 0 }
}

extension PeerAddress {
    /// Whether two addresses have the same IP address and port, whatever interface they are reached through.
    package func isSameEndpoint(as other: PeerAddress) -> Bool {
        port == other.port && bytes == other.bytes
    }
}
