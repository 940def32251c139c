import ApusConfiguration
import Base
import Cluster
import Cryptography
import Discovery
import Gossip

extension PeerListQueries {
    /// Creates lookups that query the other cluster members.
    init(of cluster: ClusterService) {
        self.init(
            addresses: { host in
                guard let list = await cluster.resolveThroughPeers(PeerLookupResult.Question(.addresses, of: host))
                else { return nil }
                return AgedList(list.addresses.compactMap { ScopedAddress(bytes: $0) }, since: list.age)
            },
            services: { name in
                guard let list = await cluster.resolveThroughPeers(PeerLookupResult.Question(.services, of: name))
                else { return nil }
                return AgedList(list.services.compactMap { ServiceRecord($0) }, since: list.age)
            },
            backends: { source in
                let question = PeerLookupResult.Question(.backends, of: source.lookupKey)
                guard let found = await cluster.resolveThroughPeers(question) else { return nil }
                let list = try? BackendListEntry.list(bytes: found.text, file: source.name, maxSize: found.text.count)
                return AgedList(list ?? [], since: found.age)
            }
        )
    }
}

extension Discovery {
    /// Handles another member's query for the addresses, records or backends of a name.
    func lookupResult(for question: PeerLookupResult.Question) -> PeerLookupResult? {
        switch question.kind {
        case .addresses:
            self.addresses(of: question.name).map {
                PeerLookupResult(age: $0.age, addresses: $0.values.unscopedAddresses)
            }
        case .services:
            self.services(of: question.name).map {
                PeerLookupResult(age: $0.age, services: $0.values.map { .init($0) })
            }
        case .backends:
            self.backends { $0.lookupKey == question.name }
                .map { PeerLookupResult(age: $0.age, text: BackendListEntry.serializedYAML(of: $0.values)) }
        }
    }
}

extension RemoteListKey {
    /// The list's name in cluster queries.
    ///
    /// It is a hash, because a URL may exceed the name length limit.
    fileprivate var lookupKey: String {
        let hash = SHA256.hash(Array("\(self.pool) \(self.name)".utf8))
        return hash.map { String($0, radix: 16) }.joined(separator: ".")
    }
}

extension AgedList {
    /// Creates a list of the given age, or returns nil if it is empty.
    fileprivate init?(_ values: [Value], since age: Duration) {
        guard !values.isEmpty else { return nil }
        self.init(values: values, age: age)
    }
}

extension [ScopedAddress] {
    /// The addresses without an IPv6 zone, which are valid on every host.
    fileprivate var unscopedAddresses: [[UInt8]] { self.filter(\.zone.isEmpty).map(\.bytes) }
}

extension ServiceRecord {
    fileprivate init?(_ service: PeerLookupResult.Service) {
        guard service.port > 0 else { return nil }
        self.init(
            target: service.target,
            port: Int(service.port),
            priority: Int(service.priority),
            weight: Int(service.weight),
            addresses: service.addresses.compactMap { ScopedAddress(bytes: $0) }
        )
    }
}

extension PeerLookupResult.Service {
    fileprivate init(_ record: ServiceRecord) {
        self.init(
            target: record.target,
            port: UInt16(clamping: record.port),
            priority: UInt16(clamping: record.priority),
            weight: UInt16(clamping: record.weight),
            addresses: record.addresses.unscopedAddresses
        )
    }
}
