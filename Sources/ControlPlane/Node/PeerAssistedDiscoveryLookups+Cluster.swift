import ApusConfiguration
import Base
import Cluster
import ConfigurationReader
import Cryptography
import Discovery
import Gossip

extension PeerAssistedDiscoveryLookups {
    /// Creates service discovery lookups that ask other cluster members for their DNS results and backend lists.
    init(of cluster: ClusterService) {
        self.init(
            addresses: { host in
                guard
                    let list = await cluster.resolveNameThroughPeers(
                        PeerServiceDiscoveryResult.Query(.addresses, of: host)
                    )
                else { return nil }
                return DiscoveryEntriesWithAge(
                    list.addresses.compactMap { ScopedIPAddress(bytes: $0) },
                    from: list
                )
            },
            srvRecords: { name in
                guard
                    let list = await cluster.resolveNameThroughPeers(
                        PeerServiceDiscoveryResult.Query(.services, of: name)
                    )
                else { return nil }
                return DiscoveryEntriesWithAge(list.services.compactMap { SRVRecord($0) }, from: list)
            },
            backends: { source, url in
                let query = PeerServiceDiscoveryResult.Query(.backends, of: source.lookupKey(url: url))
                guard let found = await cluster.resolveNameThroughPeers(query) else { return nil }
                let list = try? BackendListEntry.parseList(
                    bytes: found.backendListBody,
                    file: source.displayName,
                    maxSize: found.backendListBody.count
                )
                return DiscoveryEntriesWithAge(list ?? [], from: found)
            }
        )
    }
}

extension Discovery {
    /// Responds to another cluster member's query for cached DNS addresses, SRV records or a downloaded backend list.
    func lookupResult(for query: PeerServiceDiscoveryResult.Query) -> PeerServiceDiscoveryResult? {
        switch query.kind {
        case .addresses:
            self.addresses(of: query.name).map {
                PeerServiceDiscoveryResult(age: $0.age, addresses: $0.values.unscopedAddresses)
            }
        case .services:
            self.srvRecords(of: query.name).map {
                PeerServiceDiscoveryResult(age: $0.age, services: $0.values.map { .init($0) })
            }
        case .backends:
            self.cachedBackendList { $0.lookupKey(url: $1) == query.name }
                .map {
                    PeerServiceDiscoveryResult(
                        age: $0.age,
                        backendListBody: BackendListEntry.serializedYAML(of: $0.values)
                    )
                }
        }
    }
}

extension RemoteBackendListID {
    /// The key by which cluster members ask each other for this downloaded backend list.
    ///
    /// It is a hash, because the list's URL may hold secrets or be too long for a query.
    fileprivate func lookupKey(url: String) -> String {
        let hash = SHA256.hash(Array("\(self.poolName) \(url)".utf8))
        return hash.map { String($0, radix: 16) }.joined(separator: ".")
    }
}

extension DiscoveryEntriesWithAge {
    /// Pairs service discovery results with their age and supplier, or returns nil if there are none.
    fileprivate init?(_ values: [Value], from result: PeerServiceDiscoveryResult) {
        guard !values.isEmpty else { return nil }
        self.init(values: values, age: result.age, memberName: result.memberName)
    }
}

extension [ScopedIPAddress] {
    /// The addresses without an IPv6 zone, which are valid on every host.
    fileprivate var unscopedAddresses: [[UInt8]] { self.filter(\.zoneID.isEmpty).map(\.bytes) }
}

extension SRVRecord {
    fileprivate init?(_ service: PeerServiceDiscoveryResult.SRVEntry) {
        guard service.port > 0 else { return nil }
        self.init(
            target: service.target,
            port: Int(service.port),
            priority: Int(service.priority),
            weight: Int(service.weight),
            addresses: service.addresses.compactMap { ScopedIPAddress(bytes: $0) }
        )
    }
}

extension PeerServiceDiscoveryResult.SRVEntry {
    fileprivate init(_ record: SRVRecord) {
        self.init(
            target: record.target,
            port: UInt16(clamping: record.port),
            priority: UInt16(clamping: record.priority),
            weight: UInt16(clamping: record.weight),
            addresses: record.addresses.unscopedAddresses
        )
    }
}
