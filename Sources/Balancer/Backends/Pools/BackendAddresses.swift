import NIOCore

/// The addresses of one backend, in the order in which a new connection tries them.
///
/// An address moves to the end when a connection to it fails, so working addresses are tried first. For example,
/// `localhost` may resolve to `::1` and then `127.0.0.1`, while the backend listens only on the latter.
struct BackendAddresses {
    /// The addresses in order of preference; empty while the host name does not resolve.
    private(set) var addressesByPreference: [SocketAddress]
    /// The addresses that have failed, most recent last.
    private var failedAddresses: [SocketAddress] = []
    /// Addresses to which connections may have been opened.
    private var usedAddresses: [SocketAddress] = []

    /// Creates the list from addresses in the order that the DNS resolver returned them.
    init(_ addresses: [SocketAddress]) {
        self.addressesByPreference = Self.unique(addresses)
    }

    /// Replaces the addresses.
    ///
    /// - Returns: Whether an address in use was removed.
    mutating func replaceAddresses(with addresses: [SocketAddress]) -> Bool {
        self.failedAddresses.removeAll { !addresses.contains($0) }
        self.addressesByPreference =
            Self.unique(addresses).filter { !self.failedAddresses.contains($0) } + self.failedAddresses
        let before = self.usedAddresses.count
        self.usedAddresses.removeAll { !addresses.contains($0) }
        return self.usedAddresses.count < before
    }

    /// Removes duplicates: a hosts file may name an address more than once.
    private static func unique(_ addresses: [SocketAddress]) -> [SocketAddress] {
        var unique: [SocketAddress] = []
        for address in addresses where !unique.contains(address) { unique.append(address) }
        return unique
    }

    /// Moves an address to the end after a connect failure.
    mutating func recordFailure(_ address: SocketAddress) {
        guard self.addressesByPreference.count > 1, let index = self.addressesByPreference.firstIndex(of: address)
        else { return }
        self.addressesByPreference.append(self.addressesByPreference.remove(at: index))
        self.failedAddresses.removeAll { $0 == address }
        self.failedAddresses.append(address)
    }

    /// Records that a connection is being opened to an address.
    mutating func markUsed(_ address: SocketAddress) {
        if !self.usedAddresses.contains(address) { self.usedAddresses.append(address) }
    }
}
