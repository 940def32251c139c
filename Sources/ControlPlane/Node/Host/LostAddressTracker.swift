import Base

/// Finds the addresses that were on one of the host's interfaces and have left for good.
struct LostAddressTracker {
    /// How long an address may be absent, as during a restart of keepalived or of the network service.
    static let gracePeriod: Duration = .seconds(10)

    private var present: Set<IPAddress> = []
    private var missingSince: [IPAddress: ContinuousClock.Instant] = [:]

    var hasMissingAddresses: Bool { !self.missingSince.isEmpty }

    mutating func update(_ addresses: Set<IPAddress>, now: ContinuousClock.Instant) {
        for address in self.present.subtracting(addresses) { self.missingSince[address] = now }
        self.missingSince = self.missingSince.filter { !addresses.contains($0.key) }
        self.present = addresses
    }

    /// Returns, once, each address whose grace period is over, unless a local route still covers it.
    ///
    /// An address for which `isRoutedLocally` returns nil is checked again by the next call.
    mutating func takeLost(now: ContinuousClock.Instant, isRoutedLocally: (IPAddress) -> Bool?) -> Set<IPAddress> {
        var lost: Set<IPAddress> = []
        for (address, since) in self.missingSince where now - since >= Self.gracePeriod {
            guard let isLocal = isRoutedLocally(address) else { continue }
            self.missingSince[address] = nil
            if !isLocal { lost.insert(address) }
        }
        return lost
    }
}
