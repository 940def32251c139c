package import ApusConfiguration
package import Base

package struct DiscoveryEntriesWithAge<Value: Sendable & Equatable>: Sendable, Equatable {
    /// The discovered addresses, SRV records or backends.
    ///
    /// Never empty.
    package var values: [Value]
    /// The time since the last successful discovery lookup returned these entries.
    package var age: Duration
    /// The member that supplied the entries, or nil for this node's own.
    package var memberName: String?

    package init(values: [Value], age: Duration, memberName: String? = nil) {
        self.memberName = memberName
        self.values = values
        self.age = age
    }
}

/// Closures that fetch discovery results from other cluster members when this node cannot reach a DNS server or backend
/// list URL.
package struct PeerAssistedDiscoveryLookups: Sendable {
    /// The addresses of a host, or nil if no queried peer knows them.
    package var fetchAddresses: @Sendable (_ host: String) async -> DiscoveryEntriesWithAge<ScopedIPAddress>?
    /// The SRV records of a name, or nil if no queried peer knows them.
    package var fetchSRVRecords: @Sendable (_ name: String) async -> DiscoveryEntriesWithAge<SRVRecord>?

    /// The backend list from a URL, or nil if no queried peer knows it.
    package var fetchBackendList:
        @Sendable (_ key: RemoteBackendListID, _ url: String) async -> DiscoveryEntriesWithAge<BackendListEntry>?

    /// Creates an instance from the closures that query other cluster members.
    package init(
        addresses: @escaping @Sendable (_ host: String) async -> DiscoveryEntriesWithAge<ScopedIPAddress>?,
        srvRecords: @escaping @Sendable (_ name: String) async -> DiscoveryEntriesWithAge<SRVRecord>?,
        backends:
            @escaping @Sendable (_ key: RemoteBackendListID, _ url: String) async -> DiscoveryEntriesWithAge<
                BackendListEntry
            >?
    ) {
        self.fetchAddresses = addresses
        self.fetchSRVRecords = srvRecords
        self.fetchBackendList = backends
    }
}

extension CachedDiscoveryResult {
    /// The cached entries and their current age, or nil if there are none that other members may use.
    func entriesWithAge(at now: ContinuousClock.Instant) -> DiscoveryEntriesWithAge<Value>? {
        guard let lastSuccessTime, !values.isEmpty, !isHostLocal else { return nil }
        return DiscoveryEntriesWithAge(values: values, age: now - lastSuccessTime)
    }
}
