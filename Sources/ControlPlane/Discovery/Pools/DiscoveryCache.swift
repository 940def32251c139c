import ApusConfiguration
import Base

/// The cached results of all discovery sources: DNS, files, URLs and externally supplied lists.
struct DiscoveryCache: Sendable {
    /// Addresses by host name, in lower case.
    var hostAddresses: DiscoverySourceCache<String, ScopedIPAddress>
    /// SRV records by their name.
    var srvRecords: DiscoverySourceCache<String, SRVRecord>
    var backendListsFromFiles: DiscoverySourceCache<String, BackendListEntry>
    var backendListsFromURLs: DiscoverySourceCache<RemoteBackendListID, BackendListEntry>
    /// Backend lists that are pushed to service discovery, such as Kubernetes endpoints, by list name.
    var kubernetesBackendListsByName: [String: [BackendListEntry]] = [:]
    /// The IP family that accepted a probe connection, for each dual-stack backend hostname with more than two addresses.
    var reachableAddressFamilies: DiscoverySourceCache<Endpoint, AddressFamily>

    init(_ settings: Configuration.ResolverSettings) {
        let hold = (empty: settings.staleRetention.afterEmptyAnswer, failed: settings.staleRetention.afterLookupFailure)
        hostAddresses = .init(
            lookupIntervalRange: settings.ttlRange,
            stalePolicy: .init(retentionWhileLookupsAreEmpty: hold.empty, retentionWhileLookupsFail: hold.failed)
        )
        srvRecords = .init(
            lookupIntervalRange: settings.ttlRange,
            stalePolicy: .init(retentionWhileLookupsAreEmpty: hold.empty, retentionWhileLookupsFail: hold.failed)
        )
        // If a backend list file becomes unreadable, keep its last contents indefinitely, so that only an edit can
        // remove backends.
        backendListsFromFiles = .init(
            lookupIntervalRange: BackendListFile.pollInterval,
            stalePolicy: .init(retentionWhileLookupsAreEmpty: hold.empty, retentionWhileLookupsFail: nil)
        )
        // Like backend lists from files, those from URLs are kept indefinitely on failure. Each URL has its own poll
        // interval.
        backendListsFromURLs = .init(
            lookupIntervalRange: .zero ... .zero,
            stalePolicy: .init(retentionWhileLookupsAreEmpty: hold.empty, retentionWhileLookupsFail: nil)
        )
        reachableAddressFamilies = .init(
            lookupIntervalRange: IPVersionReachabilityProbe.probeIntervalRange,
            stalePolicy: .init(retentionWhileLookupsAreEmpty: .zero, retentionWhileLookupsFail: nil)
        )
    }

    /// Applies new resolver settings, keeping the cached lookup results.
    mutating func apply(_ settings: Configuration.ResolverSettings) {
        let new = DiscoveryCache(settings)
        (hostAddresses.lookupIntervalRange, hostAddresses.stalePolicy) = (
            new.hostAddresses.lookupIntervalRange, new.hostAddresses.stalePolicy
        )
        (srvRecords.lookupIntervalRange, srvRecords.stalePolicy) = (
            new.srvRecords.lookupIntervalRange, new.srvRecords.stalePolicy
        )
        backendListsFromFiles.stalePolicy = new.backendListsFromFiles.stalePolicy
        backendListsFromURLs.stalePolicy = new.backendListsFromURLs.stalePolicy
    }

    /// Whether there are no hostnames, SRV names, files or URLs to poll.
    var hasNothingToPoll: Bool {
        hostAddresses.isEmpty && srvRecords.isEmpty && backendListsFromFiles.isEmpty && backendListsFromURLs.isEmpty
            && reachableAddressFamilies.isEmpty
    }

    /// The names of the pool's discovery sources that have never been loaded.
    func neverLoadedSourceNames(ofPool pool: String) -> [String] {
        hostAddresses.neverLoadedSources(ofPool: pool) + neverLoadedListNames(ofPool: pool)
    }

    /// The SRV names, files and URLs of a pool that have never been loaded.
    func neverLoadedListNames(ofPool pool: String) -> [String] {
        srvRecords.neverLoadedSources(ofPool: pool)
            + backendListsFromFiles.neverLoadedSources(ofPool: pool)
            + backendListsFromURLs.neverLoadedSources(ofPool: pool).map(\.displayName)
    }

    /// Whether every discovery source in use has completed at least one lookup.
    var allSourcesHaveResults: Bool {
        hostAddresses.allSourcesHaveResults && srvRecords.allSourcesHaveResults
            && backendListsFromFiles.allSourcesHaveResults && backendListsFromURLs.allSourcesHaveResults
            && reachableAddressFamilies.allSourcesHaveResults
    }
}

enum AddressFamily: Sendable, Equatable {
    case ipv4, ipv6
}
