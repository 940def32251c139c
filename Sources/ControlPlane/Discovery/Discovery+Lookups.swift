import ApusConfiguration
import Base

extension Discovery.StateMachine {
    /// A DNS query, URL fetch or address family probe that is due to start.
    enum Lookup: Sendable, Equatable {
        case host(String)
        case service(String)
        case remote(RemoteBackendListID)
        /// A probe of whether the host is reachable over IPv4 or IPv6.
        case family(Endpoint, [ScopedIPAddress])
    }

    /// A completed discovery lookup.
    ///
    /// If it failed, `fromPeers` has the entries that other cluster members know.
    enum CompletedLookup: Sendable {
        case host(
            String,
            DiscoveryResult<ScopedIPAddress>,
            fromPeers: DiscoveryEntriesWithAge<ScopedIPAddress>? = nil
        )
        case service(String, DiscoveryResult<SRVRecord>, fromPeers: DiscoveryEntriesWithAge<SRVRecord>? = nil)
        case file(String, DiscoveryResult<BackendListEntry>)
        case remote(
            RemoteBackendListID,
            DiscoveryResult<BackendListEntry>,
            interval: Duration,
            fromPeers: DiscoveryEntriesWithAge<BackendListEntry>? = nil
        )
        case family(Endpoint, DiscoveryResult<AddressFamily>)
    }
}
