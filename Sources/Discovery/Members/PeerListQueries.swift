package import ApusConfiguration
package import Base

package struct AgedList<Value: Sendable & Equatable>: Sendable, Equatable {
    /// The discovered addresses, SRV records or backends.
    ///
    /// Never empty.
    package var values: [Value]
    /// The time since a lookup last returned the list.
    package var age: Duration

    package init(values: [Value], age: Duration) {
        self.values = values
        self.age = age
    }
}

/// Functions that query other cluster members, which may still reach DNS servers and list URLs.
package struct PeerListQueries: Sendable {
    /// The addresses of a host, or nil if no queried peer knows them.
    package var addresses: @Sendable (_ host: String) async -> AgedList<ScopedAddress>?
    /// The SRV records of a name, or nil if no queried peer knows them.
    package var services: @Sendable (_ name: String) async -> AgedList<ServiceRecord>?

    /// The backend list from a URL, or nil if no queried peer knows it.
    package var backends: @Sendable (_ place: RemoteListKey) async -> AgedList<BackendListEntry>?

    /// Creates the queries from closures.
    package init(
        addresses: @escaping @Sendable (_ host: String) async -> AgedList<ScopedAddress>?,
        services: @escaping @Sendable (_ name: String) async -> AgedList<ServiceRecord>?,
        backends: @escaping @Sendable (_ place: RemoteListKey) async -> AgedList<BackendListEntry>?
    ) {
        self.addresses = addresses
        self.services = services
        self.backends = backends
    }
}

extension CachedList {
    /// The cached entries and their current age, or nil if there are none.
    func aged(at now: ContinuousClock.Instant) -> AgedList<Value>? {
        guard let lastSuccessTime, !values.isEmpty else { return nil }
        return AgedList(values: values, age: now - lastSuccessTime)
    }
}
