import ApusConfiguration
import Base

/// The cached results of all discovery sources: DNS, files, URLs and externally supplied lists.
struct DiscoveredLists: Sendable {
    /// Addresses by host name, in lower case.
    var hostAddresses: WatchedLists<String, ScopedAddress>
    /// SRV records by their name.
    var srvRecords: WatchedLists<String, ServiceRecord>
    var fileLists: WatchedLists<String, BackendListEntry>
    var urlLists: WatchedLists<RemoteListKey, BackendListEntry>
    /// Externally supplied backend lists by name.
    var suppliedLists: [String: [BackendListEntry]] = [:]
    /// The reachable family of dual-stack hosts that have several addresses in one family.
    var addressFamilies: WatchedLists<Endpoint, AddressFamily>

    init(_ settings: Configuration.ResolverSettings) {
        let hold = (empty: settings.hold.empty, failed: settings.hold.failed)
        hostAddresses = .init(
            lookupIntervalRange: settings.interval,
            stalePolicy: .init(holdWhileEmpty: hold.empty, holdWhileFailing: hold.failed)
        )
        srvRecords = .init(
            lookupIntervalRange: settings.interval,
            stalePolicy: .init(holdWhileEmpty: hold.empty, holdWhileFailing: hold.failed)
        )
        // A list from a file stays in use until the file itself can be read again: only its author can remove backends.
        fileLists = .init(
            lookupIntervalRange: BackendFile.pollInterval,
            stalePolicy: .init(holdWhileEmpty: hold.empty, holdWhileFailing: nil)
        )
        // URL lists are also kept indefinitely while fetches fail. Each has its own poll interval.
        urlLists = .init(
            lookupIntervalRange: .zero ... .zero,
            stalePolicy: .init(holdWhileEmpty: hold.empty, holdWhileFailing: nil)
        )
        addressFamilies = .init(
            lookupIntervalRange: AddressFamilyProbe.interval,
            stalePolicy: .init(holdWhileEmpty: .zero, holdWhileFailing: nil)
        )
    }

    /// Applies new settings; known lists are kept.
    mutating func apply(_ settings: Configuration.ResolverSettings) {
        let new = DiscoveredLists(settings)
        (hostAddresses.lookupIntervalRange, hostAddresses.stalePolicy) = (
            new.hostAddresses.lookupIntervalRange, new.hostAddresses.stalePolicy
        )
        (srvRecords.lookupIntervalRange, srvRecords.stalePolicy) = (
            new.srvRecords.lookupIntervalRange, new.srvRecords.stalePolicy
        )
        fileLists.stalePolicy = new.fileLists.stalePolicy
        urlLists.stalePolicy = new.urlLists.stalePolicy
    }

    /// Whether there are no hostnames, SRV names, files or URLs to poll.
    var hasNothingToPoll: Bool {
        hostAddresses.isEmpty && srvRecords.isEmpty && fileLists.isEmpty && urlLists.isEmpty && addressFamilies.isEmpty
    }

    /// The names of the pool's discovery sources that have never been loaded.
    func unloadedListNames(of pool: String) -> [String] {
        hostAddresses.unloadedKeys(of: pool) + srvRecords.unloadedKeys(of: pool) + fileLists.unloadedKeys(of: pool)
            + urlLists.unloadedKeys(of: pool).map(\.name)
    }

    /// Whether every discovery source in use has completed at least one lookup.
    var allHaveResults: Bool {
        hostAddresses.allHaveResults && srvRecords.allHaveResults && fileLists.allHaveResults && urlLists.allHaveResults
            && addressFamilies.allHaveResults
    }
}

enum AddressFamily: Sendable, Equatable {
    case ipv4, ipv6
}
