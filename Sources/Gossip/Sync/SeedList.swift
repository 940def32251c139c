/// The addresses from the configuration at which members may be found.
struct SeedList: Sendable {
    private var addresses: [PeerAddress] = []
    /// This node's own address, which is never asked as a seed.
    var own: PeerAddress
    /// Seeds' addresses that led to this node itself when they were last tried.
    ///
    /// They are tried again: an address that several nodes share may lead to another one the next time.
    private var returning: Set<PeerAddress> = []
    private var asked = 0

    init(own: PeerAddress) {
        self.own = own
    }

    /// All seeds but this node's own address.
    var others: [PeerAddress] { addresses.filter { !$0.isSamePlace(as: own) } }

    /// Whether every seed led back to this node.
    var allReturn: Bool { others.allSatisfy(returning.contains) }

    /// Whether every seed has been tried in this round.
    var isRoundOver: Bool { asked >= others.count }

    mutating func replace(_ addresses: [PeerAddress]) {
        self.addresses = []
        for address in addresses where !self.addresses.contains(address) { self.addresses.append(address) }
        returning.formIntersection(self.addresses)
        asked = 0
    }

    /// Whether an address led back to this node when it was last tried.
    func returns(_ address: PeerAddress) -> Bool { returning.contains(address) }

    /// Records whether an address led to this node itself or to another one.
    mutating func note(_ address: PeerAddress, isOwn: Bool) {
        guard addresses.contains(address) else { return }
        if isOwn { returning.insert(address) } else { returning.remove(address) }
    }

    /// Returns up to `count` seeds not yet tried in this round.
    mutating func next(_ count: Int) -> [PeerAddress] {
        let next = others.dropFirst(asked).prefix(count)
        asked += next.count
        return Array(next)
    }

    /// Begins a new round, in which all seeds are asked again.
    mutating func beginRound() { asked = 0 }
}

extension PeerAddress {
    /// Whether two addresses have the same IP address and port, whatever interface they are reached through.
    package func isSamePlace(as other: PeerAddress) -> Bool {
        port == other.port && bytes == other.bytes
    }
}
