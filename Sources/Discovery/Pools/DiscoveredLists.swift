import ApusConfiguration
import Base

/// The cached results of all discovery sources: DNS, files, URLs and externally supplied lists.
struct DiscoveredLists: Sendable {
    /// Addresses by host name, in lower case.
    var hosts: WatchedLists<String, ScopedAddress>
    /// SRV records by their name.
    var services: WatchedLists<String, ServiceRecord>
    var files: WatchedLists<String, BackendListEntry>
    var urlLists: WatchedLists<RemoteListKey, BackendListEntry>
    /// Externally supplied backend lists by name.
    var suppliedLists: [String: [BackendListEntry]] = [:]
    /// The reachable family of dual-stack hosts that have several addresses in one family.
    var addressFamilies: WatchedLists<Endpoint, AddressFamily>

    init(_ settings: Configuration.ResolverSettings) {
        let hold = (empty: settings.hold.empty, failed: settings.hold.failed)
        hosts = .init(interval: settings.interval, hold: .init(empty: hold.empty, failed: hold.failed))
        services = .init(interval: settings.interval, hold: .init(empty: hold.empty, failed: hold.failed))
        // A list from a file stays in use until the file itself can be read again: only its author can remove backends.
        files = .init(interval: BackendFile.interval, hold: .init(empty: hold.empty, failed: nil))
        // URL lists are also kept indefinitely while fetches fail. Each has its own poll interval.
        urlLists = .init(interval: .zero ... .zero, hold: .init(empty: hold.empty, failed: nil))
        addressFamilies = .init(interval: AddressFamilyProbe.interval, hold: .init(empty: .zero, failed: nil))
    }

    /// Applies new settings; known lists are kept.
    mutating func apply(_ settings: Configuration.ResolverSettings) {
        let new = DiscoveredLists(settings)
        (hosts.interval, hosts.hold) = (new.hosts.interval, new.hosts.hold)
        (services.interval, services.hold) = (new.services.interval, new.services.hold)
        files.hold = new.files.hold
        urlLists.hold = new.urlLists.hold
    }

    /// Whether there are no hostnames, SRV names, files or URLs to poll.
    var areEmpty: Bool {
        hosts.isEmpty && services.isEmpty && files.isEmpty && urlLists.isEmpty && addressFamilies.isEmpty
    }

    /// The names of the pool's discovery sources that have never been loaded.
    func unloadedListNames(of pool: String) -> [String] {
        hosts.unloadedKeys(of: pool) + services.unloadedKeys(of: pool) + files.unloadedKeys(of: pool)
            + urlLists.unloadedKeys(of: pool).map(\.name)
    }

    /// Whether every discovery source in use has completed at least one lookup.
    var allHaveResults: Bool {
        hosts.allHaveResults && services.allHaveResults && files.allHaveResults && urlLists.allHaveResults
            && addressFamilies.allHaveResults
    }
}

enum AddressFamily: Sendable, Equatable {
    case ipv4, ipv6
}
